// `coterie events`. It must not depend on how the node is reached.
#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "commands.hpp"
#include "connection/documents.hpp"
#include "connection/node_view.hpp"
#include "shell/wrap.hpp"

namespace coterie::command {

namespace {

struct event_sentence {
  std::string_view kind, text;  // "{node}" in the text stands for that field.
  std::string_view needs{};     // The row applies only if this field is not empty.
};

// The first row that applies is used. A test compares the results with those of render/page/overview/events.js.
constexpr auto event_sentences = std::to_array<event_sentence>({
    {"member.joined", "{node} joined"},
    {"member.suspect", "{node} may be down"},
    {"member.alive", "{node} is reachable again"},
    {"member.unreachable", "{node} has stopped", "stopped"},
    {"member.unreachable", "{node} is unreachable"},
    {"member.stopping", "{node} is stopping"},
    {"member.left", "{node} left"},
    {"member.updated", "{node} changed its tags or address"},
    {"member.failed", "{node} failed"},
    {"member.passive", "{node} is passive"},
    {"member.active", "{node} is active again"},
    {"level.raised", "Feature level raised to {level}"},
    {"view.changed", "View {view}: {node} {change}"},
    {"leader.changed", "{leader} is the leader in term {term}", "leader"},
    {"leader.changed", "No leader"},
    {"node.state", "This node is {state}"},
    {"state.received", "This node installed a snapshot"},
    {"session.opened", "Session of {node} opened"},
    {"session.ended", "Session of {node} {how}"},
    {"instance.changed", "Session of {application}/{instance}: {how}"},
    {"lock.granted", "{lock} locked by {node}"},
    {"lock.released", "{lock} unlocked"},
    {"lock.broken", "{lock} released by force"},
    {"job.changed", "Job {job} changed"},
    {"job.removed", "Job {job} removed"},
    {"job.paused", "Job {job} paused"},
    {"job.resumed", "Job {job} resumed"},
    {"job.retimed", "Job {job} rescheduled to {next}"},
    {"job.waits", "{job} waits for a free slot"},
    {"job.cancelled", "{job} asked to stop on {node}"},
    {"job.assigned", "{job} assigned to {node}", "node"},
    {"job.assigned", "{job} is unassigned"},
    {"job.started", "{job} started on {node}"},
    {"job.finished", "{job}: {outcome} on {node}", "node"},
    {"job.finished", "{job}: {outcome}"},
    {"queue.aside", "{queue}: entry {id} dead-lettered"},
    {"token.added", "Token {token} created"},
    {"token.removed", "Token {token} removed"},
    {"journal.appended", "{journal}: entry {last} appended"},
    {"journal.trimmed", "{journal} trimmed to start at entry {first}"},
    {"cache.invalidated", "{cache}: {key} invalidated", "key"},
    {"cache.invalidated", "{cache}: a key invalidated"},
    {"cache.settings_differ", "{cache} has different settings on {node}"},
    {"register.changed", "Key-value store changed, up to revision {revision}"},
    {"components.differ", "{node} has different plugins"},
    {"components.agree", "{node} has the same plugins again"},
    {"home.differs", "{node} has a different shared directory"},
    {"home.agrees", "{node} has the same shared directory again"},
    {"zones.updated", "Time zone database updated to {version}"},
    {"zones.differ", "Time zone rules differ between nodes"},
    {"zones.agree", "Time zone rules agree again"},
});

/// Returns an empty string for a kind of a newer version.
std::string_view sentence_for(const json& event) {
  const auto kind = text_at(event, "kind");
  if (kind == "node.state" && text_at(event, "state") == "joining" && text_at(event, "before") == "active")
    return "This node lost contact with the cluster";
  if (kind == "cache.invalidated" && text_at(event, "all") == "true") return "{cache}: everything invalidated";
  for (const auto& row : event_sentences)
    if (row.kind == kind && (row.needs.empty() || !text_at(event, std::string(row.needs)).empty())) return row.text;
  return {};
}

std::string event_fields(const json& event) {
  std::string text;
  for (const auto& field : event.items())
    if (const auto value = printable(field.value()); !value.empty() && field.key() != "time" && field.key() != "kind")
      text += fmt::format("{}{} {}", text.empty() ? "" : ", ", visible(field.key()), value);
  return text;
}

std::string event_text(const json& event) {
  auto rest = sentence_for(event);
  if (rest.empty()) return event_fields(event);
  std::string text;
  for (auto open = rest.find('{'); open != rest.npos; open = rest.find('{')) {
    const auto close = rest.find('}');
    text.append(rest.substr(0, open)).append(text_at(event, std::string(rest.substr(open + 1, close - open - 1))));
    rest.remove_prefix(close + 1);
  }
  text += rest;
  for (const char* field : {"evidence", "message", "error", "reason", "differences", "warning"})
    if (const auto detail = text_at(event, field); !detail.empty()) return fmt::format("{} ({})", text, detail);
  return text;
}

std::string event_line(const json& event) {
  const auto time = parse_rfc3339(text_at(event, "time"));
  return wrapped((time ? clock_of(*time) : "-") + "  ",
                 fmt::format("{} [{}]", event_text(event), text_at(event, "kind")));
}

/// "cluster" selects the same kinds as the dashboard's filter of that name.
bool selects_kind(std::string_view wanted, std::string_view kind) {
  if (wanted != "cluster") return wanted == kind || wanted == kind.substr(0, kind.find('.'));
  constexpr std::array parts{"member", "leader", "view", "node", "level", "session.ended"};
  return std::ranges::any_of(parts, [kind](const char* part) { return selects_kind(part, kind); });
}

}  // namespace

int events(const common& c, std::uint64_t since, const std::vector<std::string>& kinds) {
  for (const auto& wanted : kinds)
    if (std::ranges::none_of(event_sentences, [&](const auto& row) { return selects_kind(wanted, row.kind); }))
      throw command_error(
          wrong_usage,
          fmt::format("'{}' is not a kind of event: use a kind such as job.finished, its first part, or cluster",
                      wanted));
  return open_view(c)->follow_events(since, [&](const json& event) {
    const auto selects = [&](const std::string& wanted) { return selects_kind(wanted, text_at(event, "kind")); };
    if (kinds.empty() || std::ranges::any_of(kinds, selects))
      c.as_json ? print_line(event) : print_text(event_line(event));
  });
}

}  // namespace coterie::command
