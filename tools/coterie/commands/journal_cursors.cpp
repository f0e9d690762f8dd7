// The commands that show how far journal cursors are behind, and that repair or remove one.
#include <algorithm>
#include <chrono>
#include <string>
#include <tuple>
#include <vector>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "commands.hpp"
#include "commands/instance.hpp"
#include "connection/restarts.hpp"
#include "node/protocol.hpp"
#include "render/cluster.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

/// A node asks the others for their cursors only while somebody reads its overview, and at most once a second. This
/// waits briefly until the live members have answered.
template <class Request>
wire::services_info overview_with_cursors(client& node, const common& c, const Request& what) {
  constexpr ms recent{1'500}, pause{25};
  const auto members = node.ask(wire::get_members{}, c.patience()).members;
  const auto deadline = std::chrono::steady_clock::now() + recent;
  for (;; pause_for(pause)) {
    auto overview = node.ask(what, c.patience());
    const auto is_awaited = [&](const wire::member_info& m) {
      const auto age = overview.heard.find(m.name);
      return m.state == wire::member_standing::alive && (age == overview.heard.end() || ms(age->second) > recent);
    };
    if (overview.journals == 0 || std::ranges::none_of(members, is_awaited) ||
        std::chrono::steady_clock::now() >= deadline)
      return overview;
  }
}

std::vector<wire::node_cursor> cursors_in(const wire::journal_info& j) {
  auto all = j.cursors;
  all.insert(all.end(), j.consumers.begin(), j.consumers.end());
  return all;
}

std::string lag_text(const wire::node_cursor& c) {
  return fmt::format("{}{}{}", c.is_estimate ? "~" : "", c.behind, c.has_gap ? " (gap)" : "");
}

std::string largest_lags(std::vector<wire::node_cursor> cursors) {
  constexpr std::size_t shown = 3;
  sort_by(cursors, [](const wire::node_cursor& c) {
    return std::tuple_cat(std::tuple(!c.has_gap, ~c.behind), std::tie(c.instance, c.node, c.consumer));
  });
  std::string text;
  for (std::size_t i = 0; i < std::min(cursors.size(), shown); ++i) {
    const auto& c = cursors[i];
    text += fmt::format("{}{}{}{}{}: {}", i == 0 ? "" : ", ", c.consumer, c.consumer.empty() ? "" : " on ", c.node,
                        c.instance, lag_text(c));
  }
  return text.empty() ? "-" : text;
}

/// Returns all cursors of the journal, beginning with the node's own named consumers.
std::vector<wire::node_cursor> cursors_of(const std::string& journal, client& node, const common& c) {
  const auto status = node.ask(wire::get_status{}, c.patience());
  std::vector<wire::node_cursor> all;
  for (const auto& j : overview_with_cursors(node, c, wire::get_cursors{journal}).first_journals) all = cursors_in(j);
  if (all.empty())  // The journal may not exist yet.
    for (const auto& x : node.ask(wire::list_consumers{journal}, c.patience()).consumers)
      all.push_back({.node = status.node, .id = x.cursor, .behind = x.count, .consumer = x.name});
  for (auto& x : all) {
    if (!x.is_estimate || x.has_gap) continue;
    const auto page = node.ask(wire::read_journal{journal, x.id, 1}, c.patience());
    x.behind = page.list.size() + page.behind;
    x.is_estimate = false;
  }
  sort_by(all, [&](const wire::node_cursor& x) {
    return std::tuple_cat(std::tuple(x.node != status.node, x.consumer.empty()),
                          std::tie(x.instance, x.node, x.consumer));
  });
  return all;
}

wire::edit_instance_cursor edit_of(const cursor_name& x, machine::cursor_edit what) {
  return {{instance_named(x.instance), x.journal, x.consumer, what}};
}

void print_change(const common& c, const cursor_name& x, const char* change) {
  if (!c.as_json) return;
  json j{{"journal", x.journal}, {"consumer", x.consumer.empty() ? json() : json(x.consumer)}, {change, true}};
  if (!x.instance.empty()) j["instance"] = x.instance;
  print(j);
}

}  // namespace

int journal_list(const common& c) {
  auto node = c.connect();
  const auto overview = overview_with_cursors(node, c, wire::get_services{});
  const auto& listed = overview.first_journals;
  if (c.as_json) {
    auto items = json::array();
    for (const auto& j : listed) items.push_back(render::to_json(j));
    print(json{{"total", overview.journals}, {"journals", std::move(items)}});
    return ok;
  }
  table t({"JOURNAL", "LAST ENTRY", "RETAINED", "LAG"});
  for (const auto& j : listed)
    t.add({j.name, fmt::to_string(j.last), fmt::to_string(j.retained), largest_lags(cursors_in(j))});
  print_text(t.text());
  if (listed.size() < overview.journals)
    complain(fmt::format("only {} of {} journals are listed: inspect another one with coterie journal consumers NAME",
                         listed.size(), overview.journals));
  return ok;
}

int journal_consumers(const common& c, const std::string& name) {
  auto node = c.connect();
  const auto all = cursors_of(name, node, c);
  if (c.as_json) {
    auto items = json::array();
    for (const auto& x : all) {
      json item{{"name", x.consumer.empty() ? "-" : x.consumer}, {"cursor", x.id}, {"count", x.behind}};
      item.update(render::to_json(x));
      item.erase("consumer");
      item.erase("behind");
      items.push_back(std::move(item));
    }
    print(items);
    return ok;
  }
  table t({"CONSUMER", "CURSOR", "COUNT", "OLDEST", "OWNER"});
  for (const auto& x : all)
    t.add({x.consumer.empty() ? "-" : x.consumer, fmt::to_string(x.id),
           fmt::format("{}{}", x.is_estimate ? "~" : "", x.behind),
           x.has_gap       ? "expired"
           : x.behind == 0 ? "-"
                           : human(x.waited),
           x.instance.empty() ? "node " + x.node : "instance " + x.instance});
  print_text(t.text());
  return ok;
}

int journal_remove_cursor(const common& c, const cursor_name& x) {
  auto node = c.connect();
  if (x.instance.empty())
    node.ask(wire::remove_consumer{x.journal, x.consumer}, c.patience());
  else
    node.ask(edit_of(x, machine::cursor_edit::remove), c.patience());
  print_change(c, x, "removed");
  return ok;
}

int journal_skip_gap(const common& c, const cursor_name& x) {
  auto node = c.connect();
  if (x.instance.empty())
    node.ask(wire::skip_gap{x.journal, x.consumer}, c.patience());
  else
    node.ask(edit_of(x, machine::cursor_edit::skip_gap), c.patience());
  print_change(c, x, "skipped");
  return ok;
}

}  // namespace coterie::command
