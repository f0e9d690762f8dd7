#include "kernel/members/clones.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr duration twin_memory = 15s;           // longer than a twin takes to reconnect
constexpr std::string_view twin_key = "clone";  // in gossip; the value is the twin's address

wire::condition twin_warning(std::string_view name, std::string_view twin) {
  return wire::make_condition(
      "cloned_node",
      fmt::format("the node at {} has the same id as {}, so one data directory is a copy of the other", twin, name),
      "stop the clone, and start it with an empty data directory");
}
}  // namespace

bool clones::is_twin(const swim::hello& h) const {
  return h.id == ctx_.self && h.start != ctx_.start && ctx_.cluster && h.cluster_known == ctx_.cluster;
}

const address* clones::registered() const {
  const auto* m = replica_ ? replica_->machine().member(ctx_.self) : nullptr;
  return m != nullptr ? &m->at : nullptr;
}

bool clones::has_other_members() const {
  return replica_ && std::ranges::any_of(replica_->machine().members(),
                                         [this](const auto& m) { return m.first != ctx_.self && !m.second.removed; });
}

void clones::on_twin(stream_id id, const swim::hello& h) {
  twins_[id] = h.advertise;
  const auto* at = registered();
  if (at != nullptr && *at == ctx_.opt->advertise)
    links_.send_on(id, wire::join_answer{wire::join_verdict::elsewhere, "this node runs at its registered address"});
  else if (at != nullptr && *at == h.advertise)
    return quarantine(h.advertise);
  else
    suspend_leading();
  // With several twins, the warning keeps naming one until that one is gone.
  auto found = twin_warning(ctx_.opt->name, h.advertise.str());
  if (warning_ && *warning_ != found) return;
  warn_until_ = ctx_.now.steady + twin_memory;
  if (warning_) return;
  std::ignore = members_.set_user(std::string(twin_key), to_bytes(h.advertise.str()), ctx_.now);
  warning_ = std::move(found);
}

bool clones::on_claim(stream_id id) {
  const auto twin = twins_.find(id);
  if (twin == twins_.end()) return false;
  if (quarantined()) return true;
  // If both run at their registered addresses, their logs have diverged. Other members accept only one of them.
  // Without other members, neither may lead.
  if (const auto* at = registered(); at != nullptr && *at != ctx_.opt->advertise)
    quarantine(twin->second);
  else if (!has_other_members())
    suspend_leading();
  return true;
}

void clones::quarantine(const address& original) {
  original_ = original;
  suspend_leading();
  for (const auto id : links_.connected()) links_.close_to(id);
  warning_ =
      wire::make_condition("cloned_node",
                           fmt::format("node {} is alive at {}, and this node runs on a copy of its data directory, "
                                       "so this clone stays out of the cluster",
                                       ctx_.self.short_str(), original.str()),
                           "stop it, and start it with an empty data directory");
}

void clones::suspend_leading() {
  suspended_until_ = ctx_.now.steady + twin_memory;
  if (replica_) replica_->core().stand_back(ctx_.now.steady + twin_memory, ctx_.now.steady);
}

void clones::chore() {
  std::erase_if(twins_, [this](const auto& t) { return !links_.heard(t.first); });
  if (original_) {
    suspend_leading();
    return links_.dial(*original_, 1s);
  }
  if (warning_ && ctx_.now.steady >= warn_until_) {
    warning_.reset();
    std::ignore = members_.set_user(std::string(twin_key), bytes(), ctx_.now);
  }
  // A member with a new address has either moved or been cloned. In the second case its original answers there.
  if (const auto* at = registered(); at != nullptr && *at != ctx_.opt->advertise && has_other_members())
    links_.dial(*at, 1s);
}

void clones::add_conditions(wire::conditions& all) const {
  if (warning_) {
    all.push_back(*warning_);
    if (!quarantined() && ctx_.now.steady < suspended_until_)
      all.back().remedy += "; until then this node does not lead";
  }
  if (quarantined() || !replica_) return;
  for (const auto& [id, m] : replica_->machine().members())
    if (const auto twin = members_.text_of(id, twin_key); !twin.empty() && id != ctx_.self && members_.lives(id))
      all.push_back(twin_warning(m.name, twin));
}

}  // namespace coterie::engine
