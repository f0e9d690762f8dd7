// `coterie status` with its checks, and `coterie cluster level`. It must not depend on how the node is reached.
#include <algorithm>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands.hpp"
#include "connection/documents.hpp"
#include "connection/node_view.hpp"

namespace coterie::command {

namespace {

std::string level_line(const json& s) {
  const auto level = number_at(s, "level"), supported = number_at(s, "level_supported");
  if (level == 0) return "no feature level yet: the cluster is not formed\n";
  if (level >= supported) return fmt::format("feature level {}\n", level);
  const auto waits_for = texts_at(s, "level_waits_for");
  return fmt::format("feature level {}: {} waits for {}\n", level, supported,
                     waits_for.empty() ? "the leader" : fmt::format("{}", fmt::join(waits_for, ", ")));
}

std::string identity_line(const json& s) {
  const auto state = text_at(s, "state");
  return fmt::format("node {} ({})  {}, {}        cluster {}{}  view {}\n", text_at(s, "node"),
                     short_id_at(s, "node_id"), paint(colour_of(state), state),
                     flag_at(s, "ready") ? "ready" : "not ready", text_at(s, "cluster"),
                     value_at(s, "cluster_id").is_null() ? "" : fmt::format(" ({})", short_id_at(s, "cluster_id")),
                     number_at(s, "view_id"));
}

std::string consensus_lines(const json& s) {
  const auto voters = number_at(s, "voters");
  if (voters == 0) return flag_at(s, "ready") ? "no log: this node runs with --gossip-only\n" : "no log yet\n";
  const auto leader = text_at(s, "leader");
  const bool has_quorum = flag_at(s, "quorum");
  auto text =
      fmt::format("leader {}  term {}  commit {}  applied {}  quorum {}{} of {}", leader.empty() ? "none" : leader,
                  number_at(s, "term"), number_at(s, "commit_index"), number_at(s, "applied_index"),
                  has_quorum ? "" : "lost: ", number_at(s, "voters_in_contact"), voters);
  if (has_quorum && !value_at(s, "may_fail").is_null()) text += fmt::format(", {} may fail", number_at(s, "may_fail"));
  if (const auto reason = text_at(s, "leader_reason"); !reason.empty() && voters > 1) {
    text += fmt::format("\n{} leads: {}", leader, reason);
    if (const auto zone = text_at(s, "lead_zone"); !zone.empty()) text += fmt::format(" (lead-from {})", zone);
  }
  return text + "\n";
}

std::string role_line(const json& s) {
  if (text_at(s, "role").empty()) return {};
  auto text = "role " + text_at(s, "role");
  if (const auto parent = text_at(s, "parent"); !parent.empty())
    text += fmt::format("  fed by {} at depth {}", parent, number_at(s, "depth"));
  if (const auto children = number_at(s, "children"); children > 0) text += fmt::format("  feeds {}", children);
  return text + "\n";
}

std::string condition_lines(const json& s) {
  std::string text;
  for (const auto& c : value_at(s, "conditions")) {
    const auto level = text_at(c, "severity");
    const auto tone = level == "critical" ? colour::red : level == "notice" ? colour::none : colour::yellow;
    text += fmt::format("{} {} [{}]\n", paint(tone, level + ":"),
                        wire::message_of(text_at(c, "summary"), text_at(c, "remedy")), text_at(c, "code"));
  }
  if (s.contains("conditions")) return text;
  // This is the HTTP API of a node before version 0.6.0.
  for (const auto& w : texts_at(s, "warnings")) text += fmt::format("{} {}\n", paint(colour::yellow, "warning:"), w);
  return text;
}

std::string status_text(const json& s, const std::string& key_in_use) {
  auto text = identity_line(s) + consensus_lines(s) + role_line(s);
  if (!key_in_use.empty()) text += fmt::format("encrypts with {}\n", visible(key_in_use));
  if (const auto passive = texts_at(s, "passive"); !passive.empty())
    text += fmt::format("passive until coterie activate: {}\n", fmt::join(passive, ", "));
  if (const auto level = number_at(s, "level"); level > 0 && level < number_at(s, "level_supported"))
    text += level_line(s);
  const auto& counters = value_at(s, "counters");
  if (const auto slow = number_at(counters, "loop.slow_turns"); slow > 0)
    text += fmt::format("slow turns {}  longest {} ms: see the log\n", slow,
                        number_at(counters, "loop.longest_turn_us") / 1'000);
  return text + condition_lines(s);
}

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

int show_status(const common& c) {
  const auto view = open_view(c);
  view->prefer_quorum(c.timeout);
  const auto s = view->status(c.timeout);
  c.as_json ? print(s) : print_text(status_text(s, view->key_in_use(c.timeout)));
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
        complain(fmt::format("{} is not ready after {}: its state is {}{}", text_at(s, "node"), human(wait),
                             text_at(s, "state"), warnings_suffix(s)));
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
  const auto level = render::to_json(
      (hold ? node.read_back(wire::get_status{}, c.patience()) : node.ask(wire::get_status{}, c.patience())).level);
  c.as_json ? print(level) : print_text(level_line(level));
  return ok;
}

}  // namespace coterie::command
