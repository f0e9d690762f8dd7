// The kv store behind the public API.
#include <algorithm>
#include <array>
#include <mutex>
#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "api/core/under_way.hpp"
#include "api/queue_types.hpp"
#include "services/kv/protocol.hpp"
#include "services/transactions/protocol.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

namespace {

using detail::asking;
using detail::errand;
using detail::node_core;

std::optional<machine::lock_guard> guard_of(const std::optional<held_lock>& l) {
  return l ? std::optional(machine::lock_guard{l->name, l->fence}) : std::nullopt;
}

kv_entry kv_entry_of(wire::kv_info&& v) {
  return {std::move(v.key), std::move(v.value), v.revision, std::move(v.node)};
}

std::optional<kv_entry> only_entry_of(wire::kv_list l) {
  return l.values.empty() ? std::nullopt : std::optional(kv_entry_of(std::move(l.values.front())));
}

errand<std::optional<kv_entry>> value_of(std::string_view key) {
  return asking<std::optional<kv_entry>>(wire::get_kv{std::string(key)}, only_entry_of);
}

std::vector<kv_entry> kv_entries_of(std::vector<wire::kv_info>&& values) {
  std::vector<kv_entry> entries;
  entries.reserve(values.size());
  for (auto& v : values) entries.push_back(kv_entry_of(std::move(v)));
  return entries;
}

kv_list kv_list_of(wire::kv_list l) { return {kv_entries_of(std::move(l.values)), l.revision}; }

/// `make` takes the whole list.
template <class T, class Make>
errand<T> whole_list(const wire::get_kv& first, Make make) {
  return {first, [make, list = wire::whole_kv_list(first)](result<wire::response> r) mutable -> detail::next_step<T> {
            auto page = detail::answer_as<wire::kv_list>(std::move(r));
            if (page ? list.add(std::move(*page)) : list.restart_after(page.error().code))
              return std::visit([](const auto& next) { return wire::request(next); }, list.next());
            if (!page) return tl::unexpected(std::move(page.error()));
            return result<T>(make(list.take()));
          }};
}

errand<kv_list> values_of(std::string_view prefix) {
  return whole_list<kv_list>({std::string(prefix), true}, kv_list_of);
}

wire::get_kv stale_request(std::string_view key, bool is_prefix, std::optional<any_duration> max_age) {
  wire::staleness allowed;
  if (max_age) allowed.max_age = ms(*max_age);
  return {std::string(key), is_prefix, false, allowed};
}

template <class T, T (*Make)(wire::kv_list)>
stale<T> stale_result_of(wire::kv_list l) {
  const auto now = l.as_of.value_or(wire::as_of{});
  return {Make(std::move(l)), now.index.value, now.age};
}

errand<stale<std::optional<kv_entry>>> stale_value_of(std::string_view key, std::optional<any_duration> max_age) {
  using found = std::optional<kv_entry>;
  return asking<stale<found>>(stale_request(key, false, max_age), stale_result_of<found, only_entry_of>);
}

errand<stale<kv_list>> stale_values_of(std::string_view prefix, std::optional<any_duration> max_age) {
  return whole_list<stale<kv_list>>(stale_request(prefix, true, max_age), stale_result_of<kv_list, kv_list_of>);
}

template <class T, class Make>
errand<T> change_one(std::string_view key, std::optional<std::string> value, std::optional<std::uint64_t> expected,
                     const kv_options& o, Make make) {
  return asking<T>(
      wire::set_kv{{std::string(key), std::move(value), o.ends_with_node, expected, guard_of(o.only_with)}}, make);
}

errand<std::uint64_t> put_value(std::string_view key, std::string_view value, const kv_options& o) {
  return change_one<std::uint64_t>(key, std::string(value), {}, o, [](wire::kv_set s) { return s.revision; });
}

errand<std::optional<std::uint64_t>> compare_and_put(std::string_view key, std::uint64_t revision,
                                                     std::string_view value, const kv_options& o) {
  return change_one<std::optional<std::uint64_t>>(key, std::string(value), revision, o, [](wire::kv_set s) {
    return s.changed ? std::optional(s.revision) : std::nullopt;
  });
}

errand<bool> remove_value(std::string_view key, std::optional<std::uint64_t> expected,
                          const std::optional<held_lock>& only_with) {
  return change_one<bool>(key, std::nullopt, expected, {.only_with = only_with},
                          [](wire::kv_set s) { return s.changed; });
}

errand<std::optional<ms>> time_left_of(std::string_view key) {
  return asking<std::optional<ms>>(wire::get_kv{std::string(key), false, true},
                                   [key = std::string(key)](const wire::kv_list& l) -> result<std::optional<ms>> {
                                     if (l.values.empty())
                                       return fail(errc::not_found, fmt::format("there is no key '{}'", key));
                                     const auto left = l.values.front().left;
                                     return left == ms(0) ? std::nullopt : std::optional(left);
                                   });
}

wire::step_kv step_of(machine::kv_op op, const std::optional<held_lock>& only_with = {}) {
  wire::step_kv s{{{}, {}, guard_of(only_with)}};
  s.step.ops.push_back(std::move(op));
  return s;
}

errand<std::uint64_t> put_with_end(std::string_view key, std::string_view value, ms lasts, const kv_options& o) {
  if (lasts <= ms(0))
    return fail(errc::bad_argument, fmt::format("the TTL must be positive, not {} ms", lasts.count()));
  return asking<std::uint64_t>(
      step_of({machine::kv_action::put, std::string(key), std::string(value), 0, lasts, o.ends_with_node}, o.only_with),
      [](const wire::kv_stepped& s) { return s.revision; });
}

errand<bool> touch_value(std::string_view key, ms lasts) {
  return asking<bool>(step_of({machine::kv_action::touch, std::string(key), {}, 0, lasts}),
                      [](const wire::kv_stepped& s) { return s.gives != 0; });
}

errand<std::int64_t> add_to(std::string_view key, std::int64_t amount, ms lasts) {
  return asking<std::int64_t>(step_of({machine::kv_action::add, std::string(key), {}, amount, lasts}),
                              [](const wire::kv_stepped& s) { return s.gives; });
}

errand<std::uint64_t> remove_values(std::string_view prefix) {
  const auto step = step_of({machine::kv_action::remove_some, std::string(prefix)});
  return detail::reading<std::uint64_t>(
      step, [step, all = std::uint64_t{0}](result<wire::kv_stepped> s) mutable -> detail::next_step<std::uint64_t> {
        if (!s) return tl::unexpected(std::move(s.error()));
        all += static_cast<std::uint64_t>(s->gives);
        if (s->more) return wire::request(step);
        return result<std::uint64_t>(all);
      });
}

/// Passes changes on, and ends with one that says so when some would be left out.
class kv_watch final : public detail::subscription_state, public std::enable_shared_from_this<kv_watch> {
 public:
  kv_watch(std::shared_ptr<node_core> n, std::shared_ptr<runtime::strand> calls, kv_store::handler f)
      : node_(std::move(n)), calls_(std::move(calls)), f_(std::move(f)) {}

  result<void> begin(wire::watch_kv w) {
    auto s =
        node_->calls.open(std::move(w), [self = shared_from_this()](const wire::response& r, bool) { self->on(r); });
    if (!s) return tl::unexpected(std::move(s.error()));
    const std::scoped_lock lock(mutex_);
    call_ = s->id;
    if (over_) node_->calls.cancel(call_);
    return {};
  }
  void close() noexcept override {
    end();
    calls_->close();
  }

 private:
  static constexpr std::size_t most_waiting = 9'999, most_bytes = 63u << 20;  // below what the strand takes

  void on(const wire::response& r) {
    if (const auto* c = get_if<wire::kv_out>(&r)) return on(*c);
    const auto* f = get_if<failure>(&r);
    if (f != nullptr && f->code != errc::closed) miss();
  }
  void on(const wire::kv_out& c) {
    using kind = kv_change::kind;
    const auto size = c.key.size() + (c.value ? c.value->size() : 0);
    if (!has_room(size)) return miss();
    const auto what = c.value ? kind::put : c.ended ? kind::ended : kind::removed;
    calls_->post([self = shared_from_this(), size,
                  x = kv_change{what, c.key, c.value.value_or(""), c.revision, c.more}] { self->tell(x, size); },
                 size);
  }
  bool has_room(std::size_t size) {
    const std::scoped_lock lock(mutex_);
    if (over_ || waiting_ >= most_waiting || bytes_ + size > most_bytes) return false;
    ++waiting_;
    bytes_ += size;
    return true;
  }
  void tell(const kv_change& c, std::size_t size) {
    {
      const std::scoped_lock lock(mutex_);
      --waiting_;
      bytes_ -= size;
    }
    f_(c);
  }
  void miss() {
    kv_change last;
    last.what = kv_change::kind::missed;
    if (end()) calls_->post([self = shared_from_this(), last] { self->f_(last); });
  }
  /// False: it was over.
  bool end() noexcept {
    const std::scoped_lock lock(mutex_);
    if (std::exchange(over_, true)) return false;
    node_->calls.cancel(call_);
    return true;
  }

  const std::shared_ptr<node_core> node_;
  const std::shared_ptr<runtime::strand> calls_;
  const kv_store::handler f_;
  std::mutex mutex_;
  engine::call_id call_;
  std::size_t waiting_ = 0, bytes_ = 0;
  bool over_ = false;
};

subscription begin_watch(const std::shared_ptr<node_core>& n, wire::watch_kv w, kv_store::handler f, executor e) {
  detail::callback_owner owner(f, e);
  auto s = std::make_shared<kv_watch>(
      n, n->host->make_strand(std::move(e), (w.prefix ? "watch of prefix '" : "watch of key '") + w.key + "'"),
      std::move(f));
  or_throw(s->begin(std::move(w)));
  return owner.subscribe(std::move(s));
}

}  // namespace

/// Converts a transaction into its request.
struct detail::kv_commit {
  static machine::kv_action action_of(kv_transaction::action a) {
    using machine::kv_action;
    constexpr std::array actions{kv_action::put, kv_action::add, kv_action::touch, kv_action::remove,
                                 kv_action::remove_all};
    return actions.at(static_cast<std::size_t>(a));
  }
  static errand<std::optional<transaction_result>> of(const kv_transaction& txn) {
    wire::step_kv s{{{}, {}, guard_of(txn.lock_)}};
    for (const auto& c : txn.conditions_) s.step.conditions.push_back({c.key, c.revision});
    for (const auto& o : txn.operations_) s.step.ops.push_back({action_of(o.what), o.key, o.value, o.amount, o.ttl});
    for (const auto& e : txn.entries_)
      s.step.entries.push_back(
          {e.queue_name, to_machine(e.item, e.options), !add_options_state::of(e.options).skip_if_duplicate});
    for (const auto& a : txn.appends_) s.step.appends.push_back({a.journal_name, a.type, a.message});
    auto& guard = s.step.delivery;
    for (const auto& d : txn.deliveries_) {
      if (guard && (guard->queue != d.queue_name || guard->id != d.id || guard->fence != d.fence))
        return fail(errc::bad_argument,
                    "the transaction refers to more than one delivery: use one transaction for each");
      if (!guard || d.result) guard = {d.queue_name, d.id, d.fence, d.result.has_value(), d.result.value_or("")};
    }
    return asking<std::optional<transaction_result>>(
        std::move(s), [entries = txn.entries_.size()](const wire::kv_stepped& x) -> std::optional<transaction_result> {
          if (!x.done) return std::nullopt;
          transaction_result r{x.revision};
          for (const auto id : x.ids) (r.enqueued.size() < entries ? r.enqueued : r.appended).push_back(id);
          return r;
        });
  }
};

/// A view of the node's disk, from the first page until the last.
class detail::kv_reader : public std::enable_shared_from_this<kv_reader> {
 public:
  kv_reader(std::shared_ptr<node_core> n, wire::page_kv first) : node_(std::move(n)), next_(std::move(first)) {}
  kv_reader(const kv_reader&) = delete;
  kv_reader& operator=(const kv_reader&) = delete;
  ~kv_reader() {
    if (next_.view != 0 && !is_over_)
      runtime::guarded({}, "", [&] { node_->calls.submit(wire::close_pages{next_.view}); });
  }

  errand<std::vector<kv_entry>> next() {
    if (is_over_) return errand<std::vector<kv_entry>>(std::vector<kv_entry>());
    return asking<std::vector<kv_entry>>(
        next_, [self = shared_from_this()](wire::kv_list l) { return self->take(std::move(l)); });
  }
  std::uint64_t revision() const noexcept { return revision_; }
  const std::shared_ptr<node_core>& node() const noexcept { return node_; }

 private:
  std::vector<kv_entry> take(wire::kv_list l) {
    revision_ = l.revision;
    is_over_ = !l.more;
    next_.view = l.view;
    if (l.more) next_.part.after = l.values.back().key;
    return kv_entries_of(std::move(l.values));
  }

  const std::shared_ptr<node_core> node_;
  wire::page_kv next_;
  std::uint64_t revision_ = 0;
  bool is_over_ = false;
};

kv_transaction& kv_transaction::only_with(held_lock lock) {
  if (lock_ && (lock_->name != lock.name || lock_->fence != lock.fence))
    runtime::raise(
        {errc::bad_argument,
         fmt::format("the transaction already depends on the lock '{}' with fencing token {}, and cannot also "
                     "depend on '{}' with token {}: protect its keys with one lock, or use if_revision()",
                     lock_->name, lock_->fence, lock.name, lock.fence)});
  lock_ = std::move(lock);
  return *this;
}

kv_pages::kv_pages(std::shared_ptr<detail::kv_reader> r) noexcept : reader_(std::move(r)) {}
std::vector<kv_entry> kv_pages::next() { return or_throw(reader_->node()->calls.wait_for(reader_->next())); }
std::vector<kv_entry> kv_pages::next(std::error_code& ec) {
  return or_code(reader_->node()->calls.wait_for(reader_->next()), ec);
}
std::uint64_t kv_pages::revision() const noexcept { return reader_->revision(); }

kv_store::kv_store(std::shared_ptr<detail::node_core> c) noexcept : core_(std::move(c)) {}

std::optional<kv_entry> kv_store::get(std::string_view key) const {
  return or_throw(core_->calls.wait_for(value_of(key)));
}
std::optional<kv_entry> kv_store::get(std::string_view key, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(value_of(key)), ec);
}
kv_list kv_store::list(std::string_view prefix) const { return or_throw(core_->calls.wait_for(values_of(prefix))); }
kv_list kv_store::list(std::string_view prefix, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(values_of(prefix)), ec);
}
kv_pages kv_store::pages(std::string_view prefix, std::size_t size) const {
  const auto most = static_cast<std::uint32_t>(std::clamp<std::size_t>(size, 1, 1'000));
  return detail::made<kv_pages>(
      std::make_shared<detail::kv_reader>(core_, wire::page_kv{std::string(prefix), 0, {{}, most}}));
}
std::optional<ms> kv_store::time_left(std::string_view key) const {
  return or_throw(core_->calls.wait_for(time_left_of(key)));
}
std::optional<ms> kv_store::time_left(std::string_view key, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(time_left_of(key)), ec);
}
stale<std::optional<kv_entry>> kv_store::stale_get(std::string_view key, std::optional<any_duration> max_age) const {
  return or_throw(core_->calls.wait_for(stale_value_of(key, max_age)));
}
stale<std::optional<kv_entry>> kv_store::stale_get(std::string_view key, std::optional<any_duration> max_age,
                                                   std::error_code& ec) const {
  return or_code(core_->calls.wait_for(stale_value_of(key, max_age)), ec);
}
stale<kv_list> kv_store::stale_list(std::string_view prefix, std::optional<any_duration> max_age) const {
  return or_throw(core_->calls.wait_for(stale_values_of(prefix, max_age)));
}
stale<kv_list> kv_store::stale_list(std::string_view prefix, std::optional<any_duration> max_age,
                                    std::error_code& ec) const {
  return or_code(core_->calls.wait_for(stale_values_of(prefix, max_age)), ec);
}

std::uint64_t kv_store::put(std::string_view key, std::string_view value, const kv_options& o) {
  return or_throw(core_->calls.wait_for(put_value(key, value, o)));
}
std::uint64_t kv_store::put(std::string_view key, std::string_view value, const kv_options& o, std::error_code& ec) {
  return or_code(core_->calls.wait_for(put_value(key, value, o)), ec);
}
std::optional<std::uint64_t> kv_store::compare_and_set(std::string_view key, std::uint64_t revision,
                                                       std::string_view value, const kv_options& o) {
  return or_throw(core_->calls.wait_for(compare_and_put(key, revision, value, o)));
}
std::optional<std::uint64_t> kv_store::compare_and_set(std::string_view key, std::uint64_t revision,
                                                       std::string_view value, const kv_options& o,
                                                       std::error_code& ec) {
  return or_code(core_->calls.wait_for(compare_and_put(key, revision, value, o)), ec);
}
bool kv_store::remove(std::string_view key, const std::optional<held_lock>& only_with) {
  return or_throw(core_->calls.wait_for(remove_value(key, {}, only_with)));
}
bool kv_store::remove(std::string_view key, const std::optional<held_lock>& only_with, std::error_code& ec) {
  return or_code(core_->calls.wait_for(remove_value(key, {}, only_with)), ec);
}
bool kv_store::compare_and_remove(std::string_view key, std::uint64_t revision,
                                  const std::optional<held_lock>& only_with) {
  return or_throw(core_->calls.wait_for(remove_value(key, revision, only_with)));
}
bool kv_store::compare_and_remove(std::string_view key, std::uint64_t revision,
                                  const std::optional<held_lock>& only_with, std::error_code& ec) {
  return or_code(core_->calls.wait_for(remove_value(key, revision, only_with)), ec);
}
std::uint64_t kv_store::put_with_ttl(std::string_view key, std::string_view value, ms lasts, const kv_options& o) {
  return or_throw(core_->calls.wait_for(put_with_end(key, value, lasts, o)));
}
std::uint64_t kv_store::put_with_ttl(std::string_view key, std::string_view value, ms lasts, const kv_options& o,
                                     std::error_code& ec) {
  return or_code(core_->calls.wait_for(put_with_end(key, value, lasts, o)), ec);
}
bool kv_store::touch(std::string_view key, ms lasts) {
  return or_throw(core_->calls.wait_for(touch_value(key, lasts)));
}
bool kv_store::touch(std::string_view key, ms lasts, std::error_code& ec) {
  return or_code(core_->calls.wait_for(touch_value(key, lasts)), ec);
}
std::int64_t kv_store::add(std::string_view key, std::int64_t amount, ms lasts) {
  return or_throw(core_->calls.wait_for(add_to(key, amount, lasts)));
}
std::int64_t kv_store::add(std::string_view key, std::int64_t amount, ms lasts, std::error_code& ec) {
  return or_code(core_->calls.wait_for(add_to(key, amount, lasts)), ec);
}
std::uint64_t kv_store::remove_all(std::string_view prefix) {
  return or_throw(core_->calls.wait_for(remove_values(prefix)));
}
std::uint64_t kv_store::remove_all(std::string_view prefix, std::error_code& ec) {
  return or_code(core_->calls.wait_for(remove_values(prefix)), ec);
}
std::optional<transaction_result> kv_store::commit(const kv_transaction& txn) {
  return or_throw(core_->calls.wait_for(detail::kv_commit::of(txn)));
}
std::optional<transaction_result> kv_store::commit(const kv_transaction& txn, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::kv_commit::of(txn)), ec);
}

subscription kv_store::watch(std::string_view key, std::optional<std::uint64_t> after, handler f, executor e) {
  return begin_watch(core_, {std::string(key), false, after}, std::move(f), std::move(e));
}
subscription kv_store::watch_all(std::string_view prefix, std::optional<std::uint64_t> after, handler f, executor e) {
  return begin_watch(core_, {std::string(prefix), true, after}, std::move(f), std::move(e));
}

// ---- without a thread that waits ------------------------------------------------------------------------------------

async_call<std::optional<kv_entry>> kv_store::async_get(std::string_view key) const {
  return not_waiting(core_, value_of(key));
}
async_call<kv_list> kv_store::async_list(std::string_view prefix) const {
  return not_waiting(core_, values_of(prefix));
}
async_call<std::optional<ms>> kv_store::async_time_left(std::string_view key) const {
  return not_waiting(core_, time_left_of(key));
}
async_call<stale<std::optional<kv_entry>>> kv_store::async_stale_get(std::string_view key,
                                                                     std::optional<any_duration> max_age) const {
  return not_waiting(core_, stale_value_of(key, max_age));
}
async_call<stale<kv_list>> kv_store::async_stale_list(std::string_view prefix,
                                                      std::optional<any_duration> max_age) const {
  return not_waiting(core_, stale_values_of(prefix, max_age));
}
async_call<std::uint64_t> kv_store::async_put(std::string_view key, std::string_view value, const kv_options& how) {
  return not_waiting(core_, put_value(key, value, how));
}
async_call<std::uint64_t> kv_store::async_put_with_ttl(std::string_view key, std::string_view value, ms lasts,
                                                       const kv_options& how) {
  return not_waiting(core_, put_with_end(key, value, lasts, how));
}
async_call<bool> kv_store::async_touch(std::string_view key, ms lasts) {
  return not_waiting(core_, touch_value(key, lasts));
}
async_call<std::int64_t> kv_store::async_add(std::string_view key, std::int64_t amount, ms lasts) {
  return not_waiting(core_, add_to(key, amount, lasts));
}
async_call<std::optional<std::uint64_t>> kv_store::async_compare_and_set(std::string_view key, std::uint64_t revision,
                                                                         std::string_view value,
                                                                         const kv_options& how) {
  return not_waiting(core_, compare_and_put(key, revision, value, how));
}
async_call<bool> kv_store::async_remove(std::string_view key, const std::optional<held_lock>& only_with) {
  return not_waiting(core_, remove_value(key, {}, only_with));
}
async_call<bool> kv_store::async_compare_and_remove(std::string_view key, std::uint64_t revision,
                                                    const std::optional<held_lock>& only_with) {
  return not_waiting(core_, remove_value(key, revision, only_with));
}
async_call<std::uint64_t> kv_store::async_remove_all(std::string_view prefix) {
  return not_waiting(core_, remove_values(prefix));
}
async_call<std::optional<transaction_result>> kv_store::async_commit(const kv_transaction& txn) {
  return not_waiting(core_, detail::kv_commit::of(txn));
}

async_call<std::vector<kv_entry>> kv_pages::async_next() {
  auto page = reader_->next();
  page.has_effect = true;  // The reader moves on, so a cancelled page may be lost.
  return not_waiting(reader_->node(), std::move(page));
}

}  // namespace coterie
