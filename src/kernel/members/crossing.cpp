#include "kernel/members/crossing.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr duration asks_for = 10s;
}

// A cluster of several could be given up by all of its nodes, one after the other, if a forgotten `rejoin = true` were
// enough.
crossing::crossing(context& c, disk_queue& d, const recovered_state& r)
    : ctx_(c), disk_(d), own_(r.acceptor.id), until_(c.now.steady + asks_for) {
  const auto& o = *c.opt;
  if (!o.rejoin || !own_ || r.damaged) return;
  const bool named = !o.gives_up.empty() && own_.str().starts_with(o.gives_up);
  const bool others = std::ranges::any_of(o.seeds, [&](const address& s) { return s != o.advertise; });
  asks_ = others && (named || (o.gives_up.empty() && always_alone(r)));
  if (others && !asks_ && o.gives_up.empty())
    refused_ = fmt::format("--rejoin needs the cluster id to abandon a cluster that has other members: use --rejoin={}",
                           own_.str());
}

void crossing::on_other(const swim::hello& h) {
  // Two that look for each other's cluster would both end in none.
  if (!asks_ || h.asks || h.placeless) return;
  asks_ = false;
  ctx_.log(log_level::warn,
           fmt::format("--rejoin: this node is abandoning cluster {} to join {}, the cluster of {} at {}",
                       own_.short_str(), h.cluster_known.short_str(), h.name, h.advertise.str()));
  ctx_.failed = true;
  disk_.write({mark_ended(end_of_identity::given_up)}, true, end_saved{end_of_identity::given_up});
}

void crossing::chore() {
  if (const auto why = std::exchange(refused_, {}); !why.empty()) ctx_.log(log_level::warn, why);
  if (!asks_ || ctx_.now.steady < until_) return;
  asks_ = false;
  ctx_.log(log_level::warn,
           fmt::format("--rejoin changes nothing: no seed belongs to a cluster other than {}, so this node stays in it",
                       own_.short_str()));
}

}  // namespace coterie::engine
