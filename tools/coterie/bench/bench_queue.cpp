// Queues: how many entries are added, taken and done in a second, and how soon a free worker has one. Workers are
// clients that say "done" at once.
#include <algorithm>
#include <array>
#include <map>

#include <fmt/format.h>

#include "bench/bench_cluster.hpp"
#include "commands.hpp"
#include "services/journals/protocol.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::command {

namespace {

using moment = std::chrono::steady_clock::time_point;

constexpr ms queue_patience(20'000);
constexpr std::uint32_t bench_places = 256;
/// Adds wait while so many entries have not come to the worker: what is measured can go on for ever.
constexpr std::size_t most_on_their_way = 1'000;

/// Its type is its number.
wire::request numbered_entry(const std::string& queue, std::uint64_t number, std::size_t size) {
  return wire::add_entries{queue, {{.type = std::to_string(number), .message = std::string(size, 'x')}}};
}

wire::request done_with(const std::string& queue, const wire::entry_given& g) {
  return wire::end_entry{queue, {g.entry.id, g.entry.fence}};
}

template <class Condition>
void wait_for_queue(client& node, const std::string& queue, Condition is_so) {
  for (const auto end = in(queue_patience); in(ms(0)) < end;)
    if (std::ranges::any_of(node.ask(wire::list_queues{queue}, queue_patience).queues, is_so)) return;
  throw command_error(failed, "the benchmark failed: the queue did not drain within 20 s");
}

client start_worker(subject& s, const local_node& at, const std::string& queue, std::uint32_t places) {
  auto worker = s.talk(at), other = s.talk(at);
  other.ask(wire::set_queue{queue}, queue_patience);
  worker.send(wire::work_queue{queue, places});
  wait_for_queue(other, queue, [](const auto& q) { return q.places > 0; });
  return worker;
}

/// One client of the leader adds and works. A place is free again when the end of its entry is committed, so as many
/// entries are done as come to the worker.
row add_take_and_end(subject& s, unsigned in_flight, const bench_options& o) {
  const auto queue = fmt::format("bench.flow.{}", in_flight);
  auto node = start_worker(s, s.leader(), queue, bench_places);
  std::map<std::uint64_t, moment> on_their_way;
  std::uint64_t number = 0, added = 0;
  return measure(s, "added, taken and done", in_flight, o.lasts, [&](auto over, std::vector<double>* us) {
    const auto begun = in(ms(0));
    std::uint64_t taken = 0;
    while (!over(taken)) {
      while (number - added < in_flight && on_their_way.size() < std::max<std::size_t>(most_on_their_way, in_flight)) {
        on_their_way[++number] = in(ms(0));
        node.queue(numbered_entry(queue, number, o.size));
      }
      node.flush();
      for (auto a = node.next(in(ms(50))); a; a = node.poll()) {
        if (const auto* f = get_if<failure>(&a->what)) raise(*f);
        added += holds_alternative<wire::appended>(a->what) ? 1 : 0;
        const auto* given = get_if<wire::entry_given>(&a->what);
        if (given == nullptr) continue;
        const auto sent = on_their_way.extract(std::stoull(given->entry.item.type));
        if (us != nullptr && !sent.empty()) us->push_back(us_since(sent.mapped()));
        node.queue(done_with(queue, *given));
        ++taken;
      }
    }
    return static_cast<double>(taken) / (us_since(begun) / 1e6);
  });
}

/// In turns, each when the one before is over: an append, and adds at the leader for a worker there and at a follower.
std::vector<row> add_to_handler(subject& s, const bench_options& o) {
  struct free_worker {
    std::string queue;
    client node;
    row times;
  };
  const auto at = [&](const local_node& n, const std::string& queue, const char* what) {
    return free_worker{queue, start_worker(s, n, queue, 1), {.what = what, .us = {}}};
  };
  std::array workers{at(s.leader(), "bench.near", "add to handler"),
                     at(s.follower(), "bench.far", "add to handler at a follower")};
  auto node = s.talk(s.leader());
  row appends{.what = "append", .us = {}};
  const wire::append_journal append{"bench.append", "", {{"bench", std::string(o.size, 'x')}}};
  for (const measuring_period over(o.lasts); !over(appends.us.size());) {
    auto begun = in(ms(0));
    node.ask(append, queue_patience);
    appends.us.push_back(us_since(begun));
    for (auto& w : workers) {
      begun = in(ms(0));
      node.send(numbered_entry(w.queue, 0, o.size));
      const auto given = w.node.next_of<wire::entry_given>();
      w.times.us.push_back(us_since(begun));
      w.node.send(done_with(w.queue, given));
      wait_for_queue(node, w.queue, [](const auto& q) { return q.totals.done == q.totals.added; });
    }
  }
  std::vector<row> rows{std::move(appends)};
  for (auto& w : workers) rows.push_back(std::move(w.times));
  for (auto& r : rows) std::ranges::sort(r.us);
  return rows;
}

}  // namespace

std::vector<row> measure_queues(subject& s, const bench_options& o) {
  auto rows = add_to_handler(s, o);
  for (const auto n : o.in_flight) rows.push_back(add_take_and_end(s, n, o));
  return rows;
}

}  // namespace coterie::command
