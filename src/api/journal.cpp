// Journals behind the public API.
#include <algorithm>
#include <exception>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "api/core/under_way.hpp"
#include "machine/check.hpp"
#include "services/journals/protocol.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

/// The contents of an append_options object. Copies of that object share it, so a change replaces it.
struct detail::append_options_state {
  std::string key{};
  std::optional<machine::lock_guard> guard{};

  static append_options_state of(const append_options& o) { return o.state_ ? *o.state_ : append_options_state(); }
};

namespace {

using detail::errand;
using detail::node_core;

/// Whose place in which journal.
struct place {
  const std::string& journal;
  const std::string& consumer;
};

std::vector<journal_entry> from_machine(const std::string& journal, std::vector<machine::journal_entry>&& list) {
  std::vector<journal_entry> r;
  r.reserve(list.size());
  for (auto& e : list) r.push_back({e.id, journal, e.created, std::move(e.type), std::move(e.message)});
  return r;
}

/// `make` takes the ids.
template <class T, class Make>
errand<T> append(wire::append_journal what, Make make) {
  return detail::asking<T>(std::move(what), [make](wire::appended a) { return make(std::move(a.ids)); });
}

errand<std::uint64_t> append_item(const std::string& name, const journal_item& item, const append_options& options) {
  auto how = detail::append_options_state::of(options);
  wire::append_journal what{name, std::move(how.key), {}, std::move(how.guard)};
  what.items.push_back({item.type, item.message});  // An initializer list would copy the message.
  return append<std::uint64_t>(std::move(what), [](const std::vector<std::uint64_t>& ids) { return ids.at(0); });
}

errand<std::vector<std::uint64_t>> append_items(const std::string& name, std::span<const journal_item> items,
                                                const append_options& options) {
  auto how = detail::append_options_state::of(options);
  wire::append_journal what{name, std::move(how.key), {}, std::move(how.guard)};
  for (const auto& item : items) what.items.push_back({item.type, item.message});
  return append<std::vector<std::uint64_t>>(std::move(what), [](std::vector<std::uint64_t> ids) { return ids; });
}

/// Where the cursor goes; 0 = it stays. An id that is not in the batch is the handler's mistake.
result<std::uint64_t> cursor_after(const std::vector<journal_entry>& batch, const processed& p) {
  if (p.how == processed::kind::all) return batch.back().id;
  const auto it = std::find_if(batch.begin(), batch.end(), [&](const auto& e) { return e.id == p.id; });
  if (it == batch.end())
    return fail(
        errc::bad_argument,
        fmt::format(
            "the journal handler returned id {}, which is not in its batch ({} to {}): the cursor was not moved", p.id,
            batch.front().id, batch.back().id));
  if (p.how == processed::kind::partial) return p.id;
  return it == batch.begin() ? 0 : std::prev(it)->id;
}

std::size_t count_up_to(const std::vector<journal_entry>& batch, std::uint64_t cursor) {
  return static_cast<std::size_t>(std::ranges::count_if(batch, [&](const auto& e) { return e.id <= cursor; }));
}

result<std::uint32_t> batch_size(std::size_t max) {
  if (max < 1 || max > 10'000) return fail(errc::limit, "the batch size must be 1 to 10000 entries");
  return static_cast<std::uint32_t>(max);
}

/// A program that asks for a batch after it was told of a gap has handled that gap.
wire::begin_process going_on(wire::begin_process what, node_core::cursor_use& use) {
  what.on_gap = wire::on_gap::fail;
  what.handled_gap = use.reported_gap.exchange(0);
  return what;
}

void remember_gap(const failure& f, node_core::cursor_use& use) {
  if (f.code == errc::retention_gap) use.reported_gap = wire::last_of_gap(f.first, f.second);
}

/// What a handler throws passes through.
result<std::size_t> process(node_core& n, const place& at, std::size_t max, const journal::handler& f) {
  const auto& name = at.journal;
  auto& use = n.use_of(name, at.consumer);
  if (runtime::callback_scope::inside(&use))
    return fail(errc::in_callback,
                fmt::format("this thread is already processing the journal {}: a nested call would deadlock", name));
  const auto size = batch_size(max);
  if (!size) return tl::unexpected(size.error());
  auto begun = n.calls.open(going_on({name, *size, at.consumer}, use), [](const wire::response&, bool) {});
  if (!begun) {
    remember_gap(begun.error(), use);
    return tl::unexpected(begun.error());
  }
  auto* found = get_if<wire::entries>(&begun->first);
  if (found == nullptr || found->list.empty()) return 0;
  const auto token = found->token;
  const auto batch = from_machine(name, std::move(found->list));
  processed how;
  try {
    const runtime::callback_scope here(&use);
    how = f(batch);
  } catch (...) {
    n.calls.cancel(begun->id);
    throw;
  }
  const auto cursor = cursor_after(batch, how);
  if (!cursor) {
    n.calls.cancel(begun->id);
    return tl::unexpected(cursor.error());
  }
  auto ended = n.calls.ask(wire::end_process{name, token, *cursor, at.consumer});
  if (!ended) {
    n.calls.cancel(begun->id);
    return tl::unexpected(ended.error());
  }
  return count_up_to(batch, *cursor);
}

errand<std::vector<journal_entry>> peek_at(const place& at, std::size_t max) {
  const auto size = batch_size(max);
  if (!size) return tl::unexpected(size.error());
  return detail::asking<std::vector<journal_entry>>(
      wire::peek_journal{at.journal, *size, {}, at.consumer},
      [name = at.journal](wire::entries e) { return from_machine(name, std::move(e.list)); });
}

journal_page page_of(const std::string& name, wire::entries e) {
  return {from_machine(name, std::move(e.list)), e.next, e.behind, e.gap};
}

errand<journal_page> read_after(const std::string& name, std::uint64_t after, std::size_t max) {
  const auto size = batch_size(max);
  if (!size) return tl::unexpected(size.error());
  return detail::asking<journal_page>(wire::read_journal{name, after, *size},
                                      [name](wire::entries e) { return page_of(name, std::move(e)); });
}

errand<std::uint64_t> counts(const place& at, std::uint64_t wire::journal_counts::*which) {
  return detail::asking<std::uint64_t>(wire::count_journal{at.journal, {}, at.consumer},
                                       [which](const wire::journal_counts& c) { return c.*which; });
}

errand<std::vector<std::string>> consumers_of(const std::string& name) {
  return detail::asking<std::vector<std::string>>(wire::list_consumers{name}, [](wire::consumer_list l) {
    std::vector<std::string> r;
    r.reserve(l.consumers.size());
    for (auto& c : l.consumers) r.push_back(std::move(c.name));
    return r;
  });
}

/// The node would take an empty name for its default cursor.
errand<void> remove_named(const std::string& journal, std::string_view consumer) {
  if (const auto ok = machine::check_journal(consumer, "consumer"); !ok) return tl::unexpected(ok.error());
  return detail::ordering(wire::remove_consumer{journal, std::string(consumer)});
}

errand<void> set_allowed(const std::string& name, std::size_t characters) {
  const auto most = std::min<std::size_t>(characters, ~std::uint32_t{0});
  return detail::ordering(wire::limit_messages{name, static_cast<std::uint32_t>(most)});
}

/// `late`: what else says that time is up. A caller that does not wait leaves it to the node to say so.
errand<bool> is_visible(ms timeout, errc late = errc::indeterminate) {
  const auto in_time = [late](const result<wire::done>& r) -> result<bool> {
    if (r || r.error().code == errc::timeout || r.error().code == late) return r.has_value();
    return tl::unexpected(r.error());
  };
  return detail::reading<bool>(wire::wait_visible{}, in_time).with_patience(timeout);
}

/// Asks the node again and again, one call at a time, and tells the host what comes of it.
class asking_again : public detail::subscription_state {
 public:
  void close() noexcept override {
    {
      const std::scoped_lock lock(mutex_);
      closed_ = true;
      node_->calls.cancel(call_);
    }
    calls_->close();
  }

 protected:
  asking_again(std::shared_ptr<node_core> n, std::shared_ptr<runtime::strand> calls)
      : node_(std::move(n)), calls_(std::move(calls)) {}
  /// Nothing when it is over.
  std::optional<engine::call_id> ask(const wire::request& what, runtime::driver::on_answer f) {
    const std::scoped_lock lock(mutex_);
    if (closed_) return std::nullopt;
    return call_ = node_->calls.submit(what, std::move(f));
  }

  const std::shared_ptr<node_core> node_;
  const std::shared_ptr<runtime::strand> calls_;

 private:
  std::mutex mutex_;
  engine::call_id call_;
  bool closed_ = false;
};

/// Tells that a journal has something for this node. Before the cluster is formed nothing can be watched: it asks
/// again.
class watch final : public asking_again, public std::enable_shared_from_this<watch> {
 public:
  watch(std::shared_ptr<node_core> n, wire::watch_journal what, std::shared_ptr<runtime::strand> calls,
        std::function<void()> f)
      : asking_again(std::move(n), std::move(calls)), what_(std::move(what)), f_(std::move(f)) {}

  result<void> begin() {
    const auto call = ask(what_, [self = shared_from_this()](const wire::response& r, bool) { self->on(r); });
    if (call && !*call && !node_->life.over())
      return fail(errc::limit, "too many calls are pending on this node: make fewer concurrent calls");
    return {};
  }

 private:
  void on(const wire::response& r) {
    if (holds_alternative<wire::journal_ready>(r)) return calls_->post_once(f_);
    if (const auto* f = get_if<failure>(&r); f != nullptr && f->code == errc::unavailable)
      node_->life.at_next_state(
          [self = shared_from_this()] { std::ignore = self->begin(); });  // the loop is not refused
  }

  const wire::watch_journal what_;
  const std::function<void()> f_;
};

subscription subscribe_to(const std::shared_ptr<node_core>& n, const wire::watch_journal& what, std::function<void()> f,
                          executor e) {
  detail::callback_owner owner(f, e);
  auto w = std::make_shared<watch>(
      n, what, n->host->make_strand(std::move(e), fmt::format("listener of journal '{}'", what.journal)), std::move(f));
  or_throw(w->begin());
  return owner.subscribe(std::move(w));
}

/// Reads on when the host is done with a page: one is in memory at a time.
class following final : public asking_again, public std::enable_shared_from_this<following> {
 public:
  following(std::shared_ptr<node_core> n, wire::read_journal next, std::shared_ptr<runtime::strand> calls,
            std::function<void(const journal_page&)> f)
      : asking_again(std::move(n), std::move(calls)), next_(std::move(next)), f_(std::move(f)) {}

  void read() {
    ask(next_, [self = shared_from_this()](const wire::response& r, bool) { self->on(r); });
  }

 private:
  /// May be called by read() itself, when the node takes no call.
  void on(const wire::response& r) {
    const auto self = shared_from_this();
    if (const auto* e = get_if<wire::entries>(&r)) {
      const auto page = std::make_shared<const journal_page>(page_of(next_.journal, *e));
      std::size_t size = 0;
      for (const auto& x : page->entries) size += x.type.size() + x.message.size();
      calls_->post([self, page] { self->f_(*page); }, size);
      calls_->post([self, next = page->next] {  // whatever that threw
        self->next_.after = next;
        self->read();
      });
      return;
    }
    const auto* f = get_if<failure>(&r);
    if (f == nullptr || f->code == errc::closed) return;
    if (f->code == errc::unavailable) return node_->life.at_next_state([self] { self->read(); });
    calls_->post([self] { self->read(); });  // it had too much to do
  }

  wire::read_journal next_;
  const std::function<void(const journal_page&)> f_;
};

}  // namespace

/// Others who process by that cursor wait as long as it lives.
class detail::journal_turn {
 public:
  journal_turn(std::shared_ptr<under_way> call, wire::end_process end) : call_(std::move(call)), end_(std::move(end)) {}
  journal_turn(const journal_turn&) = delete;
  journal_turn& operator=(const journal_turn&) = delete;
  ~journal_turn() { call_->hang_up(); }
  wire::end_process end_at(std::uint64_t cursor) const { return {end_.journal, end_.token, cursor, end_.consumer}; }

 private:
  const std::shared_ptr<under_way> call_;
  const wire::end_process end_;
};

namespace {

class taking_batch final : public detail::under_way {
 public:
  taking_batch(std::shared_ptr<node_core> n, wire::begin_process what, detail::finish<journal_batch> f)
      : under_way(std::move(n), {}), what_(std::move(what)), finish_(std::move(f)) {}
  ~taking_batch() override { end_as_closed(); }

 private:
  void on_answer(result<wire::response> r) override {
    if (!unless_over([] { return true; })) return;
    if (!r) remember_gap(r.error(), node_->use_of(what_.journal, what_.consumer));
    std::exchange(finish_, nullptr)(detail::result_for_host(r.map([this](wire::response& a) { return batch_of(a); })));
  }
  void tell_failure(detail::call_failure f) override {
    std::exchange(finish_, nullptr)(detail::failed_call<journal_batch>(std::move(f)));
  }
  journal_batch batch_of(wire::response& a) {
    auto* found = get_if<wire::entries>(&a);
    if (found == nullptr || found->list.empty())
      return detail::made<journal_batch>(node_, nullptr, std::vector<journal_entry>());
    auto turn = std::make_shared<detail::journal_turn>(
        shared_from_this(), wire::end_process{what_.journal, found->token, 0, what_.consumer});
    return detail::made<journal_batch>(node_, std::move(turn), from_machine(what_.journal, std::move(found->list)));
  }

  const wire::begin_process what_;
  detail::finish<journal_batch> finish_;
};

async_call<journal_batch> take_batch(const std::shared_ptr<node_core>& n, const place& at, std::size_t max) {
  const wire::begin_process what{at.journal, batch_size(max).value_or(0),
                                 at.consumer};  // the node refuses 0, and says why
  return detail::beginning_with<journal_batch>(
      *n, detail::effect::none, [n, what](std::optional<ms> limit, detail::finish<journal_batch> f) {
        const auto call = std::make_shared<taking_batch>(n, what, std::move(f));
        call->ask(going_on(what, n->use_of(what.journal, what.consumer)));
        if (limit) call->give_up_after(*limit, detail::not_its_turn(*limit));
        return detail::made<pending_call>(call);
      });
}

errand<std::size_t> finish_batch(std::shared_ptr<detail::journal_turn> turn, const std::vector<journal_entry>& batch,
                                 const processed& how) {
  if (!turn) return errand<std::size_t>(result<std::size_t>(0));
  const auto cursor = cursor_after(batch, how);
  if (!cursor) return tl::unexpected(cursor.error());
  auto end = turn->end_at(*cursor);
  return detail::asking<std::size_t>(
      std::move(end), [turn = std::move(turn), n = count_up_to(batch, *cursor)](wire::done) { return n; });
}

}  // namespace

journal_batch::journal_batch(std::shared_ptr<detail::node_core> c, std::shared_ptr<detail::journal_turn> t,
                             std::vector<journal_entry> e) noexcept
    : core_(std::move(c)), turn_(std::move(t)), entries_(std::move(e)) {}

async_call<std::size_t> journal_batch::async_finish(processed how) {
  if (!core_)
    runtime::raise({errc::bad_argument, "this batch does not belong to a journal: get a batch from async_take"});
  return not_waiting(core_, finish_batch(std::move(turn_), std::exchange(entries_, {}), how));
}

journal::journal(std::shared_ptr<detail::node_core> c, std::string name) noexcept
    : core_(std::move(c)), name_(std::move(name)) {}

append_options& append_options::idempotency_key(std::string key) {
  auto changed = detail::append_options_state::of(*this);
  changed.key = std::move(key);
  state_ = std::make_shared<const detail::append_options_state>(std::move(changed));
  return *this;
}
append_options& append_options::only_with(held_lock lock) {
  auto changed = detail::append_options_state::of(*this);
  if (const auto& first = changed.guard; first && (first->lock != lock.name || first->fence != lock.fence))
    runtime::raise(
        {errc::bad_argument, fmt::format("the append already depends on the lock '{}' with fencing token {}, and "
                                         "cannot also depend on '{}' with token {}: protect the journal with one lock",
                                         first->lock, first->fence, lock.name, lock.fence)});
  changed.guard = machine::lock_guard{std::move(lock.name), lock.fence};
  state_ = std::make_shared<const detail::append_options_state>(std::move(changed));
  return *this;
}

std::uint64_t journal::append(const journal_item& item, const append_options& options) {
  return or_throw(core_->calls.wait_for(append_item(name_, item, options)));
}
std::uint64_t journal::append(const journal_item& item, const append_options& options, std::error_code& ec) {
  return or_code(core_->calls.wait_for(append_item(name_, item, options)), ec);
}
std::vector<std::uint64_t> journal::append(std::span<const journal_item> list, const append_options& options) {
  return or_throw(core_->calls.wait_for(append_items(name_, list, options)));
}
std::vector<std::uint64_t> journal::append(std::span<const journal_item> list, const append_options& options,
                                           std::error_code& ec) {
  return or_code(core_->calls.wait_for(append_items(name_, list, options)), ec);
}

std::size_t journal::process(std::size_t max, const handler& f) {
  return or_throw(coterie::process(*core_, {name_, consumer_}, max, f));
}
std::size_t journal::process(std::size_t max, const handler& f, std::error_code& ec) {
  return or_code(coterie::process(*core_, {name_, consumer_}, max, f), ec);
}

std::vector<journal_entry> journal::peek(std::size_t max) const {
  return or_throw(core_->calls.wait_for(peek_at({name_, consumer_}, max)));
}
std::vector<journal_entry> journal::peek(std::size_t max, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(peek_at({name_, consumer_}, max)), ec);
}
std::uint64_t journal::count() const {
  return or_throw(core_->calls.wait_for(counts({name_, consumer_}, &wire::journal_counts::count)));
}
std::uint64_t journal::count(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(counts({name_, consumer_}, &wire::journal_counts::count)), ec);
}
std::uint64_t journal::size() const {
  return or_throw(core_->calls.wait_for(counts({name_, consumer_}, &wire::journal_counts::retained)));
}
std::uint64_t journal::size(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(counts({name_, consumer_}, &wire::journal_counts::retained)), ec);
}
std::uint64_t journal::cursor() const {
  return or_throw(core_->calls.wait_for(counts({name_, consumer_}, &wire::journal_counts::cursor)));
}
std::uint64_t journal::cursor(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(counts({name_, consumer_}, &wire::journal_counts::cursor)), ec);
}

void journal::reset() { or_throw(core_->calls.wait_for(detail::ordering(wire::reset_journal{name_, consumer_}))); }
void journal::reset(std::error_code& ec) {
  or_code(core_->calls.wait_for(detail::ordering(wire::reset_journal{name_, consumer_})), ec);
}
void journal::set_retention(any_duration retention) {
  or_throw(core_->calls.wait_for(detail::ordering(wire::keep_journal{name_, retention})));
}
void journal::set_retention(any_duration retention, std::error_code& ec) {
  or_code(core_->calls.wait_for(detail::ordering(wire::keep_journal{name_, retention})), ec);
}
void journal::set_max_message_length(std::size_t characters) {
  or_throw(core_->calls.wait_for(set_allowed(name_, characters)));
}
void journal::set_max_message_length(std::size_t characters, std::error_code& ec) {
  or_code(core_->calls.wait_for(set_allowed(name_, characters)), ec);
}
bool journal::wait_visible(ms timeout) { return or_throw(core_->calls.wait_for(is_visible(timeout))); }
bool journal::wait_visible(ms timeout, std::error_code& ec) {
  return or_code(core_->calls.wait_for(is_visible(timeout)), ec);
}

journal journal::consumer(std::string_view name) const {
  or_throw(machine::check_journal(name, "consumer"));
  auto j = *this;
  j.consumer_ = name;
  return j;
}
journal journal::consumer(std::string_view name, std::error_code& ec) const {
  or_code(machine::check_journal(name, "consumer"), ec);
  auto j = *this;
  j.consumer_ = name;
  return j;
}
std::vector<std::string> journal::consumers() const { return or_throw(core_->calls.wait_for(consumers_of(name_))); }
std::vector<std::string> journal::consumers(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(consumers_of(name_)), ec);
}
void journal::remove_consumer(std::string_view name) { or_throw(core_->calls.wait_for(remove_named(name_, name))); }
void journal::remove_consumer(std::string_view name, std::error_code& ec) {
  or_code(core_->calls.wait_for(remove_named(name_, name)), ec);
}

journal_page journal::read(std::uint64_t after, std::size_t max) const {
  return or_throw(core_->calls.wait_for(read_after(name_, after, max)));
}
journal_page journal::read(std::uint64_t after, std::size_t max, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(read_after(name_, after, max)), ec);
}
subscription journal::follow(std::uint64_t after, std::function<void(const journal_page&)> f, executor e) const {
  or_throw(machine::check_journal(name_));
  detail::callback_owner owner(f, e);
  auto s = std::make_shared<following>(
      core_, wire::read_journal{.journal = name_, .after = after, .wait = true},
      core_->host->make_strand(std::move(e), fmt::format("follower of journal '{}'", name_)), std::move(f));
  s->read();
  return owner.subscribe(std::move(s));
}

subscription journal::on_ready(std::function<void()> f, executor e) {
  return subscribe_to(core_, {name_, consumer_}, std::move(f), std::move(e));
}
subscription journal::on_config_change(std::function<void()> f) const {
  return subscribe_to(core_, {.journal = name_, .for_config = true}, std::move(f), {});
}

// ---- without a thread that waits ------------------------------------------------------------------------------------

async_call<std::uint64_t> journal::async_append(const journal_item& item, const append_options& options) {
  return not_waiting(core_, append_item(name_, item, options));
}
async_call<std::vector<std::uint64_t>> journal::async_append(std::span<const journal_item> list,
                                                             const append_options& options) {
  return not_waiting(core_, append_items(name_, list, options));
}
async_call<journal_batch> journal::async_take(std::size_t max) { return take_batch(core_, {name_, consumer_}, max); }
async_call<std::vector<journal_entry>> journal::async_peek(std::size_t max) const {
  return not_waiting(core_, peek_at({name_, consumer_}, max));
}
async_call<journal_page> journal::async_read(std::uint64_t after, std::size_t max) const {
  return not_waiting(core_, read_after(name_, after, max));
}
async_call<std::uint64_t> journal::async_count() const {
  return not_waiting(core_, counts({name_, consumer_}, &wire::journal_counts::count));
}
async_call<std::uint64_t> journal::async_size() const {
  return not_waiting(core_, counts({name_, consumer_}, &wire::journal_counts::retained));
}
async_call<std::uint64_t> journal::async_cursor() const {
  return not_waiting(core_, counts({name_, consumer_}, &wire::journal_counts::cursor));
}
async_call<void> journal::async_reset() {
  return not_waiting(core_, detail::ordering(wire::reset_journal{name_, consumer_}));
}
async_call<bool> journal::async_wait_visible(ms timeout) {
  return not_waiting(core_, is_visible(timeout, errc::no_quorum));
}
async_call<void> journal::async_set_retention(any_duration retention) {
  return not_waiting(core_, detail::ordering(wire::keep_journal{name_, retention}));
}
async_call<void> journal::async_set_max_message_length(std::size_t characters) {
  return not_waiting(core_, set_allowed(name_, characters));
}
async_call<std::vector<std::string>> journal::async_consumers() const {
  return not_waiting(core_, consumers_of(name_));
}
async_call<void> journal::async_remove_consumer(std::string_view name) {
  return not_waiting(core_, remove_named(name_, name));
}

}  // namespace coterie
