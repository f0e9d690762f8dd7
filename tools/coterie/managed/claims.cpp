#include "managed/claims.hpp"

namespace coterie::command {

namespace {
struct flock byte_range(short type, claims::fact f, std::uint64_t from, std::uint64_t to) {
  struct flock range {};
  range.l_type = type;
  range.l_start = static_cast<off_t>(static_cast<std::uint64_t>(f) * (claims::max_value + 1) + from);
  range.l_len = static_cast<off_t>(to - from + 1);
  return range;
}
}  // namespace

// The new value comes first, so that readers always find one.
void claims::publish(fact f, std::uint64_t value) const {
  auto range = byte_range(F_RDLCK, f, value, value);
  if (::fcntl(file_.fd(), F_SETLK, &range) != 0) lock_file::throw_lock_error();
  if (range = byte_range(F_UNLCK, f, 0, value - 1); value > 0) ::fcntl(file_.fd(), F_SETLK, &range);
  if (range = byte_range(F_UNLCK, f, value + 1, max_value); value < max_value) ::fcntl(file_.fd(), F_SETLK, &range);
}

void claims::withdraw(fact f) const {
  auto range = byte_range(F_UNLCK, f, 0, max_value);
  ::fcntl(file_.fd(), F_SETLK, &range);
}

std::optional<claims::found> claims::find(fact f, std::uint64_t from, std::uint64_t to) const {
  auto range = byte_range(F_WRLCK, f, from, to);
  if (::fcntl(file_.fd(), F_GETLK, &range) != 0) lock_file::throw_lock_error();
  if (range.l_type == F_UNLCK) return std::nullopt;
  return found{static_cast<std::uint64_t>(range.l_start) & max_value, range.l_pid};
}

std::uint64_t claims::next_order() const {
  std::uint64_t next = 1;
  for (const auto f : {fact::node_order, fact::process_order})
    while (const auto taken = find(f, next)) next = taken->value + 1;
  return next;
}

std::optional<claims::running_node> claims::node() const {
  const auto heartbeat = find(fact::node_heartbeat), fingerprint = find(fact::node_fingerprint),
             order = find(fact::node_order);
  if (!heartbeat || !fingerprint || !order) return std::nullopt;
  return running_node{{fingerprint->value, order->value}, *heartbeat};
}

}  // namespace coterie::command
