// Whether a lock is used is known only where its grant is kept (docs/internals/consensus.md 2). This asks there: each
// node that holds a grant, this one too, and gathers what they say. Knows nothing of queues.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/distances.hpp"
#include "kernel/links.hpp"
#include "services/locks/protocol.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

using inquiry_id = strong<struct inquiry_tag>;

class lock_inquiries {
 public:
  lock_inquiries(context& c, links& l, const distances& d) : ctx_(c), links_(l), distances_(d) {}

  struct finished {
    inquiry_id id;
    std::map<std::string, wire::lock_use, std::less<>>
        uses;              ///< by name; what is not held where it was asked for is missing
    bool complete = true;  ///< everybody answered in time
    duration way{};        ///< the round trip to the farthest of them
  };
  /// The answer comes once by take(), after 300 ms and the round trips that it needs at the latest.
  /// `last`: as of wire::lock_question.
  inquiry_id begin(std::map<node_id, std::vector<wire::held_grant>>, bool last = false);
  /// Questions to this node's own callers since the last call: their replies come by on_reply() too.
  std::vector<wire::lock_question> take_own() { return std::exchange(own_, {}); }
  void on_reply(wire::lock_reply);
  void tick();
  instant next_wake() const;
  /// Also sends the questions whose streams have come meanwhile.
  std::vector<finished> take();

 private:
  struct inquiry {
    std::set<std::uint64_t> missing;  // questions without a reply
    instant until;
    finished answer;
  };
  void finish(std::map<inquiry_id, inquiry>::iterator);

  context& ctx_;
  links& links_;
  const distances& distances_;
  std::map<inquiry_id, inquiry> open_;
  std::set<std::pair<instant, inquiry_id>> ends_;               // of those
  std::map<node_id, std::vector<wire::lock_question>> unsent_;  // to living nodes without a stream
  std::map<std::uint64_t, inquiry_id> questions_;               // under way
  std::vector<wire::lock_question> own_;
  std::vector<finished> finished_;
  std::uint64_t last_ = 0;
};

}  // namespace coterie::engine
