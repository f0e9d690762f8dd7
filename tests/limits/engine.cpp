// Each table of a cluster filled to its documented limit, one at a time and with small rows, in engines on a simulated
// disk and network. Processor time is time here: while a node's turn takes a second, the others hear nothing of it for
// a second. So a turn that is too long costs the node its lock or its lead, as it would a real one.
//   limits_engine [--part 0.1] [TABLE...]
// Fails when that happens. What the longest turn of each took is printed, and decides nothing.
#include <cstdlib>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "limits/arguments.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;

[[noreturn]] void fail(const std::string& why) {
  fmt::print("  failed: {}\n", why);
  std::exit(1);
}
void check(bool ok, const std::string& what) {
  if (!ok) fail(what);
}

struct longest_turn {
  duration took{};
  std::string_view when;  ///< the table was filled, emptied, or nothing happened
};

/// Three nodes. One that does not lead holds a lock.
class cluster : public test::nodes {
 public:
  explicit cluster(engine::options o = {}) : nodes(3, std::move(o)) {
    check(run_until_active(), "no cluster");
    leader_ = *leader();
    term_ = look(leader_).raft->current_term();
    owner = (leader_ + 1) % 3;
    other = (leader_ + 2) % 3;
    mine_ = hold(owner, "mine");
    took = [this](std::size_t, duration d) {
      if (d > longest.took) longest = {d, when};
#ifndef __SANITIZE_ADDRESS__  // With the sanitizers, a turn takes about 15 times as long as in the product.
      pass(d);
#endif
    };
  }
  std::size_t leading() const { return leader_; }
  engine::engine::view look(std::size_t i) const { return (*this)[i].look(); }
  const machine::machine& state() const { return *look(leader_).machine; }

  engine::call_id hold(std::size_t i, const std::string& name) {
    const auto id = call(i, wire::acquire_lock{name, "", {}, true});
    check(run_until([&] { return !answers(id).list.empty(); }), "no answer about a lock");
    check(holds_alternative<wire::lock_granted>(answers(id).list.front()), "a lock was not granted");
    return id;
  }
  /// So many calls, a part at a time, each of which has to be answered well.
  void all(std::size_t i, std::size_t n, const std::function<wire::request(std::size_t)>& make) {
    constexpr std::size_t part = 100;
    for (std::size_t from = 0; from < n; from += part) {
      std::vector<wire::request> requests;
      for (std::size_t k = from; k < std::min(n, from + part); ++k) requests.push_back(make(k));
      const auto ids = calls(i, std::move(requests));
      check(run_until([&] { return std::ranges::none_of(ids, [&](auto id) { return answers(id).list.empty(); }); }),
            "no answers");
      for (const auto id : ids)
        if (const auto* f = get_if<failure>(&answers(id).list.front())) fail(f->message);
      made.insert(made.end(), ids.begin(), ids.end());
    }
  }
  /// So many commands, as if other nodes had sent them.
  void commands(std::size_t n, const std::function<machine::command_body(std::size_t)>& make) {
    constexpr std::size_t part = 100;
    for (std::size_t from = 0; from < n; from += part) {
      wire::forward f;
      for (std::size_t k = from; k < std::min(n, from + part); ++k) {
        machine::command c;
        c.body = make(k);
        f.commands.push_back(wire::encode(c));
      }
      say(other, leader_, std::move(f));
      run(10ms);
    }
  }
  void end_all(std::size_t i) {
    when = "while it was emptied";
    for (std::size_t k = 0; k < made.size(); ++k) {
      tell(i, engine::cancel_call{made[k]});
      if (k % 100 == 0) run(10ms);
    }
    made.clear();
    run(10ms);
  }
  errc refusal(std::size_t i, wire::request r) {
    const auto a = ask(i, std::move(r));
    const auto* f = a ? get_if<failure>(&*a) : nullptr;
    return f ? f->code : errc{};
  }
  /// Some time passes, and all is as it was.
  void rest(duration d = 10s) {
    when = "at rest";
    run(d);
    const auto after =
        fmt::format("after a turn of {} ms, {}",
                    std::chrono::duration_cast<std::chrono::milliseconds>(longest.took).count(), longest.when);
    check(leader() == leader_ && look(leader_).raft->current_term() == term_, "another node leads, " + after);
    check(!answers(mine_).over && active(owner), "the lock is lost, " + after);
  }

  std::size_t owner = 0, other = 0;
  longest_turn longest;
  std::string_view when = "while it was filled";
  std::vector<engine::call_id> made;

 private:
  std::size_t leader_ = 0;
  term_number term_;
  engine::call_id mine_;
};

struct table {
  std::string_view name;
  std::size_t limit;
  std::function<longest_turn(std::size_t)> fill;  ///< with so many
};

const machine::limits limits;

std::vector<table> tables() {
  return {
      {"locks held", limits.locks,
       [](std::size_t n) {
         engine::options o;
         o.max_calls = limits.locks;  // more than a node really has, instead of sixteen nodes
         cluster w(o);
         for (const auto i : {w.leading(), w.owner, w.other})
           w.all(i, n / 3 - 1, [&](std::size_t k) -> wire::request {
             return wire::acquire_lock{fmt::format("{}/{}", i, k), "", {}, true};
           });
         w.rest();
         // One of three owners is gone: its locks are free, for whoever asks, and in the end all.
         w.when = "when an owner was gone";
         w.kill(w.other);
         const auto held = locks_in(w.state()).all().size();
         check(w.run_until([&] { return locks_in(w.state()).all().size() <= held - n / 3 + 1; }, 60s),
               "locks of the dead stay");
         w.rest();
         return w.longest;
       }},
      {"members", limits.members - 3,
       [](std::size_t n) {
         cluster w;
         w.commands(n, [](std::size_t k) {
           const auto name = fmt::format("far-{}", k);
           return machine::add_member{node_id{7, k + 1}, name, {name, 7400}};
         });
         w.rest();
         check(w.state().members().size() == n + 3, "members are missing");
         return w.longest;
       }},
      {"sessions", limits.sessions - 3,
       [](std::size_t n) {
         cluster w;
         const auto open = [](std::size_t k) {
           return machine::open_session{node_id{7, k + 1}, boot_epoch(1), k + 1, std::chrono::minutes(2), true};
         };
         w.commands(n, open);
         w.rest();
         check(w.state().sessions().size() == n + 3, "sessions are missing");
         check(w.run_until([&] { return w.state().sessions().size() == 3; }, 200s), "sessions do not expire");
         w.rest();
         return w.longest;
       }},
      {"callers that wait for locks", engine::options().max_calls,
       [](std::size_t n) {
         cluster w;
         for (std::size_t k = 0; k < n; ++k) {
           w.made.emplace_back(1'000'000 + k);
           w.tell(w.other, engine::call{w.made.back(), wire::acquire_lock{"mine", "", {}}, 600s});
           if (k % 100 == 0) w.run(10ms);
         }
         w.rest();
         w.end_all(w.other);
         w.rest();
         return w.longest;
       }},
      {"runners of a node", limits.runners_per_session,
       [](std::size_t n) {
         cluster w;
         w.all(w.other, n, [](std::size_t k) { return wire::add_runner{fmt::format("runner-{}", k)}; });
         w.rest();
         w.end_all(w.other);
         w.rest();
         return w.longest;
       }},
      {"jobs", limits.jobs,
       [](std::size_t n) {
         cluster w;
         w.ask(w.other, wire::add_runner{"r"});
         w.all(w.owner, n, [](std::size_t k) {
           machine::schedule_job j;
           j.id = fmt::format("job-{}", k);
           j.config.runner = "r";
           j.config.when = calendar::interval_schedule{std::chrono::hours(1), {}};
           return wire::add_job{std::move(j)};
         });
         w.rest();
         check(get<wire::job_list>(*w.ask(w.owner, wire::list_jobs{"job-7", ""})).jobs.size() == 1, "no job");
         w.rest();
         return w.longest;
       }},
      {"journals", limits.journals,
       [](std::size_t n) {
         cluster w;
         w.all(w.owner, n, [](std::size_t k) {
           return wire::append_journal{fmt::format("journal_{}", k), "", {{"t", "x"}}};
         });
         w.rest();
         return w.longest;
       }},
      {"listeners of a node", 1'000'000,
       [](std::size_t n) {
         cluster w;
         w.all(w.owner, n, [](std::size_t k) { return wire::listen{fmt::format("channel-{}", k)}; });
         w.rest();
         w.end_all(w.owner);
         w.rest();
         return w.longest;
       }},
      {"channels used", 200'000,
       [](std::size_t n) {
         cluster w;
         w.all(w.owner, n, [](std::size_t k) { return wire::publish{fmt::format("channel-{}", k), "x"}; });
         w.rest();
         return w.longest;
       }},
      {"reads that wait", engine::options().max_calls,
       [](std::size_t n) {
         cluster w;
         w.lose = [](std::size_t, std::size_t, const wire::peer_message& m) {
           const auto* r = get_if<raft::message>(&m);
           return r != nullptr && std::holds_alternative<raft::read_request>(r->body);
         };
         for (std::size_t k = 0; k < n; ++k) {
           w.tell(w.owner, engine::call{engine::call_id(1'000'000 + k), wire::list_locks{"mine"}, 600s});
           if (k % 100 == 0) w.run(10ms);
         }
         w.rest();
         w.lose = nullptr;
         w.rest();
         check(w.answers(engine::call_id(1'000'000 + n - 1)).over, "a read has no answer");
         return w.longest;
       }},
  };
}

}  // namespace

int main(int argc, char** argv) {
  const arguments a(argc, argv);
  for (const auto& t : tables()) {
    if (!a.want(t.name)) continue;
    const auto n = a.part_of(t.limit);
    const auto before = test::processor_time();
    const auto longest = t.fill(n);
    fmt::print("{}: {} of {}; the longest turn took {:.1f} ms, {}; {:.0f} s in all\n", t.name, n, t.limit,
               std::chrono::duration<double, std::milli>(longest.took).count(), longest.when,
               std::chrono::duration<double>(test::processor_time() - before).count());
    std::fflush(stdout);
  }
}
