// `coterie status` with its checks, and the commands that show a part of the status. It must not depend on how the node
// is reached.
#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "commands.hpp"
#include "commands/status_text.hpp"
#include "connection/documents.hpp"
#include "connection/node_view.hpp"
#include "services/kv/protocol.hpp"

namespace coterie::command {

namespace {

/// For a check, a node that does not respond in time counts as absent.
[[noreturn]] void fail_check(const command_error& e) {
  throw e.exit_status() == timed_out ? command_error(no_node, e.what()) : e;
}

/// Waiting cannot help if fewer than three members may vote, unless two of them are running and can change places. A
/// new member gets its vote only after a while.
bool has_too_few_voters(node_view& view, ms timeout) {
  const auto may_vote = [](const json& m) {
    return text_at(m, "state") != "left" && text_at(value_at(m, "tags"), wire::non_voter_tag) != "true";
  };
  const auto s = view.status(timeout);
  if (number_at(s, "voters") >= 3) return false;
  const auto all = view.members(timeout);
  const auto is_sole_voter = [](const json& c) { return text_at(c, "code") == "sole_voter"; };
  const auto may_vote_now = [&](const json& m) { return may_vote(m) && text_at(m, "state") == "alive"; };
  const auto& conditions = value_at(s, "conditions");
  if (std::any_of(conditions.begin(), conditions.end(), is_sole_voter))
    return std::count_if(all.begin(), all.end(), may_vote_now) < 2;
  return std::count_if(all.begin(), all.end(), may_vote) < 3;
}

json await_replaceable(const common& c, ms wait) {
  const auto view = open_view(c, api_fallback::refused);
  const auto until = in(wait);
  const auto gives_up = [&] {
    return std::chrono::steady_clock::now() >= until || has_too_few_voters(*view, c.timeout);
  };
  for (;; std::this_thread::sleep_for(ms(250))) {
    try {
      if (auto verdict = view->replaceable(c.timeout); flag_at(verdict, "replaceable") || gives_up()) return verdict;
    } catch (const command_error& e) {
      if (e.exit_status() != no_quorum || gives_up()) throw;  // An election may be in progress.
    }
  }
}

}  // namespace

int show_status(const common& c, bool is_verbose) {
  const auto view = open_view(c);
  view->prefer_quorum(c.timeout);
  const auto s = view->status(c.timeout);
  if (c.as_json)
    print(s);
  else
    print_text(status_text(s) + (is_verbose ? "\n" + status_details(s, view->key_in_use(c.timeout)) : ""));
  return ok;
}

int show_ready(const common& c, ms wait) {
  const auto until = in(wait);
  const auto is_late = [&] { return std::chrono::steady_clock::now() >= until; };
  for (std::unique_ptr<node_view> view;; std::this_thread::sleep_for(ms(100))) {
    try {
      if (!view) view = open_view(c, api_fallback::refused);
      const auto s = view->status(c.timeout);
      if (flag_at(s, "ready")) return ok;
      if (!is_late()) continue;
      if (wait > ms(0))
        complain(fmt::format("{} is not ready after {}: it {}{}", text_at(s, "node"), human(wait), state_phrase(s),
                             warnings_suffix(s)));
      return failed;
    } catch (const command_error& e) {
      if (!is_outage(e) || is_late()) fail_check(e);
    }
  }
}

int show_replaceable(const common& c, ms wait) {
  try {
    const auto verdict = await_replaceable(c, wait);
    const bool passes = flag_at(verdict, "replaceable");
    if (c.as_json)
      print(verdict);
    else if (!passes)
      print_text("not now: " + text_at(verdict, "why") + "\n");
    return passes ? ok : failed;
  } catch (const command_error& e) {
    fail_check(e);
  }
}

int cluster_level(const common& c, std::optional<bool> hold) {
  auto node = c.connect();
  if (hold) node.ask(wire::hold_level{*hold}, c.patience());
  const auto s = hold ? node.read_back(wire::get_status{}, c.patience()) : node.ask(wire::get_status{}, c.patience());
  const auto level = render::to_json(s.level);
  c.as_json ? print(level) : print_text(level_line(level, visible(s.node)));
  return ok;
}

int cluster_quotas(const common& c, std::optional<std::uint64_t> max_kv_keys,
                   std::optional<std::uint64_t> max_kv_bytes) {
  auto node = c.connect();
  const bool sets = max_kv_keys || max_kv_bytes;
  if (sets) node.ask(wire::set_kv_quotas{{max_kv_keys, max_kv_bytes}}, c.patience());
  const auto s = sets ? node.read_back(wire::get_status{}, c.patience()) : node.ask(wire::get_status{}, c.patience());
  if (s.quotas.empty())
    throw command_error(failed,
                        fmt::format("{} has no replica of the cluster's data: ask a member that has one", s.node),
                        errc::unavailable);
  const auto quotas = render::to_json(s).at("quotas");
  c.as_json ? print(quotas) : print_text(quota_table(quotas));
  return ok;
}

}  // namespace coterie::command
