// Lists, watches and administers the application instances that have a client session.
#include <algorithm>
#include <iterator>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands.hpp"
#include "commands/instance.hpp"
#include "connection/restarts.hpp"
#include "services/clients/protocol.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

std::vector<wire::client_info> read_instances(const common& c, const std::string& application) {
  auto node = c.connect();
  std::vector<wire::client_info> all;
  for (wire::list_clients request{application};; request.after = all.back().session) {
    auto page = node.ask(request, c.patience());
    std::ranges::move(page.clients, std::back_inserter(all));
    if (!page.has_more) return all;
  }
}

std::string list_cell(const std::vector<std::string>& names) {
  return names.empty() ? "-" : fmt::format("{}", fmt::join(names, ","));
}

void print_instances(const common& c, const std::vector<wire::client_info>& all, bool is_stream) {
  auto items = json::array();
  table t({"INSTANCE", "SESSION", "STATE", "ADDRESS", "ENTRIES", "RUNS", "LOCKS", "TAGS"});
  for (const auto& one : all) {
    items.push_back(to_json(one));
    std::vector<std::string> tags;
    tags.reserve(one.tags.size());
    for (const auto& [key, value] : one.tags) tags.push_back(fmt::format("{}={}", key, value));
    t.add({fmt::format("{}/{}", one.instance.application, one.instance.name), std::to_string(one.session.value),
           table::state(items.back()["state"].get<std::string>()), one.endpoint.empty() ? "-" : one.endpoint,
           std::to_string(one.entries), std::to_string(one.runs), list_cell(one.locks), list_cell(tags)});
  }
  if (!c.as_json) return print_text(t.text() + (is_stream ? "\n" : ""));
  is_stream ? print_line(items) : print(items);
}

}  // namespace

int instance_list(const common& c, const std::string& application) {
  print_instances(c, read_instances(c, application), false);
  return ok;
}

// The list is read on a second connection, because waiting for a response would discard the notifications.
int instance_watch(const common& c, const std::string& application) {
  bool has_printed = false;
  const auto try_print = [&] {
    try {
      print_instances(c, read_instances(c, application), true);
      has_printed = true;
      return true;
    } catch (const command_error& e) {
      if (!has_printed || !will_pass(e)) throw;
      return false;
    }
  };
  const auto watch = [&](client& node) -> int {
    node.send(wire::watch_clients{application});
    for (;;) {
      node.next_of<wire::done>();
      // One read covers all notifications that have arrived.
      while (const auto more = node.poll())
        if (const auto* f = get_if<failure>(&more->what)) raise(*f);
      while (!try_print()) pause_for(ms(250));
    }
  };
  return through_restarts(c, {.after_hang_up = true}, watch);
}

machine::instance_id instance_named(const std::string& path) {
  const auto slash = path.find('/');
  if (slash == std::string::npos)
    throw command_error(wrong_usage,
                        fmt::format("'{}' must have the form APPLICATION/INSTANCE: see coterie instances", path));
  return {path.substr(0, slash), path.substr(slash + 1)};
}

int instance_set_passive(const common& c, const std::string& path, bool passive) {
  const auto id = instance_named(path);
  c.connect().ask(wire::set_instance_state{{id, passive}}, c.patience());
  if (c.as_json)
    print({{"application", id.application}, {"instance", id.name}, {"passive", passive}});
  else
    print_text(fmt::format("{} was {}\n", visible(path), passive ? "passivated" : "activated"));
  return ok;
}

int instance_prune(const common& c, const std::string& application, ms unused_for) {
  const auto count = c.connect().ask(wire::prune_instances{{application, unused_for}}, c.patience()).count;
  if (c.as_json)
    print({{"pruned", count}});
  else
    print_text(fmt::format("the journal cursors of {} instance{} were removed\n", count, count == 1 ? "" : "s"));
  return ok;
}

int instance_revoke(const common& c, std::uint64_t session) {
  c.connect().ask(wire::revoke_session{session_epoch(session)}, c.patience());
  if (c.as_json)
    print({{"session", session}, {"revoked", true}});
  else
    print_text(fmt::format("session {} was revoked; its locks and work are freed when its lease expires\n", session));
  return ok;
}

}  // namespace coterie::command
