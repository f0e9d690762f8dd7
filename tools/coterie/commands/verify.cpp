// `coterie cluster verify` starts a comparison of the replicas, follows it, and prints its result.
#include <algorithm>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands.hpp"
#include "node/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {
using wire::replica_verdict;

constexpr ms comparison_poll_period{100}, first_progress_delay{1'000}, progress_line_period{5'000};
constexpr std::string_view repair_advice = R"(
Members with the same hash have the same data. The smaller group is only suspect, because a
snapshot copies a fault to other members. To repair the cluster:
  1. Decide which group is right. If it has a voter, make it lead: coterie cluster transfer NAME
  2. Back up one member for each hash: coterie --node NAME cluster snapshot --stale FILE
     Do not try this on a member that cannot read its data, because it would stop.
  3. Run coterie leave on each member outside that group, and then start them with --rejoin.
     For a managed node, stop the application, move the data directory away, and start it again.
  4. Run this command again, and report the difference as a bug in coterie.
)";

std::size_t count_with(replica_verdict verdict, const wire::comparison_info& result) {
  return std::ranges::count(result.members, verdict, &wire::compared_member::verdict);
}

std::string progress_text(const wire::comparison_info& state) {
  std::vector<std::string> pending;
  for (const auto& m : state.members)
    if (m.verdict == replica_verdict::pending)
      pending.push_back(fmt::format("{} ({} records read)", m.name, m.records));
  return fmt::format("{} of {} members are done; waiting for {}", state.members.size() - pending.size(),
                     state.members.size(), wire::some_names(pending));
}

/// Waits until no comparison is running, and returns the newest one.
wire::comparison_info await_comparison(client& node, ms timeout) {
  for (auto next_line = in(first_progress_delay);; std::this_thread::sleep_for(comparison_poll_period)) {
    auto state = node.ask(wire::get_comparison{}, timeout);
    if (!state.is_running) return state;
    if (std::chrono::steady_clock::now() < next_line) continue;
    complain(fmt::format("comparing at entry {}: {}", state.index, progress_text(state)));
    next_line = in(progress_line_period);
  }
}

json comparison_json(const wire::comparison_info& result, bool is_equal) {
  auto members = json::array();
  for (const auto& m : result.members)
    members.push_back({{"name", m.name},
                       {"id", m.id.str()},
                       {"result", m.verdict == replica_verdict::not_compared ? "not_compared" : to_string(m.verdict)},
                       {"reason", or_null(m.reason)},
                       {"differs_in", m.differs_in},
                       {"hash", or_null(m.hash)},
                       {"snapshot_from", or_null(m.snapshot_source)}});
  return {{"index", result.index.value}, {"equal", is_equal}, {"members", std::move(members)}};
}

std::string comparison_text(const wire::comparison_info& result) {
  const auto or_dash = [](const std::string& text) { return text.empty() ? "-" : text; };
  table t({"NAME", "RESULT", "HASH", "SNAPSHOT FROM", "DETAILS"});
  for (const auto& m : result.members) {
    const auto tint = m.verdict == replica_verdict::equal       ? colour::green
                      : m.verdict == replica_verdict::different ? colour::red
                                                                : colour::yellow;
    t.add({m.name,
           {std::string(to_string(m.verdict)), tint},
           or_dash(m.hash),
           or_dash(m.snapshot_source),
           m.differs_in.empty() ? or_dash(m.reason) : fmt::format("it differs in {}", fmt::join(m.differs_in, ", "))});
  }
  const auto different = count_with(replica_verdict::different, result);
  return fmt::format("{}At log entry {}: {} equal, {} different, {} not compared.\n{}", t.text(), result.index,
                     count_with(replica_verdict::equal, result), different,
                     count_with(replica_verdict::not_compared, result), different > 0 ? repair_advice : "");
}
}  // namespace

int cluster_verify(const common& c) {
  auto node = c.connect();
  node.ask(wire::start_comparison{}, c.patience());
  const auto result = await_comparison(node, c.patience());
  const bool is_equal = !result.members.empty() && count_with(replica_verdict::equal, result) == result.members.size();
  c.as_json ? print(comparison_json(result, is_equal)) : print_text(comparison_text(result));
  return is_equal ? ok : failed;
}

}  // namespace coterie::command
