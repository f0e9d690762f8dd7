// The commands that add entries, and that show or configure a whole queue.
#include "commands/queue.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands/line_import.hpp"
#include "commands/queue_entries.hpp"
#include "commands/queue_environment.hpp"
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

std::string text_of_options(const machine::queue_options& o) {
  return fmt::format(
      "attempts  {}, with backoff from {} to {}\n"
      "keys      are remembered for {}\n"
      "limits    {} entries, {} bytes\n"
      "warns     beyond {} entries, or {}\n",
      o.attempts, human(o.pause), human(o.longest_pause), human(o.key_window), o.most_entries, o.most_bytes,
      o.warn_length, human(o.warn_age));
}

/// Lists the controls that are in effect, except for `paused`.
std::string text_of_controls(const machine::queue_controls& o) {
  std::vector<std::string> parts;
  if (o.max_concurrency != 0) parts.push_back(fmt::format("max concurrency {}", o.max_concurrency));
  if (o.rate_limit != 0) parts.push_back(fmt::format("rate limit {} per {}", o.rate_limit, human(o.rate_period)));
  if (o.handler_timeout != ms(0)) parts.push_back("handler timeout " + human(o.handler_timeout));
  if (o.result_ttl != ms(0)) parts.push_back("result TTL " + human(o.result_ttl));
  if (!o.on_failure.empty()) parts.push_back("failure notices to " + o.on_failure);
  return parts.empty() ? "none" : fmt::format("{}", fmt::join(parts, ", "));
}

std::string text_of_settings(const wire::queue_info& q) {
  return fmt::format("{}controls  {}\n", text_of_options(q.options), text_of_controls(q.controls));
}

table::cell state_of_queue(const wire::queue_info& q) {
  if (q.controls.paused) return {"paused", colour::yellow};
  return q.places == 0 ? "no workers" : "running";
}

std::string text_of_workers(const wire::queue_info& q) {
  table t({"WORKER", "CONCURRENCY", "ACTIVE", "STOPPING"});
  for (const auto& w : q.workers)
    t.add({w.name, std::to_string(w.concurrency), std::to_string(w.active), std::to_string(w.stopping)});
  return q.workers.empty() ? "" : "\n" + t.text();
}

std::string text_of_numbers(const wire::queue_info& q) {
  return fmt::format(
      "queue     {}\n"
      "state     {}\n"
      "length    {}: {} ready{}, {} blocked by their group, {} delayed\n"
      "active    {}, of {} slots\n"
      "dead      {}\n"
      "finished  {}\n"
      "bytes     {}\n"
      "so far    {} added, {} done, {} failed, {} expired, {} cancelled, {} timed out; {:.1f} done a second\n",
      visible(q.name), state_of_queue(q).text, q.length(), q.due, q.due > 0 ? " for up to " + human(q.oldest) : "",
      q.behind, q.later, q.taken, q.places, q.aside, q.finished, q.bytes, q.totals.added, q.totals.done,
      q.totals.failed, q.totals.expired, q.totals.cancelled, q.totals.timed_out, q.rate);
}

std::string text_of_warning(const wire::queue_info& q) {
  return q.warning.empty() ? "" : paint(colour::yellow, "warning: " + visible(q.warning)) + "\n";
}

void show_queue_as_json(const common& c, client& node, const wire::queue_info& q, std::uint64_t max) {
  auto here = json::array(), aside = json::array();
  for (const auto& r : q.here)
    here.push_back({{"id", r.id}, {"attempt", r.attempt}, {"began", rfc3339(r.began)}, {"progress", r.progress}});
  each_dead_letter(c, node, q.name, max, [&](const auto& e) { aside.push_back(to_json(q.name, e)); });
  auto j = to_json(q);
  j["workers"] = to_json(q.workers);
  j["running_here"] = std::move(here);
  j["entries_aside"] = std::move(aside);
  print(j);
}

int add_and_wait(const common& c, client& node, const wire::add_entries& add, std::optional<ms> max_wait) {
  const auto& name = add.queue;
  if (const auto q = find_queue(c, node, name); !q || q->controls.result_ttl == ms(0))
    throw command_error(failed,
                        fmt::format("the queue '{0}' keeps no results to wait for, so nothing was added: set its "
                                    "result TTL, e.g. with coterie queue set {0} --result-ttl 1h",
                                    name),
                        errc::bad_argument);
  const auto id = node.ask(add, c.patience()).ids.front();
  wire::entry_status finished;
  try {
    finished = await_entry(c, name, id, max_wait);
  } catch (const command_error& e) {
    throw partly_done(e, fmt::format("entry {} was added", id));
  }
  return print_entry_result(c, name, finished);
}

}  // namespace

wire::queue_info existing_queue(const common& c, client& node, const std::string& name) {
  auto q = find_queue(c, node, name);
  if (!q) no_such_queue(name);
  return std::move(*q);
}

void each_dead_letter(const common& c, client& node, const std::string& name, std::uint64_t max,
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

int queue_add(const common& c, const std::string& name, const queue_add_options& o) {
  auto item = o.item;
  const bool by_lines = item.message == "-" && !item.binary;
  if (by_lines && o.wait)
    throw command_error(wrong_usage,
                        "--wait waits for a single entry, so it cannot be combined with the argument '-', which reads "
                        "one entry per line from standard input");
  if (by_lines && !item.key.empty())
    throw command_error(wrong_usage,
                        "--idempotency-key identifies a single entry, so it cannot be combined with the "
                        "argument '-', which reads one entry per line from standard input");
  if (item.binary && item.message == "-")
    item.message = read_standard_input("message", machine::max_queue_message_bytes);
  inherit_traceparent(item);
  auto node = c.connect();
  if (o.wait) return add_and_wait(c, node, {name, {item}}, o.max_wait);
  if (!by_lines) {
    const auto added = node.ask(wire::add_entries{name, {item}}, c.patience());
    json result{{"id", added.ids.front()}};
    if (!added.duplicates.empty()) result["duplicate"] = true;
    c.as_json ? print(result) : print_text(fmt::format("{}\n", added.ids.front()));
    if (!c.as_json && !added.duplicates.empty())
      complain(fmt::format("nothing was added, because entry {} has used this idempotency key", added.ids.front()));
    return ok;
  }
  std::ptrdiff_t empty_lines = 0;
  const auto add = [&](client& to, const std::vector<std::string>& messages) {
    empty_lines += std::count(messages.begin(), messages.end(), "");
    wire::add_entries batch{name, std::vector(messages.size(), item)};
    for (std::size_t i = 0; i < messages.size(); ++i) batch.items[i].message = messages[i];
    return to.ask(std::move(batch), c.patience()).ids;
  };
  import_lines(std::move(node), add, c.as_json);
  if (empty_lines > 0)
    complain(fmt::format("empty lines became entries with an empty message: {} in all", empty_lines));
  return ok;
}

int queue_list(const common& c) {
  const auto all = c.connect().ask(wire::list_queues{}, c.patience()).queues;
  if (c.as_json) {
    auto r = json::array();
    for (const auto& q : all) r.push_back(to_json(q));
    print(r);
    return ok;
  }
  table t({"QUEUE", "LENGTH", "READY", "DELAYED", "ACTIVE", "SLOTS", "DEAD", "OLDEST", "DONE/S", "STATE", "CONTROLS",
           "FAILING"});
  std::string warnings;
  for (const auto& q : all) {
    t.add({q.name, std::to_string(q.length()), std::to_string(q.due), std::to_string(q.later), std::to_string(q.taken),
           std::to_string(q.places), std::to_string(q.aside), q.due > 0 ? human(q.oldest) : "-",
           fmt::format("{:.1f}", q.rate), state_of_queue(q), text_of_controls(q.controls),
           std::to_string(q.failure_streak)});
    warnings += text_of_warning(q);
  }
  print_text(t.text() + warnings);
  return ok;
}

int queue_show(const common& c, const std::string& name, std::uint64_t max) {
  auto node = c.connect();
  const auto q = existing_queue(c, node, name);
  if (c.as_json) {
    show_queue_as_json(c, node, q, max);
    return ok;
  }
  print_text(text_of_numbers(q) + text_of_settings(q) + text_of_warning(q) + text_of_workers(q));
  table here({"RUNS HERE", "ATTEMPT", "FOR", "PROGRESS"});
  for (const auto& r : q.here)
    here.add({std::to_string(r.id), std::to_string(r.attempt), human(wall_now() - r.began), r.progress});
  if (!q.here.empty()) print_text("\n" + here.text());
  if (q.aside == 0 || max == 0) return ok;
  table aside({"DEAD", "CREATED", "ATTEMPTS", "TYPE", "MESSAGE", "ERROR"});
  each_dead_letter(c, node, name, max, [&](const wire::queue_entry& e) {
    aside.add({std::to_string(e.id), human(e.created), std::to_string(e.attempt), beginning_of(e.item.type, 30),
               beginning_of(e.item.message, 40), e.error});
  });
  print_text("\n" + aside.text());
  return ok;
}

int queue_drop(const common& c, const std::string& name) {
  if (!c.connect().ask(wire::drop_queue{name}, c.patience()).is) no_such_queue(name);
  if (c.as_json)
    print(json{{"queue", name}, {"dropped", true}});
  else
    print_text(fmt::format("{} is removed, with all its entries\n", visible(name)));
  return ok;
}

int queue_set(const common& c, const std::string& name, const queue_changes& changes, machine::queue_control control) {
  const bool has_controls = control.max_concurrency || control.rate_limit || control.rate_period ||
                            control.handler_timeout || control.result_ttl || control.on_failure;
  auto node = c.connect();
  control.queue = name;
  if (has_controls) node.ask(wire::control_queue{std::move(control)}, c.patience());
  wire::queue_info q;
  try {
    q = find_queue(c, node, name).value_or(wire::queue_info{});
    for (const auto& change : changes) change(q.options);
    if (!has_controls || !changes.empty()) node.ask(wire::set_queue{name, q.options}, c.patience());
  } catch (const command_error& e) {
    if (!has_controls) throw;
    throw partly_done(e, "the queue's controls were changed");
  }
  if (c.as_json)
    print(json{{"queue", name}, {"options", to_json(q.options)}, {"controls", to_json(q).at("controls")}});
  else
    print_text(text_of_settings(q));
  return ok;
}

int queue_set_paused(const common& c, const std::string& name, bool paused) {
  auto node = c.connect();
  existing_queue(c, node, name);  // A misspelled name must not create a queue and report success.
  node.ask(wire::control_queue{{name, paused}}, c.patience());
  if (c.as_json)
    print(json{{"queue", name}, {"paused", paused}});
  else
    print_text(fmt::format("{} is {}\n", name, paused ? "paused; active entries keep running" : "resumed"));
  return ok;
}

int queue_progress(const common& c, const std::string& text) {
  const auto d = inherited_delivery("queue progress");
  c.connect().ask(wire::set_progress{d.queue, {d.id, d.fence, text}}, c.patience());
  if (c.as_json) print(json{{"queue", d.queue}, {"id", d.id}, {"progress", text}});
  return ok;
}

}  // namespace coterie::command
