// Commands of other nodes, on their way to the log: appended by the leader, passed on by others, and told back when
// they were refused.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/outbox.hpp"
#include "kernel/tree/relay.hpp"
#include "kernel/tree/relay_up.hpp"

namespace coterie::engine {

class forwards {
 public:
  /// A member's request to leave is passed to `on_leave` instead of being appended.
  forwards(context& c, links& l, std::optional<replica>& r, const relay& p, relay_up& u, outbox& o,
           std::function<void(node_id)> on_leave)
      : ctx_(c), links_(l), replica_(r), relay_(p), up_(u), outbox_(o), on_leave_(std::move(on_leave)) {}

  void on_forward(node_id from, const wire::forward&);
  void on_refused(const wire::forward_refused&);

 private:
  context& ctx_;
  links& links_;
  std::optional<replica>& replica_;
  const relay& relay_;
  relay_up& up_;
  outbox& outbox_;
  std::function<void(node_id)> on_leave_;
};

}  // namespace coterie::engine
