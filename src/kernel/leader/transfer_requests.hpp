// An operator's requests about who leads. Any node accepts one, and repeats it to the leader until it is fulfilled.
#pragma once

#include <map>
#include <string>

#include "kernel/leader/executor.hpp"

namespace coterie::engine {

class transfer_requests {
 public:
  transfer_requests(kernel& k, executor& e) : k_(k), executor_(e) {}

  /// Makes that member the leader. In a pair, the vote moves too.
  void begin(call_id, const std::string& node, instant deadline);
  void retry();
  void cancel(call_id id) { requests_.erase(id); }
  bool waits() const { return !requests_.empty(); }
  void begin_stop();

  /// Refuses a preferred zone that has no member, because it is probably a typo.
  result<void> check_zone(const std::string&) const;

 private:
  struct request {
    node_id to;
    instant deadline, repeat_at;
  };

  /// Returns why that member cannot be made the leader, or an empty string.
  std::string obstacle(node_id to) const;
  /// Returns true once the request has been answered.
  bool pursue(call_id, request&);

  kernel& k_;
  executor& executor_;
  std::map<call_id, request> requests_;
};

}  // namespace coterie::engine
