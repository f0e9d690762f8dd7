// What a leader knows of time and nodes when it looks for jobs that are due (docs/services/jobs.md, "Missed times"):
// whose sessions renew, since when it has kept up, and whether runners may still come. Knows no jobs.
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
  /// A node begins, and its host registers its runners by and by; or one has ended, and may be about to begin again.
  void on_opened() { opened_ = ctx_.now.steady; }
  /// Starts the grace period of a runner that a node no longer offers, since its application may be restarting.
  /// This need not be replicated: a new leader waits a whole grace period for every runner.
  void on_withdrawn(const std::string& runner);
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
  std::map<std::string, instant, std::less<>> withdrawn_;  // see outlook
  instant led_ = instant::min(), opened_ = instant::min();
  wall_time looked_ = wall_time::min(), settled_ = wall_time::min();
};

}  // namespace coterie::engine
