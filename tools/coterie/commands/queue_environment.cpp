#include "commands/queue_environment.hpp"

#include <cstdlib>
#include <sstream>

#include <fmt/format.h>

#include "base/traceparent.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

namespace {

std::string environment_value(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

}  // namespace

std::vector<std::pair<std::string, std::string>> delivery_environment(const std::string& queue,
                                                                      const wire::queue_entry& e,
                                                                      const std::filesystem::path& socket) {
  // COTERIE_DELIVERY repeats the fencing token, because a nested `lock exec` replaces COTERIE_FENCE.
  std::vector<std::pair<std::string, std::string>> all{
      {"COTERIE_QUEUE", queue},
      {"COTERIE_ENTRY", std::to_string(e.id)},
      {"COTERIE_ATTEMPT", std::to_string(e.attempt)},
      {"COTERIE_FENCE", std::to_string(e.fence)},
      {"COTERIE_DELIVERY", fmt::format("{}:{}:{}", queue, e.id, e.fence)}};
  if (!e.item.traceparent.empty()) all.emplace_back("TRACEPARENT", e.item.traceparent);
  if (!e.item.tracestate.empty()) all.emplace_back("TRACESTATE", e.item.tracestate);
  if (environment_value("COTERIE_NODE").empty())
    all.emplace_back("COTERIE_NODE", std::filesystem::absolute(socket).string());
  return all;
}

machine::delivery_guard inherited_delivery(const char* needed_by) {
  std::istringstream text(environment_value("COTERIE_DELIVERY"));
  machine::delivery_guard d;
  if (std::getline(text, d.queue, ':') && text >> d.id && text.get() == ':' && text >> d.fence && text.eof()) return d;
  throw command_error(wrong_usage, fmt::format("{} needs a delivery: use it in a command that 'coterie queue work' "
                                               "runs, or set COTERIE_DELIVERY to QUEUE:ID:FENCE",
                                               needed_by));
}

void inherit_traceparent(machine::queue_item& item) {
  if (!item.traceparent.empty()) return;
  item.traceparent = traceparent_to_forward(environment_value("TRACEPARENT"));
  if (!item.traceparent.empty()) item.tracestate = tracestate_to_forward(environment_value("TRACESTATE"));
}

}  // namespace coterie::command
