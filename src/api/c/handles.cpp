#include "api/c/handles.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "api/core/calls.hpp"
#include "api/edge.hpp"

namespace coterie::c {

namespace {
static_assert(COTERIE_NO_QUORUM == static_cast<int>(errc::no_quorum) &&
              COTERIE_UNAVAILABLE == static_cast<int>(errc::unavailable));

thread_local std::array<char, 1'024> last_why{};
}  // namespace

void copy_text(std::string_view text, std::span<char> to) noexcept {
  auto size = std::min(text.size(), to.size() - 1);
  while (size > 0 && size < text.size() && (static_cast<unsigned char>(text[size]) & 0xc0U) == 0x80U) --size;
  *std::copy_n(text.begin(), size, to.begin()) = '\0';
}

int refuse(int code, std::string_view why) noexcept {
  copy_text(why, last_why);
  return code;
}

int code_of(std::error_code e) noexcept {
  if (e.category() == coterie_category()) return e.value();
  return e == std::errc::operation_canceled ? COTERIE_CANCELLED : COTERIE_FAILED;
}

int code_of_exception() noexcept {
  try {
    throw;
  } catch (const error& e) {
    return refuse(code_of(e.code()), e.what());
  } catch (const std::exception& e) {
    return refuse(COTERIE_FAILED, e.what());
  } catch (...) {
    return refuse(COTERIE_FAILED, "an object that is not a std::exception was thrown");
  }
}

void need(bool is_there, const char* what) {
  if (!is_there) runtime::raise({errc::bad_argument, fmt::format("{} is NULL", what)});
}

node& node_of(coterie_node* n) {
  need(n != nullptr, "the node");
  if (n->is_closed) runtime::raise(detail::node_closed(true));
  return n->node;
}

std::string_view text_of(const char* text) {
  need(text != nullptr, "a name or string argument");
  return text;
}

std::string_view bytes_of(const void* at, std::size_t size) {
  need(at != nullptr || size == 0, "a buffer with a nonzero size");
  return size == 0 ? std::string_view() : std::string_view(static_cast<const char*>(at), size);
}

queue_item queue_item_of(const char* type, const char* message, std::size_t size, const char* key, const char* group,
                         std::int64_t delay) {
  return {.type = std::string(text_of(type)),
          .message = std::string(bytes_of(message, size)),
          .key = or_empty(key),
          .group = or_empty(group),
          .delay = ms(delay)};
}

journal_item journal_item_of(const char* type, const char* message, std::size_t size) {
  return {std::string(text_of(type)), std::string(bytes_of(message, size))};
}

std::vector<coterie_entry> entries_of(std::span<const journal_entry> all) {
  std::vector<coterie_entry> entries;
  entries.reserve(all.size());
  for (const auto& e : all)
    entries.push_back(
        {e.id, e.created.time_since_epoch().count(), e.type.c_str(), e.message.c_str(), e.message.size()});
  return entries;
}

stored_page::stored_page(journal_page p)
    : source(std::move(p)),
      entries(entries_of(source.entries)),
      view{entries.data(), entries.size(), source.next, source.behind, source.gap ? 1 : 0} {}

coterie_call* new_call(coterie_node* n,
                       const std::function<pending_call(const std::shared_ptr<coterie_call>&)>& begin) noexcept {
  std::shared_ptr<coterie_call> call;
  const int code = guarded([&] {
    call = std::make_shared<coterie_call>();
    if (n != nullptr) call->node = n->shared_from_this();
    call->pending = begin(call);
  });
  if (!call || (code != COTERIE_OK && guarded([&] { call->end(code, coterie_why(), {}); }) != COTERIE_OK))
    return nullptr;
  call->self = call;
  return call.get();
}

namespace {

template <class T, class F>
T when_over(coterie_call* call, F f) {
  if (call == nullptr) return {};
  const std::scoped_lock lock(call->mutex);
  return call->code ? f() : T();
}

void call_back(const coterie_call& call, std::function<void()> f) {
  if (call.node)
    call.node->callbacks->call_surely(std::move(f));
  else
    f();
}

}  // namespace

}  // namespace coterie::c

void coterie_call::end(int how, std::string text, coterie::c::gift g) {
  std::unique_lock lock(mutex);
  gift = std::move(g);
  why = std::move(text);
  const int listed = coterie::c::guarded([&] {
    items.reserve(gift.rows.size());
    for (const auto& r : gift.rows)
      items.push_back({r.name.c_str(), r.value.c_str(), r.value.size(), r.number, r.more});
  });
  code = listed == COTERIE_OK ? how : listed;
  auto f = std::exchange(then, nullptr);
  lock.unlock();
  ended.notify_all();
  if (f) coterie::c::call_back(*this, std::move(f));
}

const char* coterie_why() { return coterie::c::last_why.data(); }

const char* coterie_code_name(int code) {
  if (code == COTERIE_OK) return "ok";
  if (code == COTERIE_CANCELLED) return "cancelled";
  return code == COTERIE_FAILED ? "failed" : to_string(static_cast<coterie::errc>(code));
}

const char* coterie_version() { return COTERIE_VERSION_STRING; }

int coterie_call_wait(coterie_call* call) {
  if (call == nullptr) return coterie::c::refuse(COTERIE_FAILED, "there was not enough memory for the call");
  std::unique_lock lock(call->mutex);
  call->ended.wait(lock, [&] { return call->code.has_value(); });
  return call->code == COTERIE_OK ? COTERIE_OK : coterie::c::refuse(*call->code, call->why);
}

int coterie_call_then(coterie_call* call, void (*f)(void*, coterie_call*), void* user) {
  if (call == nullptr) return coterie_call_wait(call);
  return coterie::c::guarded([&] {
    coterie::c::need(f != nullptr, "the callback function");
    std::unique_lock lock(call->mutex);
    if (call->has_then) coterie::runtime::raise({coterie::errc::exists, "this call already has a completion callback"});
    std::function<void()> then = [self = call->self, f, user] { f(user, self.get()); };
    call->has_then = true;
    if (!call->code) return void(call->then = std::move(then));
    lock.unlock();
    coterie::c::call_back(*call, std::move(then));
  });
}

void coterie_call_cancel(coterie_call* call) {
  if (call != nullptr) call->pending.cancel();
}

void coterie_call_free(coterie_call* call) {
  if (call == nullptr) return;
  std::shared_ptr<coterie_call> last;
  const std::scoped_lock lock(call->mutex);
  last.swap(call->self);
}

std::uint64_t coterie_call_number(coterie_call* call) {
  return coterie::c::when_over<std::uint64_t>(call, [&] { return call->gift.number; });
}

std::size_t coterie_call_count(coterie_call* call) {
  return coterie::c::when_over<std::size_t>(call, [&] { return call->items.size(); });
}

const coterie_item* coterie_call_item(coterie_call* call, std::size_t index) {
  return coterie::c::when_over<const coterie_item*>(
      call, [&] { return index < call->items.size() ? &call->items[index] : nullptr; });
}

std::int64_t coterie_call_age(coterie_call* call) {
  const auto age = coterie::c::when_over<std::optional<coterie::ms>>(call, [&] { return call->gift.age; });
  return age ? age->count() : -1;
}

const coterie_page* coterie_call_page(coterie_call* call) {
  return coterie::c::when_over<const coterie_page*>(call,
                                                    [&] { return call->gift.page ? &call->gift.page->view : nullptr; });
}

const coterie_member* coterie_call_member(coterie_call* call, std::size_t index) {
  return coterie::c::when_over<const coterie_member*>(call, [&] {
    const auto& members = call->gift.members;
    return members && index < members->views.size() ? &members->views[index] : nullptr;
  });
}

coterie_job* coterie_call_take_job(coterie_call* call) {
  return coterie::c::when_over<coterie_job*>(call, [&] { return call->gift.job.release(); });
}

coterie_lease* coterie_call_take_lease(coterie_call* call) {
  return coterie::c::when_over<coterie_lease*>(call, [&] {
    coterie_lease* taken = nullptr;
    if (auto& lease = call->gift.lease)
      coterie::c::guarded([&] {
        const coterie_stop lost{lease->lost()};
        taken = new coterie_lease{std::move(*lease), lost};
        lease.reset();
      });
    return taken;
  });
}

std::uint64_t coterie_lease_fence(const coterie_lease* l) { return l == nullptr ? 0 : l->is.fence(); }
std::int64_t coterie_lease_left(const coterie_lease* l) { return l == nullptr ? 0 : l->is.lease_left().count(); }
const coterie_stop* coterie_lease_lost(const coterie_lease* l) { return l == nullptr ? nullptr : &l->lost; }
void coterie_lease_free(coterie_lease* l) { delete l; }

void coterie_subscription_free(coterie_subscription* s) {
  if (s != nullptr) *s->is_freed = true;
  delete s;
}

int coterie_stop_requested(const coterie_stop* stop, std::int64_t wait) {
  if (stop == nullptr) return 1;
  if (wait > 0)
    coterie::c::guarded([&] {
      std::mutex nobody_else;
      std::unique_lock lock(nobody_else);
      std::condition_variable_any().wait_for(lock, stop->token, coterie::detail::bounded(coterie::ms(wait)),
                                             [] { return false; });
    });
  return stop->token.stop_requested() ? 1 : 0;
}
