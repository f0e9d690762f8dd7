// What a leader sends and is sent with so many members that their engines fit no memory. The voters, the standbys and
// the first level of the relay tree are whole engines, on a perfect network. All below them are played: each has a
// place in the registry and a session, whose renewals come to a node of the first level: a leader hears no more of
// them (docs/internals/consensus.md 1.3). Gossip does not know them; swim_scale --one counts that.
//   leader_scale [MEMBERS...]      200, 1 000 and 4 096 unless named; for more the limit on members is raised
#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "services/journals/protocol.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;

constexpr std::size_t voters = 5, standbys = 2, fan_out = 8, real = (voters + standbys) * (1 + fan_out);
constexpr std::size_t appends = 20, payload = 200, joining_together = 500;
constexpr duration step = 10ms, counted = 5s, renewal = duration(5s) / 3;

struct traffic {
  double frames = 0, bytes = 0;
  void add(const wire::peer_message& m) {
    ++frames;
    bytes += static_cast<double>(wire::encode(wire::peer_frame{{}, m}).size());
  }
};

engine::options options_for(std::size_t members) {
  engine::options o;
  o.voters.stable_after = 1s;
  o.relay_fan_out = fan_out;
  o.limits.members = std::max(o.limits.members, members);
  return o;
}

class cluster {
 public:
  explicit cluster(std::size_t members) : members_(members), w_(voters, options_for(members)) {}

  bool form() {
    while (w_.size() < real) w_.add(fmt::format("o{}", w_.size()));
    if (!w_.run_until([&] { return settled(); }, 10min)) return false;
    w_.run(15s);  // the tree takes its shape
    leader_ = w_.leader().value_or(0);
    for (std::size_t i = 0; i < real; ++i) {
      const auto answer = w_.ask(i, wire::get_status{});
      const auto* status = answer ? get_if<wire::status_info>(&*answer) : nullptr;
      for (std::size_t p = 0; p < real && status != nullptr && status->place.depth == 1; ++p)
        if (w_[p].look().members->self().name == status->place.parent) first_level_.push_back({i, p});
    }
    for (auto n = real; n < members_; n += joining_together) join(n, std::min(members_, n + joining_together));
    run(2 * renewal);
    return !first_level_.empty() && all_have_sessions();
  }

  bool measure() {
    traffic out, in, entries;
    duration processor{};
    w_.took = [&](std::size_t i, duration d) { processor += i == leader_ ? d : duration{}; };
    w_.lose = [&](std::size_t from, std::size_t to, const wire::peer_message& m) {
      if (from == leader_) out.add(m);
      if (from == leader_ && carries_entries(m)) entries.add(m);
      // The answers to those that are played end at the parent in whose name they spoke.
      if (to == leader_ && !holds_alternative<wire::keepalive_acks>(m)) in.add(m);
      return false;
    };
    run(counted);
    const auto seconds = std::chrono::duration<double>(counted).count();
    fmt::print("{:7} {:12.0f} {:11.0f} {:11.0f} {:10.0f} {:14.1f}", members_, out.frames / seconds, out.bytes / seconds,
               in.frames / seconds, in.bytes / seconds,
               std::chrono::duration<double, std::milli>(processor).count() / seconds);
    entries = {};
    const auto before = w_[leader_].look().raft->commit();
    for (std::size_t i = 0; i < appends; ++i, run(step))
      w_.call(leader_, wire::append_journal{"j", "", {{"t", std::string(payload, 'x')}}});
    const auto committed = distance(before, w_[leader_].look().raft->commit());
    fmt::print(" {:12.1f}\n", entries.frames / static_cast<double>(committed));
    run(2 * renewal);
    w_.took = nullptr;
    w_.lose = nullptr;
    return committed >= appends && w_.leader() == leader_ && all_have_sessions();
  }

 private:
  struct branch {
    std::size_t node, parent;
  };

  static bool carries_entries(const wire::peer_message& m) {
    if (const auto* f = get_if<wire::fetched>(&m)) return !f->entries.empty();
    const auto* r = get_if<raft::message>(&m);
    const auto* a = r ? std::get_if<raft::append_request>(&r->body) : nullptr;
    return a != nullptr && !a->entries.empty();
  }
  static node_id played(std::size_t n) { return {0, n}; }
  const machine::machine& state() const { return *w_[leader_].look().machine; }
  bool all_have_sessions() const { return state().sessions().size() == members_; }

  bool settled() const {
    const auto l = w_.leader();
    for (std::size_t i = 0; i < real; ++i)
      if (!w_.active(i)) return false;
    return l && w_[*l].look().raft->conf().learners.size() == standbys;
  }

  void join(std::size_t from, std::size_t to) {
    wire::forward all;
    const auto add = [&](machine::command_body body) {
      machine::command c;
      c.body = std::move(body);
      all.commands.emplace_back(wire::encode(c));
    };
    for (auto n = from; n < to; ++n) {
      add(machine::add_member{
          played(n), fmt::format("p{}", n), {fmt::format("10.1.{}.{}", n / 256, n % 256), 7400}, newest_level});
      add(machine::open_session{played(n), boot_epoch(1), 1});
    }
    w_.say((leader_ + 1) % voters, leader_, std::move(all));
    run(10 * step);
    sessions_.clear();
    for (const auto& [epoch, s] : state().sessions())
      if (s.node.hi == 0) sessions_.push_back(epoch);
  }

  /// The renewals come evenly, and in turn to the nodes of the first level.
  void run(duration length) {
    for (duration t{}; t < length; t += step) {
      due_ += static_cast<double>(sessions_.size()) * (std::chrono::duration<double>(step) / renewal);
      for (; due_ >= 1 && !first_level_.empty(); --due_) {
        const auto n = renewals_++;
        const auto& b = first_level_[n % first_level_.size()];
        w_.say(b.parent, b.node, wire::keepalives{{{sessions_[n % sessions_.size()], n + 1}}, false});
      }
      w_.run(step);
    }
  }

  const std::size_t members_;
  test::nodes w_;
  std::size_t leader_ = 0;
  std::vector<branch> first_level_;
  std::vector<session_epoch> sessions_;  // of those that are played
  std::uint64_t renewals_ = 0;
  double due_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::size_t> counts;
  for (int i = 1; i < argc; ++i) counts.push_back(std::strtoull(argv[i], nullptr, 10));
  if (counts.empty()) counts = {200, 1'000, 4'096};
  if (std::ranges::min(counts) < real || std::ranges::max(counts) > 16'000) {
    fmt::print(stderr, "leader_scale [MEMBERS...]: {} to 16000\n", real);
    return 2;
  }
  fmt::print("an idle leader's streams, of {} whole engines; then with entries of {} bytes\n", real, payload);
  fmt::print("members frames out/s bytes out/s frames in/s bytes in/s processor ms/s frames/entry\n");
  for (const auto n : counts) {
    cluster c(n);
    if (c.form() && c.measure()) continue;
    fmt::print(stderr, "{} members: the cluster did not form, or has lost its leader, entries or sessions\n", n);
    return 1;
  }
}
