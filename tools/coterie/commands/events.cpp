// `coterie events`. It must not depend on how the node is reached.
#include <fmt/format.h>

#include "commands.hpp"
#include "connection/documents.hpp"
#include "connection/node_view.hpp"

namespace coterie::command {

namespace {

std::string event_line(const json& event) {
  const auto time = parse_rfc3339(text_at(event, "time"));
  auto text = fmt::format("{}  {:<18}", time ? clock_of(*time) : "-", text_at(event, "kind"));
  for (const auto& field : event.items()) {
    const auto value = printable(field.value());
    const bool is_node_id = field.key() == "id" && value.size() == 32;
    if (!value.empty() && field.key() != "time" && field.key() != "kind" && !is_node_id)
      text += fmt::format("  {} {}", visible(field.key()), value);
  }
  return text + "\n";
}

}  // namespace

int events(const common& c, std::uint64_t since) {
  return open_view(c)->follow_events(
      since, [&](const json& event) { c.as_json ? print_line(event) : print_text(event_line(event)); });
}

}  // namespace coterie::command
