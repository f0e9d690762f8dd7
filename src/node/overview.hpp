// What the services of the whole cluster do, at a glance: a bounded part of each list, what matters most first, and how
// long it is. Cursors and caches are each node's own affair: while somebody looks, the others are asked for theirs.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "node/journal_lags.hpp"
#include "node/protocol.hpp"
#include "services/messages/bus.hpp"
#include "swim/membership.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class overview {
 public:
  struct parts {
    coterie::engine::links& links;
    const swim::membership& members;
    const coterie::engine::names& names;
    journal_lags& lags;
    const coterie::engine::bus& bus;
    const event_feed& events;
  };
  overview(context& c, const parts& p) : ctx_(c), all_(p) {}

  void get(call_id, const std::optional<replica>&);
  void get_cursors(call_id, const std::string& journal, const replica&);
  void on_question(node_id from);
  void on_report(node_id from, wire::services_report);
  void on_happening(const machine::happening&);

 private:
  struct heard {
    instant at;
    wire::services_report said;
  };
  void ask_others();
  wire::services_report own();
  void add_report_ages(wire::services_info&) const;
  void add_jobs(wire::services_info&, const machine::machine&) const;
  void add_locks(wire::services_info&, const machine::machine&);
  /// Measures the cursors that the nodes have reported.
  std::vector<journal_lag> reported_lags(const replica&) const;
  void add_journals(wire::services_info&, const replica&) const;
  void add_caches(wire::services_info&) const;

  context& ctx_;
  parts all_;
  std::map<node_id, heard> reports_;  // this node's own, too
  instant asked_ = instant::min();
  node_id last_asked_;
  std::deque<machine::job_run_record> runs_;  // finished ones, the newest last
  std::set<std::string> contended_;           // locks for which somebody waited, and may wait yet
};

}  // namespace coterie::engine
