#include "node/incident_log.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <tuple>
#include <vector>

#include <fmt/format.h>

#include "base/sort.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_conditions_per_line = 8;
constexpr duration usual_forming_time = 30s;  // Every new node begins with the condition `forming`.

/// Returns the parts of a condition whose change deserves a line. Figures change all the time, and so do the entries
/// and groups that the summary of a queue names.
auto essence_of(const wire::condition& c) {
  auto wording = c.subject_type == "queue" ? std::string() : c.summary;
  std::erase_if(wording, [](char x) { return x >= '0' && x <= '9'; });
  return std::tuple(c.subjects, c.count, std::move(wording));
}

std::string text_of_group(const wire::conditions& group, bool with_remedies) {
  std::string text;
  const auto shown = std::min(group.size(), max_conditions_per_line);
  for (std::size_t i = 0; i < shown; ++i)
    text += (i > 0 ? "; " : "") + (with_remedies ? message_of(group[i]) : group[i].summary);
  return shown < group.size() ? fmt::format("{}; and {} more", text, group.size() - shown) : text;
}
}  // namespace

// ---- conditions ----------------------------------------------------------------------------------------------------

void incident_log::on_conditions(const wire::conditions& all, instant now) {
  std::map<std::string, wire::conditions> groups;
  for (const auto& c : all)
    if (c.level != wire::severity::notice) groups[c.code].push_back(c);
  // Only a leader reports these, so their absence means nothing while there is none.
  if (std::ranges::any_of(all, [](const auto& c) { return c.is("awaiting_leader") || c.is("no_quorum"); }))
    for (const auto* code : {"clock_skew", "address_unreachable"})
      if (const auto open = open_.find(code); open != open_.end()) groups.try_emplace(code, open->second.logged);

  for (const auto& [code, open] : open_)
    if (!groups.contains(code) && !open.logged.empty())
      on_change(code, {log_level::info, fmt::format("{} [{}]", end_of(open, now), code)}, now);
  std::erase_if(open_, [&](const auto& open) { return !groups.contains(open.first); });

  for (auto& [code, group] : groups) {
    auto& open = open_.try_emplace(code, open_condition{now}).first->second;
    if (group.front().is("forming") && now - open.since < usual_forming_time) continue;
    sort_by(group, &wire::condition::level, std::greater());
    if (std::ranges::equal(group, open.logged, {}, essence_of, essence_of)) continue;
    const auto level = group.front().level == wire::severity::critical ? log_level::error : log_level::warn;
    const auto* prefix = open.logged.empty() ? "" : "changed: ";
    on_change(code, {level, fmt::format("{}{} [{}]", prefix, text_of_group(group, true), code)}, now);
    open.logged = std::move(group);
    has_warned_ = true;
  }
  flush(now);
}

// A member that is down reports nothing, so its condition ends although the cause may remain.
std::string incident_log::end_of(const open_condition& open, instant now) const {
  std::set<std::string> subjects, down;
  for (const auto& c : open.logged)
    if (c.subject_type == "node") subjects.insert(c.subjects.begin(), c.subjects.end());
  for (const auto& [id, m] : members_)
    if (m.state != swim::member_state::left && subjects.contains(m.name)) down.insert(m.name);
  for (const auto& [id, m] : members_)
    if (is_living(m.state)) down.erase(m.name);
  const auto was = text_of_group(open.logged, false);
  if (down.empty())
    return fmt::format("resolved after {} s: \"{}\"",
                       std::chrono::round<std::chrono::seconds>(now - open.since).count(), was);
  return fmt::format("no longer reported while {} cannot be reached: \"{}\"",
                     wire::some_names({down.begin(), down.end()}), was);
}

// ---- members -------------------------------------------------------------------------------------------------------

// A suspicion is only a notice, and tags are the application's data, so neither is logged.
void incident_log::on_gossip(const swim::event& e, bool is_registered, instant now) {
  using state = swim::member_state;
  const auto& info = e.who.info;
  const known_member current{info.name, e.who.inc.epoch, e.who.state, info.at};
  const auto before = std::exchange(members_.try_emplace(info.id, current).first->second, current);
  const auto say = [&](std::string what, std::string details = {}) {
    on_member_change({aspect::reachability, info.name, std::move(what), std::move(details)}, now);
  };
  const auto introduction = fmt::format("address {}, version {}", info.at.str(), info.version);
  if (e.kind == swim::event_kind::joined)
    say(is_registered ? "is reachable" : "joined", introduction);
  else if (current.state == state::left)
    say("left");
  else if (current.state == state::stopping)
    say("is stopping");
  else if (current.state == state::unreachable && before.state == state::stopping)
    say("has stopped");
  else if (current.state == state::unreachable)
    say("is unreachable", e.evidence);
  else if (current.at != before.at)
    say("is reachable at a new address", fmt::format("{}; it was at {}", introduction, before.at.str()));
  else if (current.boot != before.boot)
    say("is reachable again after a restart", introduction);
  else if (!is_living(before.state))
    say("is reachable again");
}

void incident_log::on_member_change(member_change c, instant now) {
  auto& topic = member_topics_[{c.name, c.of}];
  const auto details = c.details.empty() ? "" : fmt::format(" ({})", c.details);
  topic.set({log_level::info, fmt::format("{} {}{}", c.name, c.what, details)}, now);
  topic.what = std::move(c.what);
  flush_members(now);
}

void incident_log::flush_members(instant now) {
  if (!member_lines_.has_token(now)) return;
  struct shared_line {
    std::vector<std::string> names;
    log_line line;
  };
  std::map<std::string, shared_line> by_change;
  for (auto& [key, topic] : member_topics_) {
    if (!topic.is_due(now)) continue;
    auto& shared = by_change[topic.what];
    shared.names.push_back(key.first);
    shared.line = topic.take(now);
  }
  for (auto& [what, shared] : by_change) {
    if (shared.names.size() > 1) shared.line.text = fmt::format("each of {} {}", wire::some_names(shared.names), what);
    member_lines_.take(now);
    write_(std::move(shared.line));
  }
}

// ---- rate limits ---------------------------------------------------------------------------------------------------

void incident_log::on_change(const std::string& topic, log_line line, instant now) {
  auto& state = topics_[topic];
  state.set(std::move(line), now);
  if (state.is_due(now)) write_(state.take(now));
}

void incident_log::flush(instant now) {
  flush_members(now);
  bool is_any_waiting = false;
  for (auto& [name, topic] : topics_) {
    if (topic.is_due(now)) write_(topic.take(now));
    is_any_waiting = is_any_waiting || topic.changes > 0;
  }
  if (open_.empty() && !is_any_waiting && std::exchange(has_warned_, false))
    write_({log_level::info, "no warnings about the cluster remain"});
  const auto is_idle = [now](const auto& t) { return t.second.changes == 0 && t.second.lines.full_at <= now; };
  std::erase_if(topics_, is_idle);
  std::erase_if(member_topics_, is_idle);
}

void incident_log::on_stopping(instant now) {
  member_lines_.full_at = now;
  for (auto& [key, topic] : member_topics_) topic.lines.full_at = now;
  for (auto& [name, topic] : topics_) topic.lines.full_at = now;
  flush(now);
}

void incident_log::allowance::take(instant now) { full_at = std::max(full_at, now) + refill; }

void incident_log::topic_state::set(log_line line, instant now) {
  latest = std::move(line);
  changed = now;
  ++changes;
}

log_line incident_log::topic_state::take(instant now) {
  lines.take(now);
  auto line = std::exchange(latest, {});
  const auto omitted = std::exchange(changes, 0) - 1;
  const auto age = (now - changed) / 1s;
  if (omitted > 0)
    line.text += fmt::format(" ({} s ago; earlier changes not logged: {})", age, omitted);
  else if (age > 0)
    line.text += fmt::format(" ({} s ago)", age);
  return line;
}

}  // namespace coterie::engine
