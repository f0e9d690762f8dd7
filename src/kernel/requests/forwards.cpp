#include "kernel/requests/forwards.hpp"

#include <map>
#include <utility>

#include "kernel/log/work.hpp"
#include "wire/codec.hpp"
#include "wire/readable.hpp"

namespace coterie::engine {

void forwards::on_forward(node_id from, const wire::forward& f) {
  // The sender takes this node for its parent, or for the leader.
  const auto above = relay_.parent() ? relay_.parent() : replica_->leader();
  if (above && above != ctx_.self && above != from) return up_.pass(f.commands);
  std::vector<machine::command> commands;
  wire::forward_refused refused, deferred;
  deferred.code = errc::timeout;  // the sender tries again shortly
  for (const auto& bytes : f.commands) {
    auto c = wire::decode_command(bytes.view());
    if (!c) {
      ctx_.stats.add("forward.undecodable");
      c = wire::stand_in_for(bytes.view());
      if (!c || !c->session) continue;
    }
    const auto traits = traits_of(c->body);
    if (traits.from == machine::sender::leader_only) {
      ctx_.stats.add("forward.expire_refused");
    } else if (const auto* removal = get_if<machine::remove_member>(&c->body); removal && removal->by_itself) {
      on_leave_(removal->id);
    } else if (ctx_.low_disk && traits.grows_data()) {
      refused.code = errc::limit;
      refused.requests.emplace_back(c->session, c->seq);
    } else if (replica_->is_overloaded() && traits.cost.is_data() &&
               traits.cost.work + bytes.view().size() / bytes_per_work > small_work) {
      ctx_.stats.add("forward.refused");
      deferred.requests.emplace_back(c->session, c->seq);
    } else {
      commands.push_back(std::move(*c));
    }
  }
  if (!refused.requests.empty()) links_.send(from, std::exchange(refused, {}));
  if (!deferred.requests.empty()) links_.send(from, std::move(deferred));
  if (commands.empty()) return;
  for (const auto& c : commands) refused.requests.emplace_back(c.session, c.seq);
  if (replica_->leading()) {
    auto ok = replica_->propose(commands);
    if (ok) return;
    refused.code = ok.error().code == errc::limit ? errc::timeout : ok.error().code;
  } else {
    refused.code = errc::unavailable;
  }
  ctx_.stats.add("forward.refused");
  links_.send(from, std::move(refused));
}

// Each to the node that asked, if there is a stream to it; else it asks again, the leader itself.
void forwards::on_refused(const wire::forward_refused& m) {
  outbox_.on_refused(m);
  std::map<node_id, wire::forward_refused> others;
  for (const auto& r : m.requests) {
    const auto* s = replica_->machine().session(r.first);
    if (s != nullptr && s->node != ctx_.self && links_.up(s->node)) others[s->node].requests.push_back(r);
  }
  for (auto& [to, refused] : others) {
    refused.code = m.code;
    links_.send(to, std::move(refused));
  }
}

}  // namespace coterie::engine
