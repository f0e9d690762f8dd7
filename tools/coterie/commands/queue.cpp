// Queues from the shell: all but `queue work`.
#include "commands/queue.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands/line_import.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

[[noreturn]] void no_such_queue(const std::string& name) {
  throw command_error(failed, fmt::format("there is no queue '{}': see coterie queue list", name), errc::not_found);
}

std::optional<wire::queue_info> find_queue(const common& c, client& node, const std::string& name) {
  auto all = node.ask(wire::list_queues{name}, c.patience()).queues;
  return all.empty() ? std::nullopt : std::optional(std::move(all.front()));
}

wire::queue_info existing_queue(const common& c, client& node, const std::string& name) {
  auto q = find_queue(c, node, name);
  if (!q) no_such_queue(name);
  return std::move(*q);
}

/// By id, a page at a time.
void each_aside(const common& c, client& node, const std::string& name, std::uint64_t max,
                const std::function<void(const wire::queue_entry&)>& take) {
  constexpr std::uint64_t a_page = 1'000;
  for (wire::list_aside next{name}; max > 0;) {
    next.max = static_cast<std::uint32_t>(std::min(max, a_page));
    const auto page = node.ask(next, c.patience());
    for (const auto& e : page.entries) take(e);
    if (!page.more) return;
    max -= page.entries.size();
    next.after = page.next;
  }
}

std::string text_of_options(const machine::queue_options& o) {
  return fmt::format(
      "attempts  {}, with backoff from {} to {}\n"
      "keys      are remembered for {}\n"
      "limits    {} entries, {} bytes\n"
      "warns     beyond {} entries, or {}\n",
      o.attempts, human(o.pause), human(o.longest_pause), human(o.key_window), o.most_entries, o.most_bytes,
      o.warn_length, human(o.warn_age));
}

std::string text_of_numbers(const wire::queue_info& q) {
  return fmt::format(
      "queue     {}\n"
      "length    {}: {} due{}, {} behind others of their group, {} later\n"
      "taken     {}, of {} slots\n"
      "aside     {}\n"
      "bytes     {}\n"
      "so far    {} added, {} done, {} failed, {} expired; {:.1f} done a second\n",
      visible(q.name), q.length(), q.due, q.due > 0 ? " for up to " + human(q.oldest) : "", q.behind, q.later, q.taken,
      q.places, q.aside, q.bytes, q.totals.added, q.totals.done, q.totals.failed, q.totals.expired, q.rate);
}

std::string text_of_warning(const wire::queue_info& q) {
  return q.warning.empty() ? "" : paint(colour::yellow, "warning: " + visible(q.warning)) + "\n";
}

std::string beginning_of(const std::string& text, std::size_t size) {
  return cut(text, size) + (text.size() > size ? "..." : "");
}

void show_queue_as_json(const common& c, client& node, const wire::queue_info& q, std::uint64_t max) {
  auto here = json::array(), aside = json::array();
  for (const auto& r : q.here)
    here.push_back({{"id", r.id}, {"attempt", r.attempt}, {"began", rfc3339(r.began)}, {"progress", r.progress}});
  each_aside(c, node, q.name, max, [&](const auto& e) { aside.push_back(to_json(q.name, e)); });
  auto j = to_json(q);
  j["running_here"] = std::move(here);
  j["entries_aside"] = std::move(aside);
  print(j);
}

}  // namespace

client connect_for_queues(const common& c) {
  return c.connect_since(level_with::queues, "this node's version does not support queues: upgrade it");
}

int queue_add(const common& c, const std::string& name, const machine::queue_item& item) {
  const bool by_lines = item.message == "-";
  if (by_lines && !item.key.empty())
    throw command_error(wrong_usage,
                        "--idempotency-key (--key) identifies a single entry, so it cannot be combined with the "
                        "argument '-', which reads one entry per line from standard input");
  auto node = connect_for_queues(c);
  std::ptrdiff_t empty_lines = 0;
  const auto add = [&](const std::vector<std::string>& messages) {
    empty_lines += std::count(messages.begin(), messages.end(), "");
    wire::add_entries batch{name, std::vector(messages.size(), item)};
    for (std::size_t i = 0; i < messages.size(); ++i) batch.items[i].message = messages[i];
    return node.ask(std::move(batch), c.patience()).ids;
  };
  if (!by_lines) {
    const auto id = add({item.message}).front();
    c.as_json ? print(json{{"id", id}}) : print_text(fmt::format("{}\n", id));
    return ok;
  }
  import_lines(add, c.as_json);
  if (empty_lines > 0)
    complain(fmt::format("empty lines became entries with an empty message: {} in all", empty_lines));
  return ok;
}

int queue_list(const common& c) {
  const auto all = connect_for_queues(c).ask(wire::list_queues{}, c.patience()).queues;
  if (c.as_json) {
    auto r = json::array();
    for (const auto& q : all) r.push_back(to_json(q));
    print(r);
    return ok;
  }
  table t({"QUEUE", "LENGTH", "DUE", "LATER", "TAKEN", "PLACES", "ASIDE", "OLDEST", "DONE/S"});
  std::string warnings;
  for (const auto& q : all) {
    t.add({q.name, std::to_string(q.length()), std::to_string(q.due), std::to_string(q.later), std::to_string(q.taken),
           std::to_string(q.places), std::to_string(q.aside), q.due > 0 ? human(q.oldest) : "-",
           fmt::format("{:.1f}", q.rate)});
    warnings += text_of_warning(q);
  }
  print_text(t.text() + warnings);
  return ok;
}

int queue_show(const common& c, const std::string& name, std::uint64_t max) {
  auto node = connect_for_queues(c);
  const auto q = existing_queue(c, node, name);
  if (c.as_json) {
    show_queue_as_json(c, node, q, max);
    return ok;
  }
  print_text(text_of_numbers(q) + text_of_options(q.options) + text_of_warning(q));
  table here({"RUNS HERE", "ATTEMPT", "FOR", "PROGRESS"});
  for (const auto& r : q.here)
    here.add({std::to_string(r.id), std::to_string(r.attempt), human(wall_now() - r.began), r.progress});
  if (!q.here.empty()) print_text("\n" + here.text());
  if (q.aside == 0 || max == 0) return ok;
  table aside({"ASIDE", "CREATED", "ATTEMPTS", "TYPE", "MESSAGE", "ERROR"});
  each_aside(c, node, name, max, [&](const wire::queue_entry& e) {
    aside.add({std::to_string(e.id), human(e.created), std::to_string(e.attempt), beginning_of(e.item.type, 30),
               beginning_of(e.item.message, 40), e.error});
  });
  print_text("\n" + aside.text());
  return ok;
}

int queue_order(const common& c, const std::string& name, machine::entry_order what,
                const std::vector<std::uint64_t>& ids) {
  const bool retries = what == machine::entry_order::retry;
  auto node = connect_for_queues(c);
  existing_queue(c, node, name);
  std::vector<std::uint64_t> done, missing, taken;
  const auto order = [&](std::uint64_t id) {
    try {
      const bool was_there = node.ask(wire::order_entry{name, id, what}, c.patience()).is;
      (was_there ? done : missing).push_back(id);
    } catch (const command_error& e) {
      if (e.code() != errc::held) throw;
      taken.push_back(id);
    }
  };
  try {
    for (const auto id : ids) order(id);
    if (ids.empty())
      each_aside(c, node, name, std::numeric_limits<std::uint64_t>::max(), [&](const auto& e) { order(e.id); });
  } catch (const command_error& e) {
    if (done.empty()) throw;
    throw partly_done(e, fmt::format("it {} {} of the entries", retries ? "retried" : "removed", done.size()));
  }
  if (c.as_json)
    print(json{{"queue", name}, {retries ? "retried" : "removed", done}});
  else
    print_text(fmt::format("{} {} {}\n", done.size(), done.size() == 1 ? "entry is" : "entries are",
                           retries ? "ready again" : "removed"));
  if (ids.empty()) return ok;  // somebody else was sooner with the others
  if (!missing.empty())
    throw command_error(failed,
                        fmt::format("{} has no entry {}{}: see coterie queue show {}", name, fmt::join(missing, ", "),
                                    retries ? " among its dead letters" : "", name),
                        errc::not_found);
  if (!taken.empty())
    throw command_error(held,
                        fmt::format("a worker is processing entry {}: wait until it completes, or stop the worker",
                                    fmt::join(taken, ", ")));
  return ok;
}

int queue_drop(const common& c, const std::string& name) {
  if (!connect_for_queues(c).ask(wire::drop_queue{name}, c.patience()).is) no_such_queue(name);
  if (c.as_json)
    print(json{{"queue", name}, {"dropped", true}});
  else
    print_text(fmt::format("{} is removed, with all its entries\n", visible(name)));
  return ok;
}

int queue_set(const common& c, const std::string& name, const queue_changes& changes) {
  auto node = connect_for_queues(c);
  auto o = find_queue(c, node, name).value_or(wire::queue_info{}).options;
  for (const auto& change : changes) change(o);
  node.ask(wire::set_queue{name, o}, c.patience());
  if (c.as_json)
    print(json{{"queue", name}, {"options", to_json(o)}});
  else
    print_text(text_of_options(o));
  return ok;
}

}  // namespace coterie::command
