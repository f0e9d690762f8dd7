// Lists client sessions with what they hold, and notifies the callers that watch them.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "services/clients/protocol.hpp"

namespace coterie::engine {

wire::client_list page_of_clients(const wire::list_clients&, const machine::machine&, const names&);
/// Describes a cursor at this position. One that has no position yet starts at the oldest retained entry.
wire::cursor_position cursor_at(std::optional<std::uint64_t>, std::string_view journal, const machine::machine&);

class client_lists {
 public:
  client_lists(context& c, const names& n) : ctx_(c), names_(n) {}

  void list(call_id, const wire::list_clients&, const machine::machine&);
  void get_state(call_id, const machine::instance_id&, const machine::machine&);
  void watch(call_id, const wire::watch_clients&);
  void on_changed(const machine::client_changed&);
  void on_installed() { all_changed_ = true; }
  bool cancel(call_id id) { return watchers_.erase(id) != 0; }
  /// Notifies the watchers, once for all changes since the last call.
  void chore();

 private:
  context& ctx_;
  const names& names_;
  std::map<call_id, std::string> watchers_;  // with their applications
  std::set<std::string> changed_;
  bool all_changed_ = false;
};

}  // namespace coterie::engine
