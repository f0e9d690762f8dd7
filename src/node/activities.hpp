// Who of the members takes work: by their sessions in the log, and by what they say of themselves in gossip, which
// comes through without a majority, and as soon as a node begins to be passive. Decides nothing.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "node/activity.hpp"
#include "node/incident_log.hpp"
#include "swim/membership.hpp"
#include "wire/states.hpp"

namespace coterie::engine {

class activities {
 public:
  struct parts {
    swim::membership& members;
    const std::optional<coterie::engine::replica>& replica;
    const coterie::engine::names& names;
    const activity& own;
    event_feed& events;
    incident_log& incidents;
  };
  activities(context& c, const parts& p) : ctx_(c), all_(p) {}

  wire::member_activity of(node_id) const;
  /// Members that are there and take no work, by name.
  std::vector<std::string> passive() const;

  /// Something was heard of it, in the log or by gossip.
  void look(node_id);
  static bool is_about_activity(const swim::user_datum&);
  void on_datum(const swim::user_datum&);
  void on_forgotten(node_id id) { passive_.erase(id); }
  /// A state came as a whole.
  void on_installed();
  /// Tells the others of this node; true when it had news.
  bool settle();

 private:
  context& ctx_;
  parts all_;
  std::set<node_id> passive_;  // by the last word of each, also of those that are away
  bool told_ = false;          // that this node takes no work
};

}  // namespace coterie::engine
