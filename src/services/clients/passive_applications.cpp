#include "services/clients/passive_applications.hpp"

#include <chrono>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "services/clients/clients.hpp"

namespace coterie::engine {

void passive_applications::watch(const machine::machine& m, instant now) {
  if (now < next_scan_) return;
  next_scan_ = now + std::chrono::seconds(2);
  std::map<std::string_view, bool> has_active;
  for (const auto& [epoch, client] : clients_in(m).all())
    if (!client.revoked) has_active[client.instance.application] |= !client.passive && !client.paused;
  std::map<std::string, instant> since;
  for (const auto& [application, is_active] : has_active) {
    if (is_active) continue;
    const auto known = passive_since_.find(std::string(application));
    since.emplace(application, known != passive_since_.end() ? known->second : now);
  }
  passive_since_ = std::move(since);
}

void passive_applications::add_condition(instant now, wire::conditions& all) const {
  std::vector<std::string> names;
  for (const auto& [application, since] : passive_since_)
    if (now - since >= tolerated_time) names.push_back(application);
  if (names.empty()) return;
  auto summary = fmt::format("every running instance of {} is passive, so none gets locks, job runs or queue entries",
                             wire::some_names(names));
  all.push_back(wire::make_condition("no_active_instance", std::move(summary),
                                     "list them with coterie instances, and run coterie instance activate for one, or "
                                     "coterie activate on its node",
                                     std::move(names)));
}

}  // namespace coterie::engine
