// `coterie members` and `coterie cluster voters`. It must not depend on how the node is reached.
#include <algorithm>
#include <cstdio>
#include <iterator>
#include <map>
#include <set>
#include <thread>
#include <tuple>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "commands.hpp"
#include "connection/documents.hpp"
#include "connection/node_view.hpp"
#include "shell/screen.hpp"

namespace coterie::command {

namespace {

// ---- filters -------------------------------------------------------------------------------------------------------

bool passes_filter(const json& member, const member_filter& filter) {
  const auto has_state = [&](const std::string& state) {
    return state == "passive" || state == "stopped" ? flag_at(member, state) : text_at(member, "state") == state;
  };
  const auto has_role = [&](const std::string& role) {
    return role == "leader" ? flag_at(member, "leader") : text_at(member, "role") == role;
  };
  const auto has_tag = [&](const std::string& tag) {
    const auto equals = tag.find('=');
    const auto& value = value_at(value_at(member, "tags"), tag.substr(0, equals));
    return equals == tag.npos ? !value.is_null() : value == tag.substr(equals + 1);
  };
  return (filter.states.empty() || std::ranges::any_of(filter.states, has_state)) &&
         (filter.roles.empty() || std::ranges::any_of(filter.roles, has_role)) &&
         std::ranges::all_of(filter.tags, has_tag);
}

json select_members(const json& all, const member_filter& filter) {
  auto selected = json::array();
  std::copy_if(all.begin(), all.end(), std::back_inserter(selected),
               [&](const json& member) { return passes_filter(member, filter); });
  return selected;
}

// ---- text ----------------------------------------------------------------------------------------------------------

std::string shown_state(const json& member) {
  return flag_at(member, "stopped") ? "stopped" : text_at(member, "state");
}

table::cell state_cell(const json& member) {
  auto cell = table::state(shown_state(member));
  if (flag_at(member, "passive")) cell.text += ", passive";
  return cell;
}

table::cell role_cell(const json& member) {
  if (flag_at(member, "leader")) return {"leader", colour::bold};
  const auto role = text_at(member, "role");
  return role.empty() ? "-" : role;
}

table::cell lag_cell(const json& member) {
  if (!value_at(member, "lag").is_number()) return "-";
  const auto lag = number_at(member, "lag");
  return {std::to_string(lag), lag > 0 ? colour::yellow : colour::none};
}

std::string members_table(const json& selected) {
  table t({"NODE", "ID", "ADDRESS", "STATE", "ROLE", "LAG", "RTT", "SINCE", "VERSION", "TAGS"});
  const auto now = wall_now();
  for (const auto& m : selected) {
    std::string tags;
    for (const auto& tag : value_at(m, "tags").items())
      tags += fmt::format("{}{}={}", tags.empty() ? "" : " ", tag.key(), printable(tag.value()));
    const auto& rtt_ms = value_at(m, "rtt_ms");
    const auto since = parse_rfc3339(text_at(m, "since"));
    t.add({text_at(m, "name"), short_id_at(m, "id"), text_at(m, "address"), state_cell(m), role_cell(m), lag_cell(m),
           rtt_ms.is_number() ? fmt::format("{:.2f} ms", rtt_ms.get<double>()) : "-",
           since ? human(std::max(now - *since, ms(0))) : "-", text_at(m, "version"), tags});
  }
  return t.text();
}

/// Lists the broken links that have a selected member at either end. Both ends may describe a link with the same text.
std::string broken_links_text(const json& all, const json& selected) {
  std::set<std::string> names, links;
  for (const auto& m : selected) names.insert(text_at(m, "name"));
  for (const auto& m : all)
    for (const auto& link : value_at(m, "broken_links"))
      if (names.contains(text_at(m, "name")) || names.contains(text_at(link, "to")))
        links.insert(text_at(link, "text"));
  if (links.empty()) return {};
  auto text = fmt::format("\n{}\n", paint(colour::red, "Broken links:"));
  for (const auto& link : links) text += fmt::format("  {}\n", link);
  return text;
}

/// Lists the selected members by the codes of their conditions.
std::string conditions_text(const json& selected) {
  std::map<std::string, std::vector<std::string>> names;
  for (const auto& m : selected)
    for (const auto& code : texts_at(m, "conditions")) names[code].push_back(text_at(m, "name"));
  if (names.empty()) return {};
  std::string text = "\nConditions, which coterie status explains:\n";
  for (const auto& [code, who] : names) text += fmt::format("  {}: {}\n", code, wire::some_names(who));
  return text;
}

// Scripts search the standard output for a member's row, so the conditions go to standard error.
void print_members(const common& c, const json& all, const member_filter& filter) {
  const auto selected = select_members(all, filter);
  if (c.as_json) return print(selected);
  print_text(members_table(selected) + broken_links_text(all, selected));
  std::fputs(conditions_text(selected).c_str(), stderr);
}

// ---- --wait --------------------------------------------------------------------------------------------------------

/// A passive node is never ready, but it has finished starting.
bool has_started(const json& s) {
  const auto state = text_at(s, "state");
  return flag_at(s, "ready") || (flag_at(s, "quorum") && (state == "passive" || state == "passivating"));
}

/// Returns why the wait for `count` members is not over, or an empty string.
std::string unmet_condition(const json& all, const json& s, std::uint32_t count, member_filter filter) {
  const bool is_filtered = !filter.empty(), waits_for_start = filter.states.empty();
  if (waits_for_start) filter.states = {"alive", "suspect"};
  const auto found = select_members(all, filter).size();
  if (found >= count && (!waits_for_start || has_started(s))) return {};
  return fmt::format("the wait for members timed out; {} of {} members {}{}", found, count,
                     is_filtered ? "match the filter" : "are alive",
                     found < count ? "" : fmt::format(", but {} is not ready", text_at(s, "node")));
}

/// Returns the members once the condition holds. It also waits for the node to start.
json await_members(const common& c, std::uint32_t count, const member_filter& filter) {
  const auto until = in(c.timeout);
  const auto remaining = [&](ms at_least) {
    return std::max(std::chrono::ceil<ms>(until - std::chrono::steady_clock::now()), at_least);
  };
  for (std::unique_ptr<node_view> view;; std::this_thread::sleep_for(ms(100))) {
    std::string why;
    try {
      if (!view) view = open_view(c, api_fallback::refused);
      if (filter.empty()) why = view->await_agreement(count, remaining(ms(100)));
      const auto s = view->status(remaining(ms(1'000)));
      auto all = view->members(remaining(ms(1'000)));
      if (why.empty()) why = unmet_condition(all, s, count, filter);
      if (why.empty()) return all;
      const auto warnings = warnings_suffix(s);
      why += warnings.empty() ? ": see coterie status" : warnings;
    } catch (const command_error& e) {
      if (!is_outage(e) || remaining(ms(0)) == ms(0)) throw;
      continue;
    }
    if (remaining(ms(0)) == ms(0)) throw command_error(timed_out, why);
  }
}

// ---- --watch -------------------------------------------------------------------------------------------------------

/// Prints the members every second. `all` is the first list.
[[noreturn]] void stream_members(const common& c, node_view& view, json all, const member_filter& filter) {
  for (outage_notices notices;; std::this_thread::sleep_for(ms(1'000))) {
    try {
      if (all.is_null()) all = view.members(c.timeout);
      notices.recovered();
      const auto selected = select_members(all, filter);
      if (c.as_json)
        print_line(selected);
      else
        print_text(members_table(selected) + broken_links_text(all, selected) + conditions_text(selected) + "\n");
      all = nullptr;
    } catch (const command_error& e) {
      if (!is_outage(e)) throw;
      notices.lost(e);
    }
  }
}

/// Returns the counts by state, and a table that begins with the members in trouble, because the screen may cut it off.
std::string members_overview(const json& selected) {
  std::map<std::string, std::size_t> counts;
  for (const auto& m : selected) ++counts[visible(shown_state(m))];
  std::string text;
  for (const auto& [state, count] : counts) text += fmt::format("{}{} {}", text.empty() ? "" : ", ", count, state);
  std::vector<json> sorted(selected.begin(), selected.end());
  sort_by(sorted, [](const json& m) {
    const auto state = text_at(m, "state");
    return std::tuple(state == "left", state == "alive", flag_at(m, "stopped"), value_at(m, "conditions").empty(),
                      value_at(m, "broken_links").empty());
  });
  return fmt::format("Members: {}\n\n{}", text.empty() ? "none" : text, members_table(sorted));
}

/// Redraws the terminal every second. During an outage, the last list stays visible below the reason.
[[noreturn]] void redraw_members(const common& c, node_view& view, json all, const member_filter& filter) {
  auto updated = clock_of(wall_now());
  for (std::string outage;;) {
    const auto self = std::find_if(all.begin(), all.end(), [](const json& m) { return flag_at(m, "self"); });
    const auto source = self != all.end() ? text_at(*self, "name") : "the node";
    const auto heading = outage.empty()
                             ? fmt::format("Reported by {} at {} UTC. Press Ctrl-C to exit.", source, updated)
                             : paint(colour::red, fmt::format("No response since {} UTC: {}", updated, outage));
    const auto selected = select_members(all, filter);
    redraw_screen(heading + "\n" + members_overview(selected),
                  conditions_text(selected) + broken_links_text(all, selected));
    std::this_thread::sleep_for(ms(1'000));
    try {
      all = view.members(c.timeout);
      updated = clock_of(wall_now());
      outage.clear();
    } catch (const command_error& e) {
      if (!is_outage(e)) throw;
      outage = visible(e.what());
    }
  }
}

}  // namespace

int members(const common& c, const members_options& o) {
  if (o.wait) print_members(c, await_members(c, *o.wait, o.filter), o.filter);
  if (o.wait && !o.watch) return ok;
  const auto view = open_view(c);
  view->prefer_quorum(c.timeout);
  auto all = view->members(c.timeout);
  if (o.watch && !c.as_json && stdout_is_terminal()) redraw_members(c, *view, std::move(all), o.filter);
  if (o.watch) stream_members(c, *view, std::move(all), o.filter);
  print_members(c, all, o.filter);
  return ok;
}

int cluster_voters(const common& c) {
  std::vector<json> listed;
  const auto view = open_view(c);
  view->prefer_quorum(c.timeout);
  for (auto& m : view->members(c.timeout)) {
    const auto role = text_at(m, "role");
    if (!role.empty() && (role != "observer" || text_at(m, "state") != "left")) listed.push_back(std::move(m));
  }
  // Voters come first, then standbys, and then observers by their depth in the relay tree.
  sort_by(listed, [](const json& m) {
    return std::pair(wire::parse_state<wire::member_role>(text_at(m, "role")), number_at(m, "depth"));
  });
  if (c.as_json) {
    print(listed);
    return ok;
  }
  table t({"NODE", "ROLE", "ZONE", "STATE", "LAG", "FED BY", "ADDRESS"});
  for (const auto& m : listed) {
    const auto zone = text_at(value_at(m, "tags"), "zone"), parent = text_at(m, "parent");
    t.add({text_at(m, "name"), role_cell(m), zone.empty() ? "-" : zone, state_cell(m), lag_cell(m),
           parent.empty() ? "-" : fmt::format("{} ({})", parent, number_at(m, "depth")), text_at(m, "address")});
  }
  print_text(t.text());
  return ok;
}

}  // namespace coterie::command
