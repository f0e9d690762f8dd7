// The public calls that control a queue, and that look up, wait for and change its entries in any state.
#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "api/core/under_way.hpp"
#include "api/queue_types.hpp"

namespace coterie::detail {

namespace {

// The two enumerations list the states in the same order.
static_assert(static_cast<std::size_t>(entry_state::expired) + 1 == machine::entry_state_names.size());

result<wire::entry_filter> wire_filter(const entry_filter& f) {
  for (const auto* text : {&f.group, &f.type, &f.search})
    if (*text && (*text)->empty())
      return fail(errc::bad_argument,
                  "the filter has an empty group, type or search text: leave it unset to match any");
  machine::entry_states states = f.states.empty() ? machine::all_entry_states : 0;
  for (const auto state : f.states) states |= bit_of(static_cast<machine::entry_state>(state));
  return wire::entry_filter{{}, states, f.failed, f.group.value_or(""), f.type.value_or(""), f.search.value_or("")};
}

entry_status entry_status_of(const std::string& name, wire::entry_status s) {
  const auto if_set = [](wall_time t) { return t == wall_time() ? std::nullopt : std::optional(t); };
  return {delivery_of(name, std::move(s.entry)),
          static_cast<entry_state>(s.state),
          s.stopping,
          s.losses,
          if_set(s.due),
          if_set(s.started),
          if_set(s.finished),
          std::move(s.worker),
          std::move(s.progress),
          std::move(s.result)};
}

errand<void> pause_queue(const std::string& name, bool paused) { return ordering(wire::control_queue{{name, paused}}); }

errand<void> update_controls(const std::string& name, const queue_controls_update& u) {
  return ordering(
      wire::control_queue{{name, {}, u.max_concurrency, u.rate_limit, u.rate_period, u.handler_timeout, u.result_ttl}});
}

errand<void> set_failure_target(const std::string& name, std::string_view target) {
  return ordering(wire::control_queue{{.queue = name, .on_failure = std::string(target)}});
}

errand<std::string> read_failure_target(const std::string& name) {
  return asking<std::string>(wire::list_queues{name}, [](const wire::queue_list& list) {
    return list.queues.empty() ? std::string() : list.queues.front().controls.on_failure;
  });
}

errand<std::vector<entry_status>> find_entries(const std::string& name, const entry_filter& filter, std::uint64_t after,
                                               std::size_t max) {
  using entries = std::vector<entry_status>;
  if (max == 0) return errand<entries>(entries());
  const auto selection = wire_filter(filter);
  if (!selection) return tl::unexpected(selection.error());
  wire::list_entries request{name, *selection, entry_page_size(max), filter.newest_first};
  if (after != 0) (filter.newest_first ? request.filter.range.before : request.filter.range.after) = after;
  return reading<entries>(request,
                          [request, max, all = entries()](result<wire::entry_page> page) mutable -> next_step<entries> {
                            if (!page) return tl::unexpected(std::move(page.error()));
                            for (auto& e : page->entries) all.push_back(entry_status_of(request.queue, std::move(e)));
                            if (page->rest.empty() || all.size() >= max) return result<entries>(std::move(all));
                            request.filter.range = page->rest;
                            request.max = entry_page_size(max - all.size());
                            return wire::request(request);
                          });
}

errand<std::optional<entry_status>> find_entry(const std::string& name, std::uint64_t id) {
  return asking<std::optional<entry_status>>(entry_lookup(name, id), [name](wire::entry_page page) {
    return page.entries.empty() ? std::nullopt : std::optional(entry_status_of(name, std::move(page.entries.front())));
  });
}

/// Alternates between waiting and looking up the entry, because a dead letter may be retried between the two.
errand<entry_status> await_entry(const std::string& name, std::uint64_t id, ms timeout) {
  const auto deadline = std::chrono::steady_clock::now() + bounded(timeout);
  const auto read = [name, id, timeout, deadline](result<wire::response> r) -> next_step<entry_status> {
    if (r && holds_alternative<wire::done>(*r)) return wire::request(entry_lookup(name, id));
    auto page = answer_as<wire::entry_page>(std::move(r));
    if (!page) return tl::unexpected(std::move(page.error()));
    if (page->entries.empty())
      return fail(errc::not_found,
                  fmt::format("the queue '{}' has no entry {}: it may have been removed, or its result TTL has passed",
                              name, id));
    auto& found = page->entries.front();
    if (auto discarded = wire::discarded_result(name, found)) return tl::unexpected(std::move(*discarded));
    if (is_final(found.state)) return result<entry_status>(entry_status_of(name, std::move(found)));
    const auto left = std::chrono::ceil<ms>(deadline - std::chrono::steady_clock::now());
    if (left > ms(0)) return wire::request(wire::wait_entry{name, id, left});
    return fail(errc::timeout,
                fmt::format("entry {} of the queue '{}' did not finish within {} ms: wait again or cancel it", id, name,
                            timeout.count()));
  };
  return {wire::wait_entry{name, id, bounded(timeout)}, read};
}

errand<bool> act_on_entry(const std::string& name, machine::entry_action action, std::uint64_t id) {
  return asking<bool>(wire::change_entries{name, action, {wire::entry_range::of(id)}},
                      [](const wire::entries_changed& changed) { return !changed.ids.empty(); });
}

errand<std::uint64_t> act_on_entries(const std::string& name, machine::entry_action action, const entry_filter& filter,
                                     bool release_keys = false) {
  const auto selection = wire_filter(filter);
  if (!selection) return tl::unexpected(selection.error());
  wire::change_entries request{name, action, *selection, release_keys};
  return reading<std::uint64_t>(
      request,
      [request, count = std::uint64_t{0}](result<wire::entries_changed> page) mutable -> next_step<std::uint64_t> {
        if (!page) {
          if (count != 0)
            page.error().message += fmt::format("; earlier commits of this call changed {} entries", count);
          return tl::unexpected(std::move(page.error()));
        }
        count += page->ids.size();
        if (page->rest.empty()) return result<std::uint64_t>(count);
        request.filter.range = page->rest;
        return wire::request(request);
      });
}

errand<std::uint64_t> retry_entries(const std::string& name, entry_filter filter) {
  if (filter.states.empty()) filter.states.push_back(entry_state::dead);
  return act_on_entries(name, machine::entry_action::retry, filter);
}

errand<bool> release_entry_key(const std::string& name, std::string_view key) {
  return asking<bool>(wire::release_queue_key{name, std::string(key)},
                      [](const wire::queue_changed& c) { return c.is; });
}

}  // namespace

}  // namespace coterie::detail

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

void queue::pause() { or_throw(core_->calls.wait_for(detail::pause_queue(name_, true))); }
void queue::pause(std::error_code& ec) { or_code(core_->calls.wait_for(detail::pause_queue(name_, true)), ec); }
async_call<void> queue::async_pause() { return not_waiting(core_, detail::pause_queue(name_, true)); }

void queue::resume() { or_throw(core_->calls.wait_for(detail::pause_queue(name_, false))); }
void queue::resume(std::error_code& ec) { or_code(core_->calls.wait_for(detail::pause_queue(name_, false)), ec); }
async_call<void> queue::async_resume() { return not_waiting(core_, detail::pause_queue(name_, false)); }

void queue::set_controls(const queue_controls_update& update) {
  or_throw(core_->calls.wait_for(detail::update_controls(name_, update)));
}
void queue::set_controls(const queue_controls_update& update, std::error_code& ec) {
  or_code(core_->calls.wait_for(detail::update_controls(name_, update)), ec);
}
async_call<void> queue::async_set_controls(const queue_controls_update& update) {
  return not_waiting(core_, detail::update_controls(name_, update));
}

void queue::set_on_failure(std::string_view target) {
  or_throw(core_->calls.wait_for(detail::set_failure_target(name_, target)));
}
void queue::set_on_failure(std::string_view target, std::error_code& ec) {
  or_code(core_->calls.wait_for(detail::set_failure_target(name_, target)), ec);
}
async_call<void> queue::async_set_on_failure(std::string_view target) {
  return not_waiting(core_, detail::set_failure_target(name_, target));
}

std::string queue::on_failure() const { return or_throw(core_->calls.wait_for(detail::read_failure_target(name_))); }
std::string queue::on_failure(std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::read_failure_target(name_)), ec);
}
async_call<std::string> queue::async_on_failure() const {
  return not_waiting(core_, detail::read_failure_target(name_));
}

std::vector<entry_status> queue::entries(const entry_filter& filter, std::uint64_t after, std::size_t max) const {
  return or_throw(core_->calls.wait_for(detail::find_entries(name_, filter, after, max)));
}
std::vector<entry_status> queue::entries(const entry_filter& filter, std::uint64_t after, std::size_t max,
                                         std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::find_entries(name_, filter, after, max)), ec);
}
async_call<std::vector<entry_status>> queue::async_entries(const entry_filter& filter, std::uint64_t after,
                                                           std::size_t max) const {
  return not_waiting(core_, detail::find_entries(name_, filter, after, max));
}

std::optional<entry_status> queue::entry(std::uint64_t id) const {
  return or_throw(core_->calls.wait_for(detail::find_entry(name_, id)));
}
std::optional<entry_status> queue::entry(std::uint64_t id, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::find_entry(name_, id)), ec);
}
async_call<std::optional<entry_status>> queue::async_entry(std::uint64_t id) const {
  return not_waiting(core_, detail::find_entry(name_, id));
}

entry_status queue::wait(std::uint64_t id, ms timeout) const {
  return or_throw(core_->calls.wait_for(detail::await_entry(name_, id, timeout)));
}
entry_status queue::wait(std::uint64_t id, ms timeout, std::error_code& ec) const {
  return or_code(core_->calls.wait_for(detail::await_entry(name_, id, timeout)), ec);
}
async_call<entry_status> queue::async_wait(std::uint64_t id, ms timeout) const {
  // The timeout begins when the call is started, not when it is prepared.
  const auto begin = [core = core_, name = name_, id, timeout](std::optional<ms>, detail::finish<entry_status> f) {
    return detail::begin_errand(core, detail::await_entry(name, id, timeout), {}, std::move(f));
  };
  return detail::beginning_with<entry_status>(*core_, detail::effect::none, begin);
}

bool queue::retry_now(std::uint64_t id) {
  return or_throw(core_->calls.wait_for(detail::act_on_entry(name_, machine::entry_action::retry, id)));
}
bool queue::retry_now(std::uint64_t id, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::act_on_entry(name_, machine::entry_action::retry, id)), ec);
}
async_call<bool> queue::async_retry_now(std::uint64_t id) {
  return not_waiting(core_, detail::act_on_entry(name_, machine::entry_action::retry, id));
}

bool queue::cancel(std::uint64_t id) {
  return or_throw(core_->calls.wait_for(detail::act_on_entry(name_, machine::entry_action::cancel, id)));
}
bool queue::cancel(std::uint64_t id, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::act_on_entry(name_, machine::entry_action::cancel, id)), ec);
}
async_call<bool> queue::async_cancel(std::uint64_t id) {
  return not_waiting(core_, detail::act_on_entry(name_, machine::entry_action::cancel, id));
}

std::uint64_t queue::retry_all(const entry_filter& filter) {
  return or_throw(core_->calls.wait_for(detail::retry_entries(name_, filter)));
}
std::uint64_t queue::retry_all(const entry_filter& filter, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::retry_entries(name_, filter)), ec);
}
async_call<std::uint64_t> queue::async_retry_all(const entry_filter& filter) {
  return not_waiting(core_, detail::retry_entries(name_, filter));
}

std::uint64_t queue::cancel_all(const entry_filter& filter) {
  return or_throw(core_->calls.wait_for(detail::act_on_entries(name_, machine::entry_action::cancel, filter)));
}
std::uint64_t queue::cancel_all(const entry_filter& filter, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::act_on_entries(name_, machine::entry_action::cancel, filter)), ec);
}
async_call<std::uint64_t> queue::async_cancel_all(const entry_filter& filter) {
  return not_waiting(core_, detail::act_on_entries(name_, machine::entry_action::cancel, filter));
}

std::uint64_t queue::purge(const entry_filter& filter, bool release_keys) {
  return or_throw(
      core_->calls.wait_for(detail::act_on_entries(name_, machine::entry_action::purge, filter, release_keys)));
}
std::uint64_t queue::purge(const entry_filter& filter, bool release_keys, std::error_code& ec) {
  return or_code(
      core_->calls.wait_for(detail::act_on_entries(name_, machine::entry_action::purge, filter, release_keys)), ec);
}
async_call<std::uint64_t> queue::async_purge(const entry_filter& filter, bool release_keys) {
  return not_waiting(core_, detail::act_on_entries(name_, machine::entry_action::purge, filter, release_keys));
}

bool queue::release_key(std::string_view key) {
  return or_throw(core_->calls.wait_for(detail::release_entry_key(name_, key)));
}
bool queue::release_key(std::string_view key, std::error_code& ec) {
  return or_code(core_->calls.wait_for(detail::release_entry_key(name_, key)), ec);
}
async_call<bool> queue::async_release_key(std::string_view key) {
  return not_waiting(core_, detail::release_entry_key(name_, key));
}

}  // namespace coterie
