#include "kernel/members/replacement.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "base/big_endian.hpp"
#include "base/id_prefix.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view verdict_key = "replaced";
constexpr std::size_t max_dismissed = 16;
constexpr std::size_t verdict_words = 6, word_bytes = 8;

std::uint64_t word_at(byte_view b, std::size_t i) { return *from_big_endian(b.subspan(i * word_bytes, word_bytes)); }
}  // namespace

// The stored value is the gossiped one, followed by the ids of the dismissed clusters.
replacement::replacement(context& c, disk_queue& d, swim::membership& m, std::optional<replica>& r, byte_view stored)
    : ctx_(c), disk_(d), members_(m), replica_(r), verdict_(decoded(stored).value_or(verdict())) {
  ctx_.is_replaced = verdict_.stops();
  for (auto i = verdict_words; i + 2 <= stored.size() / word_bytes; i += 2)
    dismissed_.push_back({word_at(stored, i), word_at(stored, i + 1)});
}

bytes replacement::encoded() const {
  bytes b;
  const auto& v = verdict_;
  for (const auto word : {ctx_.cluster.hi, v.round, v.successor.hi, v.successor.lo, v.member.hi, v.member.lo})
    put_big_endian(b, word);
  return b;
}

// A verdict names its cluster, because a node without one hears the gossip of all that share its seeds.
std::optional<replacement::verdict> replacement::decoded(byte_view b) const {
  if (!ctx_.cluster || b.size() < verdict_words * word_bytes || word_at(b, 0) != ctx_.cluster.hi) return std::nullopt;
  return verdict{word_at(b, 1), {word_at(b, 2), word_at(b, 3)}, {word_at(b, 4), word_at(b, 5)}};
}

const machine::member_record* replacement::replaced_member(const swim::hello& h,
                                                           const std::optional<address>& dialled) const {
  const auto& registry = replica_->machine().members();
  // The registry keeps removed members, including those of a copy's origin. So this founder was always alone.
  if (const auto* self = replica_->machine().member(ctx_.self); self != nullptr && registry.size() == 1)
    return h.callee && h.callee->is(ctx_.opt->name, ctx_.opt->advertise) ? self : nullptr;
  if (!h.record || !h.record->is_copy_of(ctx_.cluster) || h.record->seeds.size() != 1) return nullptr;
  const auto& founder = h.record->seeds.front();
  if (dialled != founder.at) return nullptr;
  const auto found = std::ranges::find_if(
      registry, [&](const auto& m) { return !m.second.removed && founder.is(m.second.name, m.second.at); });
  return found != registry.end() && found->first != ctx_.self ? &found->second : nullptr;
}

void replacement::on_other_cluster(const swim::hello& h, const std::optional<address>& dialled) {
  const auto* member = replica_ && !verdict_.stops() ? replaced_member(h, dialled) : nullptr;
  if (member == nullptr) return;
  // This node ignored the verdicts that arrived before it had a cluster.
  for (const auto& m : members_.everybody())
    if (const auto* d = members_.datum(m.info.id, verdict_key)) on_datum(*d);
  if (verdict_.stops() || std::ranges::count(dismissed_, h.cluster_known) > 0) return;
  adopt({verdict_.round + 1, h.cluster_known, member->id});
}

void replacement::on_datum(const swim::user_datum& d) {
  const auto heard = d.key == verdict_key ? decoded(d.value.view()) : std::nullopt;
  if (!heard || heard->round <= verdict_.round) return;
  // A node that has been away may have stopped for a member that was removed meanwhile.
  const auto* member = replica_ ? replica_->machine().member(heard->member) : nullptr;
  if (!heard->stops() || (member != nullptr && !member->removed)) adopt(*heard);
}

void replacement::dismiss(cluster_id id) {
  if (!id || std::ranges::count(dismissed_, id) > 0) return;
  if (dismissed_.size() >= max_dismissed) dismissed_.erase(dismissed_.begin());
  dismissed_.push_back(id);
}

void replacement::adopt(const verdict& next, std::function<void()> when_durable) {
  COTERIE_ASSERT(next.round > verdict_.round);
  if (!next.stops()) dismiss(next.successor);
  // A stopped node has postponed its elections.
  if (verdict_.stops() && !next.stops() && replica_) replica_->core().wait_for_others();
  verdict_ = next;
  ctx_.is_replaced = next.stops();
  auto stored = encoded();
  for (const auto id : dismissed_)
    for (const auto word : {id.hi, id.lo}) put_big_endian(stored, word);
  disk_.write({keep_replacement(std::move(stored))}, true, std::move(when_durable));
  chore();
}

void replacement::chore() {
  if (verdict_.round > 0) members_.update_user(verdict_key, as_text(encoded()), ctx_.now);
}

bool replacement::resume(call_id call, std::string_view id) {
  if (const auto prefix = id_prefix_in(id); !prefix || !ctx_.cluster.str().starts_with(*prefix)) {
    ctx_.refuse(call, errc::bad_argument,
                fmt::format("this node is in cluster {}, not in '{}': give at least the first 4 digits of the id of "
                            "the cluster to resume, on one of its nodes",
                            ctx_.cluster.short_str(), id));
    return false;
  }
  // Another member may have stopped alone.
  auto next = verdict_;
  for (const auto& m : members_.everybody())
    if (const auto* d = members_.datum(m.info.id, verdict_key))
      if (const auto heard = decoded(d->value.view()); heard && heard->round > next.round) next = *heard;
  if (!next.stops()) {
    ctx_.reply(call, wire::done{});
    return false;
  }
  ctx_.log(log_level::warn, fmt::format("an operator has resumed this cluster, so it serves again beside cluster {}",
                                        next.successor.short_str()));
  ++next.round;
  adopt(next, [this, call] { ctx_.reply(call, wire::done{}); });
  return true;
}

std::optional<wire::condition> replacement::condition() const {
  if (!verdict_.stops()) return std::nullopt;
  const auto own = ctx_.cluster.short_str(), successor = verdict_.successor.short_str();
  return wire::make_condition(
      "cluster_replaced", fmt::format("cluster {} has stopped serving, because cluster {} replaced it", own, successor),
      fmt::format("to keep {1}, restart each node of {0} with --rejoin={0} and seeds from {1}. To keep {0}, stop all "
                  "nodes of {1}, and run `coterie cluster resume {0}` on a node of {0}",
                  own, successor));
}

}  // namespace coterie::engine
