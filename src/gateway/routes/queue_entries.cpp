// The routes that list, look up and change the entries of a queue in any state.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "gateway/shapes.hpp"
#include "render/items.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::gateway {

namespace {

json cursor_of(wire::entry_range rest) {
  return rest.empty() ? json() : json(fmt::format("{}-{}", rest.after, rest.before));
}

wire::entry_range range_in(const arguments& a) {
  if (a.has("id")) return wire::entry_range::of(a.number("id"));
  if (!a.has("after")) return {};
  const auto text = a.text("after");
  const auto dash = text.find('-');
  const auto after = decimal_in(text.substr(0, dash)), before = decimal_in(text.substr(dash + 1));
  if (dash == text.npos || !after || !before)
    refuse(errc::bad_argument, "'after' is malformed: copy it unchanged from 'next' of the previous page");
  return {*after, *before};
}

machine::entry_states states_in(const arguments& a) {
  const auto text = lowered(a.text("state", "all"));
  if (text == "all") return machine::all_entry_states;
  const auto& names = machine::entry_state_names;
  const auto wanted = parts_of(text, ',');
  machine::entry_states states = 0;
  bool is_valid = !wanted.empty();
  for (const auto name : wanted) {
    const auto* found = std::ranges::find(names, name);
    is_valid = is_valid && found != names.end();
    if (is_valid) states |= bit_of(static_cast<machine::entry_state>(found - names.begin()));
  }
  if (!is_valid)
    refuse(errc::bad_argument,
           fmt::format("'state' must be all, or a comma-separated list of: {}", fmt::join(names, ", ")));
  return states;
}

wire::entry_filter filter_in(const arguments& a) {
  return {range_in(a), states_in(a), a.flag("failed"), a.text("group"), a.text("type"), a.text("search")};
}

void list_queue_entries(exchange& x) {
  x.ask(wire::list_entries{x.name, filter_in(x.query), x.limit(), x.query.flag("newest_first")},
        [&x](const wire::entry_page& page) {
          json items;
          for (const auto& e : page.entries) items.push_back(render::to_json(x.name, e));
          x.reply(page_of(std::move(items), cursor_of(page.rest)));
        });
}

void refuse_discarded_result(const std::string& queue, const wire::entry_status& s) {
  const auto discarded = wire::discarded_result(queue, s);
  if (!discarded) return;
  auto p = problem_of(*discarded);
  p.more = {{"repeat", "no"}, {"remedy", "The work is done. Omit wait_ms to get the entry without its result."}};
  throw p;
}

void show_entry(exchange& x) {
  const auto id = x.query.number("id");
  const auto look_up = [&x, id] {
    x.ask(wire::list_entries{x.name, {wire::entry_range::of(id)}, 1}, [&x, id](const wire::entry_page& page) {
      if (page.entries.empty())
        refuse(errc::not_found,
               fmt::format("the queue '{}' has no entry {}: it may have been removed, or its result TTL has passed",
                           x.name, id));
      if (x.query.has("wait_ms")) refuse_discarded_result(x.name, page.entries.front());
      const auto reply = [&x, s = page.entries.front()](const wire::entry_history& history) {
        x.reply(render::to_json(x.name, s, history));
      };
      page.entries.front().has_history ? x.ask(wire::get_entry_history{x.name, id}, reply) : reply({});
    });
  };
  if (const auto wait = x.query.span("wait_ms")) return x.execute(wire::wait_entry{x.name, id, *wait}, look_up);
  look_up();
}

// An unset variable in a script must not select the whole queue.
void change_queue_entries(exchange& x) {
  if (!x.query.has("id") && !x.query.has("state"))
    refuse(errc::bad_argument, "no entries are selected: pass 'id' or 'state', which may be all");
  for (const auto* name : {"group", "type", "search"})
    if (x.query.has(name) && x.query.text(name).empty())
      refuse(errc::bad_argument, fmt::format("'{}' is empty: omit it to select entries regardless of it", name));
  const auto action = x.query.word<machine::entry_action>("action", {"retry", "cancel", "purge"});
  x.ask(wire::change_entries{x.name, action, filter_in(x.query), x.query.flag("release_keys")},
        [&x](const wire::entries_changed& changed) {
          x.reply({{"count", changed.ids.size()}, {"next", cursor_of(changed.rest)}});
        });
}

void put_progress(exchange& x) {
  x.execute(wire::set_progress{x.name, {x.query.number("id"), x.query.number("fence"), std::move(x.asked.body)}},
            [&x] { x.reply(); });
}

void put_delivery(exchange& x) {
  x.execute(
      wire::set_delivery{{x.name, x.query.number("id"), x.query.number("fence"),
                          x.query.span("handler_timeout_ms").value_or(0ms), x.query.number<std::uint32_t>("attempts")}},
      [&x] { x.reply(); });
}

}  // namespace

std::span<const route> entry_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "entries/", .needs = role::read, .serve = list_queue_entries,
       .help = "List or search a queue's entries in any state.",
       .options = "state failed group type search newest_first after limit", .answer = "entry_list"},
      {.method = "POST", .path = "entries/", .needs = role::write, .serve = change_queue_entries,
       .help = "Retry, cancel or purge one entry, or one page of the entries that match.",
       .options = "action id state failed group type search release_keys after", .required = "action",
       .answer = "entries_changed"},
      {.method = "GET", .path = "entry/", .needs = role::read, .serve = show_entry,
       .help = "Get a queue entry's state, progress, result or error, and history, or wait until it has finished. "
               "A wait fails with limit if the entry has completed, but its result was discarded.",
       .options = "id wait_ms", .required = "id", .answer = "entry_status"},
      {.method = "PUT", .path = "progress/", .needs = role::write, .serve = put_progress,
       .help = "Set the progress of an active queue entry to the request body.", .options = "id fence",
       .required = "id fence",
       .body = "bytes", .status = 204},
      {.method = "PUT", .path = "deliveries/", .needs = role::write, .serve = put_delivery,
       .help = "Replace the handler timeout and the number of attempts of an active queue entry.",
       .options = "id fence handler_timeout_ms attempts", .required = "id fence", .status = 204},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
