// Between the public types of queues and those inside.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "coterie/queue.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::detail {

/// The contents of an add_options object. Copies of that object share it, so a change replaces it.
struct add_options_state {
  std::uint32_t attempts = 0;
  std::optional<wall_time> not_before{};
  ms handler_timeout{0};
  std::string traceparent{};
  bool binary = false;
  bool skip_if_duplicate = false;

  static add_options_state of(const add_options& o) { return o.state_ ? *o.state_ : add_options_state(); }
  static add_options& set(add_options& o, auto member, auto value) {
    auto changed = of(o);
    changed.*member = std::move(value);
    o.state_ = std::make_shared<const add_options_state>(std::move(changed));
    return o;
  }
};

inline machine::queue_options to_machine(const queue_options& o) {
  const auto longest =
      o.longest_pause == queue_options().longest_pause ? std::max(o.longest_pause, o.pause) : o.longest_pause;
  return {o.attempts, o.pause, longest, o.key_window, o.warn_age, o.most_entries, o.most_bytes, o.warn_length};
}

inline queue_options options_of(const machine::queue_options& o) {
  return {o.attempts, o.pause, o.longest_pause, o.key_window, o.warn_age, o.most_entries, o.most_bytes, o.warn_length};
}

inline machine::queue_item to_machine(const queue_item& i, const add_options& options) {
  auto o = add_options_state::of(options);
  machine::queue_item item{
      i.type,  i.message, i.key, i.group, i.priority, i.delay, i.expires, o.handler_timeout, std::move(o.traceparent),
      o.binary};
  item.attempts = o.attempts;
  // The engine takes the time 0 for none.
  if (o.not_before) item.not_before = std::max(*o.not_before, wall_time(ms(1)));
  return item;
}

inline queue_entry entry_of(wire::queue_entry e) {
  auto& i = e.item;
  return {
      {std::move(i.type), std::move(i.message), std::move(i.key), std::move(i.group), i.priority, i.delay, i.expires},
      e.id,
      e.fence,
      e.attempt,
      e.created,
      std::move(e.error)};
}

inline queue_delivery delivery_of(const std::string& queue_name, wire::queue_entry e) {
  const auto handler_timeout = e.item.handler_timeout;
  const bool binary = e.item.binary;
  auto traceparent = std::move(e.item.traceparent);
  return {entry_of(std::move(e)), queue_name, handler_timeout, std::move(traceparent), binary};
}

/// Reads the queue's options, applies `change` on the node's loop, and stores the result unless nothing has changed.
async_call<void> change_queue_options(const queue&, std::function<void(queue_options&)> change);

inline wire::list_entries entry_lookup(const std::string& name, std::uint64_t id) {
  return {name, {wire::entry_range::of(id)}, 1};
}

inline std::uint32_t entry_page_size(std::size_t wanted) {
  return static_cast<std::uint32_t>(std::min<std::size_t>(wanted, 1'000));
}

}  // namespace coterie::detail
