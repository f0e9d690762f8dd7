// A new cluster made of one node's disk (side_worlds.hpp), and the clients of the old one.
#include <algorithm>
#include <limits>
#include <optional>

#include <fmt/format.h>

#include "node/new_cluster.hpp"
#include "services/journals/protocol.hpp"
#include "services/queues/queues.hpp"
#include "sim/side_worlds.hpp"
#include "sim/workload.hpp"
#include "wire/codec.hpp"

namespace coterie::sim {
namespace {

constexpr duration restore_patience = 60s;
constexpr std::size_t members = 3;

struct new_home {
  test::memory_disk disk;
  std::uint64_t last_id = 0;  ///< of the entries of journals that it has
};

/// As `coterie cluster recover` makes it, or `restore` without the tail; none: nobody could begin with that disk.
std::optional<new_home> make_home(const test::memory_disk& copy, bool tail, engine::new_cluster c,
                                  const machine::limits& max) {
  const auto found = engine::salvage(copy.load(engine::state_memory_begin(), engine::state_memory_end()));
  if (!found || found->damaged || !found->acceptor.committed) return std::nullopt;
  const auto& log = found->log;
  machine::machine m(max);
  engine::restore(m, *found);
  c.cluster = found->acceptor.committed->cluster;
  c.index = log.applied;
  c.term = std::max(log.snapshot.term, term_number(1));
  for (const auto& e : log.entries) {
    if (e.index > log.applied && !tail) break;
    c.index = e.index;
    c.term = e.term;
    if (e.index <= log.applied || !raft::is_command(e.kind)) continue;
    if (auto commands = wire::decode_commands(e.payload.view()))
      for (auto& x : *commands) m.apply(e.index, e.term, std::move(x));
  }
  new_home home{{}, m.globals().last_journal_id};
  home.disk.install_begin();
  home.disk.install_chunk(copy.range(engine::read{.id = {},
                                                  .in = disk::space::state,
                                                  .from = {},
                                                  .to = {},
                                                  .max_items = std::numeric_limits<std::size_t>::max(),
                                                  .max_bytes = std::numeric_limits<std::size_t>::max()})
                              .items);
  engine::lose_due_runs(c, m, nullptr);
  auto rest = engine::state_writes(m);
  for (auto& op : engine::first_node(c, m)) rest.push_back(std::move(op));
  home.disk.install_commit(rest);
  return home;
}

settings one_founder(const settings& before) {
  settings s;
  s.queue_cards = before.queue_cards;
  s.queue_controls = before.queue_controls;
  s.pipeline = before.pipeline;
  s.nodes = 1;
  s.joiners = members - 1;
  return s;
}

class restored_cluster {
 public:
  restored_cluster(const settings& before, std::uint64_t seed, bool trace)
      : draw_(seed), world_(one_founder(before), seed, planted_bug::none, trace) {
    world_.watch.violation = [this](const std::string& v) { complain(v); };
    world_.watch.answered = [this](std::size_t, engine::call_id id, const wire::response& r, bool) {
      if (id == asked_ && !answer_) answer_ = r;
      if (const auto* g = get_if<wire::entry_given>(&r); g != nullptr && id == asked_) fence_ = g->entry.fence;
    };
  }

  machine::limits limits() const { return world_.limits(); }

  side_world run(new_home home, const client_memory& before, wall_time now) {
    world_.disk(0) = std::move(home.disk);
    for (std::size_t i = 0; i < members; ++i) {
      world_.step_wall(i, now - world_.clocks(i).wall);
      world_.start(i);
    }
    const auto active = [this] {
      for (std::size_t i = 0; i < members; ++i)
        if (!world_.up(i) || !world_.node(i).look().session) return false;
      return true;
    };
    if (wrong_.empty() && !world_.run_while_not(active, restore_patience)) complain("its nodes don't get to work");
    if (wrong_.empty() && (world_.has_controls() || world_.has_pipeline())) check_queues();
    if (wrong_.empty()) go_on(before, home.last_id);
    return {std::move(wrong_), world_.action_hash()};
  }

 private:
  void complain(const std::string& what) {
    wrong_.push_back(fmt::format("{:.3f} {}", static_cast<double>(world_.now().count()) / 1e9, what));
    world_.trace(0, "VIOLATION " + what);
  }

  /// The deliveries of the old cluster must end with its sessions, and no transaction may be restored in part.
  void check_queues() {
    const auto state = [this] { return world_.node(0).look().machine; };
    const auto is_idle = [](const auto& queue) { return queue.second.deliveries().by_session().empty(); };
    if (!world_.run_while_not([&] { return std::ranges::all_of(queues_in(*state()).all(), is_idle); },
                              restore_patience))
      complain("a queue keeps deliveries of the old cluster");
    if (const auto wrong = partial_transfer(*state()); !wrong.empty()) complain(wrong);
  }

  template <class Answer>
  std::optional<Answer> ask(wire::request r) {
    answer_.reset();
    asked_ = world_.next_call();
    world_.call(draw_.below(members), std::move(r));
    world_.run_while_not([this] { return answer_.has_value(); }, restore_patience);
    const auto* a = answer_ ? get_if<Answer>(&*answer_) : nullptr;
    if (a != nullptr) return *a;
    const auto* f = answer_ ? get_if<failure>(&*answer_) : nullptr;
    complain(fmt::format("a client gets {}", f != nullptr ? "'" + f->message + "'" : "no answer"));
    return std::nullopt;
  }

  void go_on(const client_memory& before, std::uint64_t last_id) {
    const auto compare = [&](const std::string& what, std::uint64_t got, std::uint64_t last) {
      if (got <= last) complain(fmt::format("{} is {}, clients remember {}", what, got, last));
    };
    for (const auto& [name, fence] : before.fences)
      if (const auto g = ask<wire::lock_granted>(wire::acquire_lock{name, "", {}}))
        compare("the next fence of " + name, g->fence, fence);
    for (const auto& [journal, last] : before.entries) {
      follow(journal, last, last_id);
      if (const auto a = ask<wire::appended>(wire::append_journal{journal, "", {{"t", "after the restore"}}}))
        compare("the next id of " + journal, a->ids.front(), last.id);
      follow(journal, last, last_id);
    }
    if (const auto s = ask<wire::kv_set>(wire::set_kv{{"restored", "yes"}}))
      compare("the next revision", s->revision, before.revision);
    for (const auto& [queue, fence] : before.queue_fences) {
      if (const auto a = ask<wire::appended>(wire::add_entries{queue, {{"t", "after the restore"}}}))
        compare("the next id of " + queue, a->ids.front(), before.entry_id);
      if (world_.has_controls()) ask<wire::done>(without_limits(queue));
      if (world_.has_controls()) ask<wire::done>(wire::control_queue{{.queue = queue, .on_failure = ""}});
      fence_ = 0;
      ask<wire::working>(wire::work_queue{queue});
      world_.run_while_not([this] { return fence_ != 0; }, restore_patience);
      compare("the next fence of " + queue, fence_, fence);
    }
  }

  /// Who has read up to an entry goes on behind it, or is told that it is lost.
  void follow(const std::string& journal, const client_memory::entry& last, std::uint64_t last_id) {
    const auto next = ask<wire::entries>(wire::read_journal{journal, last.id});
    if (!next) return;
    if (next->gap != (last.id > last_id))
      complain(fmt::format("who has read {} up to {} is told {}, and the new cluster begins with {}", journal, last.id,
                           next->gap ? "of a gap" : "nothing", last_id));
    if (next->gap) return;
    const auto same = ask<wire::entries>(wire::read_journal{journal, last.id - 1});
    if (same && !same->gap &&
        (same->list.empty() || same->list.front().id != last.id || same->list.front().message != last.message))
      complain(fmt::format("{} of {} is another entry now", last.id, journal));
  }

  rng draw_;
  world world_;
  engine::call_id asked_;
  std::optional<wire::response> answer_;
  std::uint64_t fence_ = 0;  // of an entry that the last call was given
  std::vector<std::string> wrong_;
};

}  // namespace

side_world restore(const test::memory_disk& copy, bool tail, const client_memory& before, wall_time now,
                   const schedule& plan, planted_bug bug, bool trace) {
  // With the same one the new nodes would draw the identities of the old ones.
  const auto seed = rng(plan.seed).fork().next();
  restored_cluster restored(plan.set, seed, trace);
  auto home = make_home(copy, tail, {{}, seed | 1, node_id{seed, 1}, "a", {"10.0.0.1", 7400}, {}, {}, now, {}, bug},
                        restored.limits());
  if (!home) return {};
  return restored.run(std::move(*home), before, now);
}

}  // namespace coterie::sim
