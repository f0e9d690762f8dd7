// Who uses the grants that this node has, for other nodes and for lists: a client that keeps one is asked itself.
// Decides nothing.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "services/locks/lock_callers.hpp"
#include "services/locks/lock_grants.hpp"
#include "services/locks/lock_lines.hpp"

namespace coterie::engine {

class lock_uses {
 public:
  struct reply {
    node_id to;
    wire::lock_reply what;
  };

  lock_uses(context& c, lock_lines& l, lock_callers& m, lock_grants& g) : ctx_(c), lines_(l), callers_(m), grants_(g) {}

  void on_question(node_id from, const wire::lock_question&);
  /// A client that keeps a grant says who uses it.
  void on_told(const wire::lock_use&);
  /// Answers to questions that are complete.
  std::vector<reply> take_replies() { return std::exchange(replies_, {}); }
  void tick();
  instant next_wake() const { return questions_.empty() ? never : questions_.front().until; }

 private:
  struct question {
    node_id from;
    wire::lock_reply so_far;
    struct ask {
      std::string name;
      std::uint64_t number;  // from lock_callers::ask: an earlier answer is not one to this question
    };
    std::map<call_id, ask> missing;  // clients that keep a grant
    instant until;
    bool last = false;  // as of wire::lock_question
  };
  void look(question&, lock_lines::iterator);
  void answer(std::size_t);

  context& ctx_;
  lock_lines& lines_;
  lock_callers& callers_;
  lock_grants& grants_;
  std::vector<question> questions_;  // the oldest first
  std::vector<reply> replies_;
};

}  // namespace coterie::engine
