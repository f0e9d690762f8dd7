// Answers other components' and nodes' questions about who uses this node's grants (lock_inquiries asks them). A client
// that caches a grant is asked in turn. If it does not report in time, its grant counts as in use.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "services/locks/exclusive_locks.hpp"

namespace coterie::engine {

class lock_uses {
 public:
  struct reply {
    node_id to;
    wire::lock_reply what;
  };

  lock_uses(context& c, exclusive_locks& locks) : ctx_(c), locks_(locks) {}

  /// A question with `last` also retires the grants, so that the reply names their last holders.
  void on_question(node_id from, const wire::lock_question&);
  /// Handles the report of a client that caches a grant.
  void on_report(const wire::lock_use&);
  std::vector<reply> take_replies() { return std::exchange(replies_, {}); }
  void tick();
  instant next_wake() const { return questions_.empty() ? never : questions_.front().until; }

 private:
  struct awaited_report {
    std::string name;
    std::uint32_t number;  // A report with a lower number answers an earlier question.
  };
  struct question {
    node_id from;
    wire::lock_reply reply;
    std::map<call_id, awaited_report> missing;
    instant until;
    bool retires;
  };
  const lock_queue* find(const std::string& name, grant_id) const;
  wire::lock_use describe(const std::string& name, const lock_queue&, bool retires) const;
  void finish(std::size_t index);

  context& ctx_;
  exclusive_locks& locks_;
  std::vector<question> questions_;  // the oldest first
  std::vector<reply> replies_;
};

}  // namespace coterie::engine
