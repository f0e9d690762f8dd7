// Queues behind the public API: the calls. What a worker does is in queue_worker.cpp.
#include "coterie/queue.hpp"

#include "api/core/under_way.hpp"
#include "api/queue_types.hpp"
#include "api/queue_worker.hpp"

namespace coterie::detail {

namespace {

errand<std::vector<std::uint64_t>> add_items(const node_core& n, const std::string& name,
                                             std::span<const queue_item> items, const add_options& options) {
  using ids = std::vector<std::uint64_t>;
  if (items.empty() && n.life.over()) return tl::unexpected(node_closed(n.calls.here()));
  if (items.empty()) return errand<ids>(ids());
  wire::add_entries what{name};
  what.items.reserve(items.size());
  for (const auto& i : items) what.items.push_back(to_machine(i, options));
  return asking<ids>(std::move(what), [](wire::appended a) { return std::move(a.ids); });
}

errand<std::uint64_t> add_item(const std::string& name, const queue_item& item, const add_options& options) {
  wire::add_entries what{name};
  what.items.push_back(to_machine(item, options));
  return asking<std::uint64_t>(std::move(what), [](const wire::appended& a) { return a.ids.at(0); });
}

errand<added_entry> add_new_item(const std::string& name, const queue_item& item, const add_options& options) {
  wire::add_entries what{name, {to_machine(item, options)}};
  return asking<added_entry>(std::move(what), [](const wire::appended& a) {
    return added_entry{a.ids.at(0), !a.duplicates.empty()};
  });
}

queue_info info_of_queue(const wire::queue_info& q) {
  queue_info r{.options = options_of(q.options),
               .length = q.length(),
               .ready_ = q.due,
               .blocked_ = q.behind,
               .delayed_ = q.later,
               .active_ = q.taken,
               .dead_ = q.aside,
               .bytes = q.bytes,
               .places = q.places,
               .oldest = q.oldest,
               .rate = q.rate,
               .added = q.totals.added,
               .done = q.totals.done,
               .failed = q.totals.failed,
               .expired = q.totals.expired,
               .warning = q.warning};
  for (const auto& e : q.here) r.here.push_back({e.id, e.attempt, e.began, e.progress});
  return r;
}

queue_details details_of_queue(wire::queue_list list) {
  if (list.queues.empty()) return {};
  auto& q = list.queues.front();
  const auto& c = q.controls;
  queue_details r{info_of_queue(q),
                  {c.paused, c.max_concurrency, c.rate_limit, c.rate_period, c.handler_timeout, c.result_ttl},
                  q.finished,
                  q.totals.cancelled,
                  q.totals.timed_out};
  for (auto& w : q.workers) r.workers.push_back({std::move(w.name), w.concurrency, w.active, w.stopping});
  return r;
}

errand<queue_details> read_queue_details(const std::string& name) {
  return asking<queue_details>(wire::list_queues{name}, details_of_queue);
}

errand<std::uint64_t> read_failure_streak(const std::string& name) {
  return asking<std::uint64_t>(wire::list_queues{name}, [](const wire::queue_list& list) {
    return list.queues.empty() ? 0 : list.queues.front().failure_streak;
  });
}

errand<std::vector<queue_entry>> entries_aside(const std::string& name, std::uint64_t after, std::size_t max) {
  using entries = std::vector<queue_entry>;
  const auto page_of_aside = [name](std::uint64_t behind, std::size_t wanted) {
    return wire::list_aside{name, behind, entry_page_size(wanted)};
  };
  if (max == 0) return errand<entries>(entries());
  return reading<entries>(
      page_of_aside(after, max),
      [page_of_aside, max, all = entries()](result<wire::entry_list> page) mutable -> next_step<entries> {
        if (!page) return tl::unexpected(std::move(page.error()));
        for (auto& e : page->entries) all.push_back(entry_of(std::move(e)));
        if (page->more && all.size() < max) return wire::request(page_of_aside(page->next, max - all.size()));
        return result<entries>(std::move(all));
      });
}

errand<bool> change_queue(wire::declared_request auto r) {
  return asking<bool>(std::move(r), [](const wire::queue_changed& c) { return c.is; });
}

}  // namespace

async_call<void> change_queue_options(const queue& q, std::function<void(queue_options&)> change) {
  const auto next = [name = q.name(), change = std::move(change)](result<wire::response> r) -> next_step<void> {
    if (!r) return tl::unexpected(std::move(r.error()));
    const auto* list = get_if<wire::queue_list>(&*r);
    if (list == nullptr) return result<void>();  // This is the response to the write.
    const auto stored = list->queues.empty() ? std::nullopt : std::optional(options_of(list->queues.front().options));
    auto options = stored.value_or(queue_options());
    change(options);
    if (options == stored) return result<void>();
    auto changed = to_machine(options);
    changed.longest_pause = options.longest_pause;  // to_machine() takes the default for a value that is not set.
    return wire::request(wire::set_queue{name, changed});
  };
  errand<void> steps(wire::list_queues{q.name()}, next);
  steps.has_effect = true;
  return not_waiting(maker::core_of(q).shared_from_this(), std::move(steps));
}

}  // namespace coterie::detail

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

add_options& add_options::attempts(std::uint32_t count) {
  return detail::add_options_state::set(*this, &detail::add_options_state::attempts, count);
}
add_options& add_options::not_before(wall_time time) {
  return detail::add_options_state::set(*this, &detail::add_options_state::not_before, time);
}
add_options& add_options::handler_timeout(ms timeout) {
  return detail::add_options_state::set(*this, &detail::add_options_state::handler_timeout, timeout);
}
add_options& add_options::traceparent(std::string text) {
  return detail::add_options_state::set(*this, &detail::add_options_state::traceparent, std::move(text));
}
add_options& add_options::binary(bool is_binary) {
  return detail::add_options_state::set(*this, &detail::add_options_state::binary, is_binary);
}

add_options& add_options::skip_if_duplicate(bool skips) {
  return detail::add_options_state::set(*this, &detail::add_options_state::skip_if_duplicate, skips);
}

queue::queue(std::shared_ptr<detail::node_core> c, std::string name) noexcept
    : core_(std::move(c)), name_(std::move(name)) {}

std::uint64_t queue::add(const queue_item& item) { return add(item, add_options()); }
std::uint64_t queue::add(const queue_item& item, const add_options& options) {
  return or_throw(core_->calls.wait_for(detail::add_item(name_, item, options)));
}
std::uint64_t queue::add(const queue_item& item, std::error_code& ec) { return add(item, add_options(), ec); }
std::uint64_t queue::add(const queue_item& item, const add_options& options, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::add_item(name_, item, options)), ec);
}
std::vector<std::uint64_t> queue::add(std::span<const queue_item> items) { return add(items, add_options()); }
std::vector<std::uint64_t> queue::add(std::span<const queue_item> items, const add_options& options) {
  return or_throw(core_->calls.wait_for(detail::add_items(*core_, name_, items, options)));
}
std::vector<std::uint64_t> queue::add(std::span<const queue_item> items, std::error_code& ec) {
  return add(items, add_options(), ec);
}
std::vector<std::uint64_t> queue::add(std::span<const queue_item> items, const add_options& options,
                                      std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::add_items(*core_, name_, items, options)), ec);
}
added_entry queue::add_if_absent(const queue_item& item, const add_options& options) {
  return or_throw(core_->calls.wait_for(detail::add_new_item(name_, item, options)));
}
added_entry queue::add_if_absent(const queue_item& item, const add_options& options, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::add_new_item(name_, item, options)), ec);
}

subscription queue::work(work_handler f, std::uint32_t at_a_time, executor e) {
  return start_worker(std::move(f), at_a_time, std::move(e));
}
subscription queue::work(work_handler f, std::uint32_t at_a_time, executor e, std::error_code& ec) {
  return start_worker(std::move(f), at_a_time, std::move(e), ec);
}
subscription queue::start_worker(delivery_handler f, std::uint32_t concurrency, executor e) {
  return or_throw(detail::start_worker(core_, name_, std::move(f), concurrency, std::move(e)));
}
subscription queue::start_worker(delivery_handler f, std::uint32_t concurrency, executor e, std::error_code& ec) {
  return or_code(detail::start_worker(core_, name_, std::move(f), concurrency, std::move(e)), ec);
}

queue_details queue::details() const { return or_throw(core_->calls.wait_for(detail::read_queue_details(name_))); }
queue_details queue::details(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::read_queue_details(name_)), ec);
}
std::uint64_t queue::failure_streak() const {
  return or_throw(core_->calls.wait_for(detail::read_failure_streak(name_)));
}
std::uint64_t queue::failure_streak(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::read_failure_streak(name_)), ec);
}
std::vector<queue_entry> queue::dead_letters(std::uint64_t after, std::size_t max) const {
  return or_throw(core_->calls.wait_for(detail::entries_aside(name_, after, max)));
}
std::vector<queue_entry> queue::dead_letters(std::uint64_t after, std::size_t max, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::entries_aside(name_, after, max)), ec);
}

bool queue::remove(std::uint64_t id) {
  return or_throw(
      core_->calls.wait_for(detail::change_queue(wire::order_entry{name_, id, machine::entry_order::remove})));
}
bool queue::remove(std::uint64_t id, std::error_code& ec) {
  return or_code(
      core_->calls.wait_for(detail::change_queue(wire::order_entry{name_, id, machine::entry_order::remove})), ec);
}
bool queue::drop() { return or_throw(core_->calls.wait_for(detail::change_queue(wire::drop_queue{name_}))); }
bool queue::drop(std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::change_queue(wire::drop_queue{name_})), ec);
}

// ---- without a thread that waits ------------------------------------------------------------------------------------

async_call<std::uint64_t> queue::async_add(const queue_item& item) { return async_add(item, add_options()); }
async_call<std::uint64_t> queue::async_add(const queue_item& item, const add_options& options) {
  return not_waiting(core_, detail::add_item(name_, item, options));
}
async_call<std::vector<std::uint64_t>> queue::async_add(std::span<const queue_item> items) {
  return async_add(items, add_options());
}
async_call<std::vector<std::uint64_t>> queue::async_add(std::span<const queue_item> items, const add_options& options) {
  return not_waiting(core_, detail::add_items(*core_, name_, items, options));
}
async_call<added_entry> queue::async_add_if_absent(const queue_item& item, const add_options& options) {
  return not_waiting(core_, detail::add_new_item(name_, item, options));
}
async_call<std::uint64_t> queue::async_failure_streak() const {
  return not_waiting(core_, detail::read_failure_streak(name_));
}
async_call<queue_details> queue::async_details() const { return not_waiting(core_, detail::read_queue_details(name_)); }
async_call<std::vector<queue_entry>> queue::async_dead_letters(std::uint64_t after, std::size_t max) const {
  return not_waiting(core_, detail::entries_aside(name_, after, max));
}
async_call<bool> queue::async_remove(std::uint64_t id) {
  return not_waiting(core_, detail::change_queue(wire::order_entry{name_, id, machine::entry_order::remove}));
}
async_call<bool> queue::async_drop() { return not_waiting(core_, detail::change_queue(wire::drop_queue{name_})); }
async_call<void> queue::async_declare(const queue_options& options) {
  return not_waiting(core_, detail::ordering(wire::set_queue{name_, detail::to_machine(options)}));
}

}  // namespace coterie
