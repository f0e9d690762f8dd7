#include "managed/reservation.hpp"

#include "managed/process_rules.hpp"
#include "services/kv/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::command {

namespace {

constexpr const char* reservation_key = "coterie/restart";
constexpr ms reservation_timeout{5'000};

/// The revision is 0 if there is none.
wire::kv_info current_reservation(client& node) {
  auto found = node.ask(wire::get_kv{.key = reservation_key}, reservation_timeout).values;
  return found.empty() ? wire::kv_info{} : std::move(found.front());
}

bool change_reservation(client& node, const wire::kv_info& before, machine::kv_op change) {
  const wire::step_kv transaction{{.conditions = {{reservation_key, before.revision}}, .ops = {std::move(change)}}};
  return node.ask(transaction, reservation_timeout).done;
}

std::string obstacle_to_stop(client& node) {
  const auto replaceable = node.ask(wire::get_replaceable{}, reservation_timeout);
  return replaceable.is ? "" : "the cluster to tolerate its restart: " + replaceable.why;
}

}  // namespace

// The first check only avoids useless writes. The second one counts, because no other voter can begin after it.
std::string reserve_restart(client& node, node_id self) try {
  constexpr const char* other_voter = "another voter to finish its restart";
  const auto before = current_reservation(node);
  if (before.revision != 0 && before.value != self.str()) return other_voter;
  if (auto obstacle = obstacle_to_stop(node); !obstacle.empty()) return obstacle;
  if (!change_reservation(
          node, before,
          {.key = reservation_key, .value = self.str(), .lasts = 2 * process_rules::reservation_validity}))
    return other_voter;
  return obstacle_to_stop(node);
} catch (const command_error& e) {
  return "its turn to restart: " + std::string(e.what());
}

void release_restart(client& node, node_id self) {
  if (const auto held = current_reservation(node); held.value == self.str())
    change_reservation(node, held, {.what = machine::kv_action::remove, .key = reservation_key});
}

}  // namespace coterie::command
