// Who is entered in the registry of the log: this node asks for its place where it has none, learns that it was
// removed, and judges, as the leader, who may come in (docs/internals/membership.md).
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kernel/context.hpp"
#include "kernel/leader/leadership.hpp"
#include "kernel/links.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class joining {
 public:
  joining(context& c, links& l, disk_queue& d, const swim::membership& m, std::optional<replica>& r, leadership& s,
          const health_monitor& h)
      : ctx_(c), links_(l), disk_(d), members_(m), replica_(r), leadership_(s), monitor_(h) {}

  bool is_member() const;
  /// By the registry, or by a leader's word: whoever is removed may never be sent the entry that says so.
  bool is_removed() const;
  /// No configuration that is in force counts on this node's vote or memory any more.
  bool is_out() const;
  /// Returns why the leader has not admitted this node yet, or an empty string.
  std::string obstacle() const { return is_member() ? std::string() : told_to_wait_; }
  /// Asks to be entered, if that is missing.
  void chore();
  void on_request(node_id from, const wire::join_request&);
  void on_answer(const wire::join_answer&);

 private:
  bool is_out(node_id) const;
  wire::join_answer judge(const wire::join_request&);
  /// Answers a newcomer whose name another member has; nullopt = the newcomer may have the name.
  std::optional<wire::join_answer> wait_for_name(const wire::join_request&, const machine::member_record&);
  /// This identity is over, by the cluster's word.
  void end(end_of_identity);

  context& ctx_;
  links& links_;
  disk_queue& disk_;
  const swim::membership& members_;
  std::optional<replica>& replica_;
  leadership& leadership_;
  const health_monitor& monitor_;
  bool told_out_ = false;  // a leader said that no configuration has this node any more
  std::string told_to_wait_;
  instant next_ = instant::min();
  std::map<node_id, instant> rivals_;  // newcomers with the name of a living member, and when they came
};

}  // namespace coterie::engine
