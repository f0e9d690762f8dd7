#include "kernel/members/link_checks.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/hash.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr unsigned rounds_for_silence = 8;
constexpr duration loss_window = 25s;
// Packet loss shows as separate gaps in the answers, whereas an outage is one long gap.
constexpr unsigned gaps_for_loss = 4, gaps_after_loss = 1;

constexpr duration connection_period = 10s, connection_timeout = 3s;
constexpr unsigned failures_for_fault = 3;
constexpr unsigned rounds_for_early_test = 2;      // An election is shorter.
constexpr std::size_t large_frame_bytes = 10'000;  // more than a jumbo frame
}  // namespace

void link_checks::run(health_report& report) {
  for (auto it = open_.begin(); it != open_.end();)
    if (const auto c = it++; ctx_.now.steady >= c->second.deadline) finish(c, false);
  std::erase_if(requested_, [&](const auto& t) { return ctx_.now.steady - t.second.changed > connection_period; });
  for (auto& [id, p] : peers_) {
    observation seen;
    test_udp(id, p, seen);
    test_tcp(*members_.find(id), p, seen);
    if (seen.symptoms != 0) report[id].symptoms |= seen.symptoms;
  }
}

void link_checks::ping() {
  const auto now = ctx_.now.steady;
  std::set<node_id> chosen;
  if (members_.alive_count() <= max_fully_checked)
    for (const auto& m : members_.everybody())
      if (is_living(m.state)) chosen.insert(m.info.id);
  if (replica_ && replica_->core().conf().contains(ctx_.self))
    for (const auto id : replica_->core().conf().members()) chosen.insert(id);
  chosen.erase(ctx_.self);
  std::erase_if(pings_, [&](const auto& p) { return !chosen.contains(p.first); });
  // A peer that stops or restarts begins again without results, because its silence said nothing about the link.
  std::erase_if(peers_, [&](const auto& p) {
    return !chosen.contains(p.first) || !members_.lives(p.first) || members_.find(p.first)->inc.epoch != p.second.boot;
  });
  for (const auto id : chosen) {
    // A stopping node sends no pings, so it misses none. A member that is down gets none, and misses them all.
    if (members_.sound(id, ctx_.now) || !members_.lives(id)) pings_[id].on_sent(now);
    if (peers_.contains(id) || !members_.lives(id)) continue;
    // The ids spread the links' connections over the period.
    const auto first = now + 1s + 9ms * static_cast<int>(hash64(ctx_.self.str() + id.str()) % 1'000);
    peers_[id] = {.boot = members_.find(id)->inc.epoch, .since = now, .last_round = now, .next_connection = first};
  }
}

void link_checks::on_echo(const swim::echo& e) {
  if (const auto p = pings_.find(e.from); p != pings_.end()) p->second.on_answer(e.asked, ctx_.now.steady);
}

const ping_history& link_checks::pings_to(node_id id) const {
  const auto p = pings_.find(id);
  return p == pings_.end() ? no_pings_ : p->second;
}

void link_checks::test_udp(node_id id, peer& p, observation& seen) {
  const auto now = ctx_.now.steady;
  const auto gaps = pings_to(id).gaps(std::max(p.since, now - loss_window), now);
  p.is_lossy = p.is_lossy ? gaps > gaps_after_loss : gaps >= gaps_for_loss;
  // The peer pings this node as well, so silence means that the direction towards this node is blocked.
  const bool is_silent = now > p.since && members_.last_datagram_from(id) < std::exchange(p.last_round, now);
  p.silent_rounds = is_silent ? p.silent_rounds + 1 : 0;
  if (p.silent_rounds >= rounds_for_silence)
    seen.add(symptom::no_datagrams);
  else if (p.is_lossy)
    seen.add(symptom::packet_loss);
}

// A follower cannot tell which of its links still work, so it suspects them all.
bool link_checks::is_raft_silent(node_id id) const {
  if (!replica_ || !replica_->core().conf().contains(id) || !replica_->core().conf().contains(ctx_.self)) return false;
  if (replica_->leader() != ctx_.self) return !replica_->core().has_quorum_contact(ctx_.now.steady);
  return std::ranges::any_of(replica_->core().progress(),
                             [&](const auto& p) { return p.id == id && !p.recently_active; });
}

void link_checks::test_tcp(const swim::member& m, peer& p, observation& seen) {
  // The leadership may have to move away from this link, so its next test begins early, unless one is running.
  p.rounds_without_raft = is_raft_silent(m.info.id) ? p.rounds_without_raft + 1 : 0;
  if (p.rounds_without_raft == rounds_for_early_test && p.failures == 0 && p.next_connection != never)
    p.next_connection = ctx_.now.steady;
  if (p.failures >= failures_for_fault) seen.add(p.was_greeted ? symptom::no_large_frames : symptom::no_connection);
  if (ctx_.now.steady < p.next_connection) return;
  p.next_connection = never;
  connect(m, false);
}

std::optional<bool> link_checks::test_large_frame(node_id id, instant since) {
  const auto last = requested_.find(id);
  if (last != requested_.end() && (!last->second.has_passed || last->second.changed >= since))
    return last->second.has_passed;
  const auto* m = members_.find(id);
  if (m == nullptr) return false;
  requested_[id] = {ctx_.now.steady};
  connect(*m, true);
  return std::nullopt;
}

void link_checks::connect(const swim::member& m, bool is_requested) {
  const auto id = links_.fresh_id();
  open_[id] = {m.info.id, ctx_.now.steady + connection_timeout, is_requested};
  ctx_.emit(dial{id, m.info.at});
}

// A peer that also accepts unencrypted connections sends its hello only after the first bytes have arrived.
bool link_checks::take(const stream_up& e) {
  if (!open_.contains(e.id)) return false;
  links_.send_on(e.id, wire::link_check{});
  return true;
}

// This node sends no hello, so the peer never uses the connection for anything else.
bool link_checks::take(const frame_in& f) {
  const auto c = open_.find(f.id);
  if (c == open_.end()) return false;
  const auto frame = wire::decode_peer(f.body);
  const auto* hello = frame ? get_if<swim::hello>(&frame->body) : nullptr;
  if (frame && c->second.was_greeted && holds_alternative<wire::link_check>(frame->body)) {
    if (++c->second.answers == 2) finish(c, true);
  } else if (hello == nullptr || hello->id != c->second.to) {
    finish(c, false);
  } else if (!std::exchange(c->second.was_greeted, true)) {
    links_.send_on(f.id, wire::link_check{std::string(large_frame_bytes, ' ')});
  }
  return true;
}

bool link_checks::take(const stream_down& e) {
  const auto c = open_.find(e.id);
  if (c == open_.end()) return false;
  finish(c, false);
  return true;
}

void link_checks::finish(connections::iterator c, bool has_passed) {
  if (c->second.is_requested) {
    if (const auto test = requested_.find(c->second.to); test != requested_.end())
      test->second = {ctx_.now.steady, has_passed};
  } else if (const auto it = peers_.find(c->second.to); it != peers_.end()) {
    auto& p = it->second;
    p.failures = has_passed ? 0 : std::min(p.failures + 1, failures_for_fault);
    p.was_greeted = c->second.was_greeted;
    p.next_connection = has_passed ? ctx_.now.steady + connection_period : c->second.deadline;
  }
  ctx_.emit(hang_up{c->first});
  open_.erase(c);
}

}  // namespace coterie::engine
