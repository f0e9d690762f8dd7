// Lists the entries of a queue, looks one up, and waits for its result.
#include "commands/queue_entries.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "connection/restarts.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

std::string entry_state_text(const wire::entry_status& s) {
  return fmt::format("{}{}", machine::entry_state_names.at(static_cast<std::size_t>(s.state)),
                     s.stopping ? " (stopping)" : "");
}

wire::entry_status existing_entry(const common& c, client& node, const std::string& name, std::uint64_t id) {
  if (auto s = find_entry(c, node, name, id)) return std::move(*s);
  const auto ttl = existing_queue(c, node, name).controls.result_ttl;
  throw command_error(
      failed,
      fmt::format("{} has no entry {}: it may have been removed, and finished entries are kept {}", name, id,
                  ttl == ms(0) ? "only with 'coterie queue set --result-ttl'" : "for " + human(ttl)),
      errc::not_found);
}

/// Prints one page at a time, so that a listing of any length needs little memory.
bool print_entries_as_json(const common& c, client& node, const std::string& name, const entry_listing& listing) {
  return each_entry_page(c, node, name, listing, [&](const auto& page) {
    std::string lines;
    for (const auto& s : page) lines += json_text(to_json(name, s));
    print_text(lines);
  });
}

/// A long listing becomes several tables, for the same reason.
bool print_entries_as_tables(const common& c, client& node, const std::string& name, const entry_listing& listing) {
  constexpr std::size_t rows_per_table = 10'000;
  const table heading({"ID", "STATE", "ATTEMPT", "CREATED", "TYPE", "GROUP", "WORKER", "MESSAGE", "PROGRESS", "ERROR"});
  const auto cell = [](const std::string& text, std::size_t size) {
    return text.empty() ? "-" : beginning_of(text, size);
  };
  auto t = heading;
  std::size_t rows = 0;
  const bool more = each_entry_page(c, node, name, listing, [&](const std::vector<wire::entry_status>& page) {
    for (const auto& s : page) {
      if (rows != 0 && rows % rows_per_table == 0) print_text(std::exchange(t, heading).text());
      ++rows;
      const auto& e = s.entry;
      t.add({std::to_string(e.id), entry_state_text(s), std::to_string(e.attempt), human(e.created),
             cell(e.item.type, 30), cell(e.item.group, 30), cell(s.worker, 40), cell(e.item.message, 40),
             cell(s.progress, 30), cell(e.error, 100)});
    }
  });
  print_text(t.text());
  return more;
}

std::string text_of_entry(const wire::entry_status& s) {
  std::string text;
  const auto add = [&](const char* label, const std::string& value) {
    if (!value.empty()) text += fmt::format("{:<13}{}\n", label, visible(value));
  };
  const auto& e = s.entry;
  add("entry", std::to_string(e.id));
  add("state", entry_state_text(s));
  add("type", e.item.type);
  add("key", e.item.key);
  add("group", e.item.group);
  add("priority", std::to_string(e.item.priority));
  add("attempt",
      e.item.attempts != 0 ? fmt::format("{} of {}", e.attempt, e.item.attempts) : std::to_string(e.attempt));
  if (const auto times = e.postponements.value_or(0)) add("postponed", std::to_string(times));
  if (s.losses != 0) add("workers lost", std::to_string(s.losses));
  if (e.item.handler_timeout != ms(0)) add("timeout", human(e.item.handler_timeout));
  for (const auto& [label, time] :
       {std::pair("created", e.created), {"ready", s.due}, {"started", s.started}, {"finished", s.finished}})
    if (time != wall_time()) add(label, human(time));
  add("worker", s.worker);
  add("traceparent", e.item.traceparent);
  add("message", e.item.message);
  add("progress", s.progress);
  add("error", e.error);
  add("result", s.result);
  return text;
}

/// Lists the unsuccessful deliveries, and then the stack and the causes of the last one that has them.
std::string text_of_history(const wire::entry_history& history) {
  if (history.attempts.empty()) return {};
  table t({"ATTEMPT", "OUTCOME", "FINISHED", "TOOK", "WORKER", "ERROR"});
  std::string details;
  for (const auto& a : history.attempts) {
    t.add({std::to_string(a.attempt),
           std::string(machine::attempt_outcome_names.at(static_cast<std::size_t>(a.outcome))), human(a.finished),
           a.started == wall_time() ? "-" : human(a.finished - a.started), a.worker, beginning_of(a.error, 100)});
    if (!a.failure.empty())
      details = fmt::format("\nattempt {} raised {}", a.attempt, visible(machine::stack_trace_of(a.failure), "\n\t"));
  }
  return "\n" + t.text() + details;
}

}  // namespace

bool each_entry_page(const common& c, client& node, const std::string& name, const entry_listing& listing,
                     const std::function<void(const std::vector<wire::entry_status>&)>& take) {
  constexpr std::uint64_t page_size = 1'000;
  wire::list_entries next{.queue = name, .filter = listing.filter, .newest_first = listing.newest_first};
  for (auto left = listing.max; left > 0 && !next.filter.range.empty();) {
    next.max = static_cast<std::uint32_t>(std::min(left, page_size));
    const auto page = node.ask(next, c.patience());
    if (!page.entries.empty()) take(page.entries);
    left -= page.entries.size();
    next.filter.range = page.rest;
  }
  return !next.filter.range.empty();
}

std::optional<wire::entry_status> find_entry(const common& c, client& node, const std::string& name, std::uint64_t id) {
  auto found = node.ask(wire::list_entries{name, {wire::entry_range::of(id)}, 1}, c.patience()).entries;
  return found.empty() ? std::nullopt : std::optional(std::move(found.front()));
}

wire::entry_status await_entry(const common& c, const std::string& name, std::uint64_t id, std::optional<ms> max_wait) {
  constexpr ms longest_poll(10'000), retry_interval(250);
  const auto began = in(ms(0));
  const auto left = [&] { return max_wait.value_or(ms::max()) - std::chrono::floor<ms>(in(ms(0)) - began); };
  // The first request does not wait, and its errors are final. They include a feature level that is too low.
  for (bool is_first = true; is_first || left() > ms(0); is_first = false) {
    try {
      auto node = c.connect();
      const auto wait = is_first ? ms(0) : std::clamp(left(), ms(0), longest_poll);
      node.ask(wire::wait_entry{name, id, wait}, wait + c.patience());
      if (auto s = existing_entry(c, node, name, id); is_final(s.state)) return s;
    } catch (const command_error& e) {
      if (is_first || !(will_pass(e) || e.exit_status() == no_node || e.code() == errc::closed)) throw;
      pause_for(retry_interval);
    }
  }
  throw command_error(
      timed_out,
      fmt::format("entry {0} did not finish in time: keep waiting with coterie queue wait {1} {0}", id, name));
}

int print_entry_result(const common& c, const std::string& name, const wire::entry_status& s) {
  if (c.as_json)
    print(to_json(name, s));
  else if (!s.result.empty())
    print_data(s.result + (stdout_is_terminal() && !s.result.ends_with('\n') ? "\n" : ""));
  if (const auto discarded = wire::discarded_result(name, s)) raise(*discarded);
  if (s.state == machine::entry_state::completed) return ok;
  const auto& e = s.entry;
  throw command_error(failed, fmt::format("entry {} is {}{}", e.id, entry_state_text(s),
                                          e.error.empty() ? "" : "; its last error was: " + visible(e.error)));
}

int queue_entries(const common& c, const std::string& name, const entry_listing& listing) {
  auto node = c.connect();
  existing_queue(c, node, name);
  if ((c.as_json ? print_entries_as_json : print_entries_as_tables)(c, node, name, listing))
    complain(fmt::format("more than {} entries may match: raise --max, or use --all", listing.max));
  return ok;
}

int queue_entry(const common& c, const std::string& name, std::uint64_t id) {
  auto node = c.connect();
  const auto s = existing_entry(c, node, name, id);
  const auto history =
      s.has_history ? node.ask(wire::get_entry_history{name, id}, c.patience()) : wire::entry_history();
  c.as_json ? print(to_json(name, s, history)) : print_text(text_of_entry(s) + text_of_history(history));
  return ok;
}

}  // namespace coterie::command
