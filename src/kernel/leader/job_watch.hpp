// What a leader knows of time and nodes when it looks for jobs that are due (docs/services/jobs.md, "Missed times"):
// whose sessions renew, and since when it has kept up. Knows no jobs.
#pragma once

#include <map>
#include <string>

#include "kernel/context.hpp"
#include "machine/duties.hpp"

namespace coterie::engine {

class job_watch {
 public:
  explicit job_watch(context& c) : ctx_(c) {}

  /// This node begins to lead, in whatever term: it has heard of nobody yet.
  void on_lead();
  void on_renewed(const machine::session_record&);
  /// Silent until it renews again, or for good.
  void on_silent(session_epoch e) { heard_.erase(e); }

  /// To be asked at least once a second: what falls due while nobody looks is missed. `now`: what jobs go by. Valid
  /// until the next change.
  machine::outlook look(wall_time now);
  /// What is proposed by that look.
  void proposed(const machine::outlook&, const machine::due_work&);
  /// Tags of a node, as gossip has them.
  void on_tags(node_id who, const std::map<std::string, std::string>& tags) { tags_[who] = tags; }
  void on_gone(node_id who) { tags_.erase(who); }

 private:
  context& ctx_;
  std::map<session_epoch, instant> heard_;  // until when
  std::map<node_id, std::map<std::string, std::string>> tags_;
  machine::waiting_lines waiting_;
  wall_time looked_ = wall_time::min(), settled_ = wall_time::min();
};

}  // namespace coterie::engine
