// The kv store from the shell.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <variant>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands/kv.hpp"
#include "commands/queue.hpp"
#include "commands/queue_environment.hpp"
#include "connection/restarts.hpp"
#include "services/kv/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

std::optional<machine::lock_guard> guard_of(const kv_change& o) {
  return o.lock.empty() ? std::nullopt : std::optional(machine::lock_guard{o.lock, o.fence});
}

/// Zero = for ever.
ms ttl_of(const kv_change& o) {
  if (o.ttl.empty() || o.ttl == "never") return ms(0);
  const auto d = parse_duration(o.ttl);
  if (!d || *d <= ms(0))
    throw command_error(wrong_usage, fmt::format("--ttl {}: expected a duration such as 10s or 30m, or never", o.ttl));
  return *d;
}

[[noreturn]] void has_other_revision(const std::string& key, std::uint64_t has, std::uint64_t wanted) {
  throw command_error(held, has == 0
                                ? fmt::format("{} does not exist: nothing was changed", key)
                                : fmt::format("{} has revision {}, not {}: nothing was changed", key, has, wanted));
}

[[noreturn]] void has_no_key(const std::string& key) {
  throw command_error(failed, fmt::format("there is no key '{}': see coterie kv list", key), errc::not_found);
}

wire::kv_set change(const common& c, const std::string& key, std::optional<std::string> value, const kv_change& o) {
  machine::change_kv x{key, std::move(value), o.ends_with_node, o.revision, guard_of(o)};
  const auto done = c.connect().ask(wire::set_kv{std::move(x)}, c.patience());
  if (!done.changed && o.revision) has_other_revision(key, done.revision, *o.revision);
  return done;
}

wire::kv_stepped take_step(const common& c, const machine::step_kv& step) {
  const auto s = c.connect().ask(wire::step_kv{step}, c.patience());
  if (s.done) return s;
  const auto& condition = step.conditions.at(static_cast<std::size_t>(s.gives));
  has_other_revision(condition.key, s.revision, condition.revision);
}

wire::kv_stepped take_step(const common& c, const machine::kv_op& op, const kv_change& o) {
  machine::step_kv step{{}, {op}, guard_of(o)};
  if (o.revision) step.conditions.push_back({op.key, *o.revision});
  return take_step(c, step);
}

void add_queue_and_journal_parts(const kv_step_options& parts, machine::step_kv& step) {
  auto item = parts.item;
  inherit_traceparent(item);
  for (const auto& m : parts.entries) {
    item.type = m.type;
    item.message = m.message;
    if (!item.key.empty() && std::ranges::count(parts.entries, m.target, &addressed_message::target) > 1)
      throw command_error(wrong_usage, fmt::format("--idempotency-key identifies a single entry of a queue, but "
                                                   "--enqueue names '{}' more than once",
                                                   m.target));
    step.entries.push_back({m.target, item, !parts.skips_duplicates});
  }
  for (const auto& m : parts.appends) step.appends.push_back({m.target, m.type, m.message});
  if (!parts.completes && !parts.if_current) return;
  step.delivery = inherited_delivery(parts.completes ? "--complete" : "--if-current");
  step.delivery->completes = parts.completes;
  step.delivery->result = parts.result == "-" ? read_standard_input("result", machine::max_result_bytes) : parts.result;
}

wire::kv_list read_whole_list(client& node, wire::get_kv first, ms timeout) {
  const auto until = in(timeout);
  const auto ask = [&](const auto& next) {
    return node.ask(next, std::max(std::chrono::ceil<ms>(until - std::chrono::steady_clock::now()), ms(0)));
  };
  for (wire::whole_kv_list list(std::move(first));;) {
    try {
      if (!list.add(std::visit(ask, list.next()))) return list.take();
    } catch (const command_error& e) {
      if (!list.restart_after(e.code())) throw;
    }
  }
}

}  // namespace

int kv_get(const common& c, const std::string& key, const stale_options& o) {
  const auto l = c.connect().ask(wire::get_kv{key, false, false, o.wanted()}, c.patience());
  if (l.values.empty()) has_no_key(key);
  auto& v = l.values.front();
  if (c.as_json) {
    auto j = to_json(v, true);
    if (l.as_of) j["as_of"] = to_json(*l.as_of);
    print(j);
  } else {
    print_data(v.value + (stdout_is_terminal() && !v.value.ends_with('\n') ? "\n" : ""));
  }
  return ok;
}

int kv_put(const common& c, const std::string& key, const std::string& value, const kv_change& o) {
  const auto lasts = ttl_of(o);
  auto text = value == "-" ? read_standard_input("value", machine::most_value_bytes) : value;
  const auto revision =
      lasts == ms(0)
          ? change(c, key, std::move(text), o).revision
          : take_step(c, {machine::kv_action::put, key, std::move(text), 0, lasts, o.ends_with_node}, o).revision;
  if (c.as_json)
    print(json{{"key", key}, {"revision", revision}});
  else
    print_text(fmt::format("{}\n", revision));
  return ok;
}

int kv_touch(const common& c, const std::string& key, const kv_change& o) {
  if (take_step(c, {machine::kv_action::touch, key, {}, 0, ttl_of(o)}, o).gives == 0) has_no_key(key);
  if (c.as_json) print(json{{"key", key}, {"touched", true}});
  return ok;
}

int kv_add(const common& c, const std::string& key, std::int64_t amount, const kv_change& o) {
  const auto s = take_step(c, {machine::kv_action::add, key, {}, amount, ttl_of(o)}, o);
  if (c.as_json)
    print(json{{"key", key}, {"sum", s.gives}, {"revision", s.revision}});
  else
    print_text(fmt::format("{}\n", s.gives));
  return ok;
}

int kv_take_step(const common& c, const kv_step_options& parts, const kv_change& o) {
  using machine::kv_action;
  const auto lasts = ttl_of(o);
  machine::step_kv step{{}, {}, guard_of(o)};
  for (const auto& [key, revision] : parts.conditions) step.conditions.push_back({key, revision});
  for (const auto& prefix : parts.prefixes) step.ops.push_back({kv_action::remove_all, prefix});
  for (const auto& key : parts.removed) step.ops.push_back({kv_action::remove, key});
  for (const auto& [key, value] : parts.values) step.ops.push_back({kv_action::put, key, value, 0, lasts});
  for (const auto& [key, amount] : parts.amounts) step.ops.push_back({kv_action::add, key, {}, amount, lasts});
  add_queue_and_journal_parts(parts, step);
  if (step.ops.empty() && step.additions() == 0 && !parts.completes)
    throw command_error(wrong_usage,
                        "a transaction needs a change: specify --put, --add, --remove, --remove-prefix, --enqueue, "
                        "--append or --complete");
  const auto s = take_step(c, step);
  json j{{"revision", s.revision}};
  for (std::size_t i = 0; i < s.ids.size(); ++i)
    j[i < step.entries.size() ? "enqueued" : "appended"].push_back(s.ids[i]);
  c.as_json ? print(j) : print_text(fmt::format("{}\n", s.revision));
  return ok;
}

int kv_remove_all(const common& c, const std::string& prefix, const kv_change& o) {
  std::int64_t all = 0;
  wire::kv_stepped s;
  try {
    do {
      s = take_step(c, {machine::kv_action::remove_some, prefix}, o);
      all += s.gives;
    } while (s.more);
  } catch (const command_error& e) {
    if (all == 0) throw;
    throw partly_done(e, fmt::format("{} keys were removed", all));
  }
  if (c.as_json)
    print(json{{"prefix", prefix}, {"removed", all}, {"revision", s.revision}});
  else
    print_text(all == 1 ? std::string("1 key is removed\n") : fmt::format("{} keys are removed\n", all));
  return ok;
}

int kv_remove(const common& c, const std::string& key, const kv_change& o) {
  const auto done = change(c, key, std::nullopt, o);
  if (!done.changed) has_no_key(key);
  if (c.as_json) print(json{{"key", key}, {"removed", true}, {"revision", done.revision}});
  return ok;
}

int kv_list(const common& c, const std::string& prefix, bool values, const wire::page& part, const stale_options& o) {
  auto node = c.connect();
  wire::get_kv g{prefix, true, !values, o.wanted(), part};
  const auto l =
      part.max != 0 ? node.ask(std::move(g), c.patience()) : read_whole_list(node, std::move(g), c.patience());
  if (c.as_json) {
    json r = json::array();
    for (const auto& v : l.values) r.push_back(to_json(v, values));
    json all{{"revision", l.revision}, {"entries", std::move(r)}, {"more", l.more}};
    if (l.as_of) all["as_of"] = to_json(*l.as_of);
    print(all);
    return ok;
  }
  std::vector<std::string> heading{"KEY", "REVISION", "BYTES", "EPHEMERAL ON"};
  const bool any_ends = std::ranges::any_of(l.values, [](const wire::kv_info& v) { return v.left != ms(0); });
  if (any_ends) heading.emplace_back("EXPIRES IN");
  if (values) heading.emplace_back("VALUE");
  table t(heading);
  for (const auto& v : l.values) {
    std::vector<std::string> row{v.key, fmt::format("{}", v.revision), fmt::format("{}", v.size), v.node};
    if (any_ends) row.push_back(v.left == ms(0) ? "" : human(v.left));
    if (values) row.push_back(v.value);
    t.add(row);
  }
  print_text(t.text() + (l.as_of ? words(*l.as_of) + "\n" : ""));
  if (l.more) complain(fmt::format("there are more keys: continue with --after '{}'", l.values.back().key));
  return ok;
}

namespace {

void show_change(const common& c, const char* what, const wire::kv_out& v) {
  if (!c.as_json)
    return print_text(fmt::format("{}  {}  {}{}\n", v.revision, what, v.key, v.value ? "  " + visible(*v.value) : ""));
  json j{{"what", what}, {"key", v.key}, {"revision", v.revision}};
  if (v.more) j["more"] = true;
  if (v.value) put_bytes(j, "value", *v.value);
  print_line(j);
}

/// The revision that the watch begins behind. One that `goes_on` after a restart begins anew where changes are missing.
std::uint64_t begin_watch(const common& c, client& node, wire::watch_kv w, bool goes_on) {
  try {
    node.send(w);
    return node.next_of<wire::kv_list>().revision;
  } catch (const command_error& e) {
    if (!goes_on || e.code() != errc::retention_gap) throw;
  }
  const auto last = *std::exchange(w.after, std::nullopt);
  const auto now = begin_watch(c, node, w, false);
  complain(fmt::format(
      "changes after revision {} may have been missed, so read the keys again; the watch continues after revision {}",
      last, now));
  show_change(c, "missed", {w.key, std::nullopt, now});
  return now;
}

}  // namespace

int kv_watch(const common& c, const std::string& key, bool exact, std::optional<std::uint64_t> after) {
  bool has_begun = false;
  std::optional<wire::kv_out> within;  // the last change that was shown of a step with more
  const auto watch = [&](client& node) -> int {
    after = begin_watch(c, node, {key, !exact, after}, has_begun);
    has_begun = true;
    for (;;) {
      const auto v = node.next_of<wire::kv_out>();
      if (within && within->revision == v.revision && v.key <= within->key) continue;
      show_change(c, v.value ? "put" : v.ended ? "ended" : "removed", v);
      after = v.more ? v.revision - 1 : v.revision;
      within = v.more ? std::optional(v) : std::nullopt;
    }
  };
  const auto watch_across_gaps = [&](client& node) {
    for (;;) {
      try {
        return watch(node);
      } catch (const command_error& e) {
        if (!has_begun || e.code() != errc::retention_gap) throw;
      }
    }
  };
  return through_restarts(c, {}, watch_across_gaps);
}

}  // namespace coterie::command
