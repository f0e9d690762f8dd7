#include "kernel/members/health_report.hpp"

#include <string>
#include <tuple>

#include "base/big_endian.hpp"
#include "kernel/abridged.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view health_key = "health", health_warning_key = "warning";
constexpr std::size_t max_health_bytes = 390;  // A datum has at most 400 bytes, including its key.
constexpr std::size_t observation_bytes = 25;  // id (16), position (8), symptoms (1)

void publish_if_changed(std::string_view key, bytes value, swim::membership& members, const times& now) {
  if (members.text_of(members.self().id, key) == to_text(value)) return;
  std::ignore = members.set_user(std::string(key), std::move(value), now);  // If gossip is full, the next call retries.
}

byte_view current_datum(const swim::member& m, std::string_view key, const swim::membership& members) {
  const auto* datum = is_living(m.state) ? members.datum(m.info.id, key) : nullptr;
  return datum != nullptr && datum->epoch == m.inc.epoch ? datum->value.view() : byte_view();
}
}  // namespace

void publish_health(const health_report& report, swim::membership& members, const times& now) {
  bytes value;
  for (const auto& [id, seen] : report) {
    if (value.size() + observation_bytes > max_health_bytes) break;
    for (const auto number : {id.hi, id.lo, seen.position.value}) put_big_endian(value, number);
    value.push_back(std::byte{seen.symptoms});
  }
  publish_if_changed(health_key, std::move(value), members, now);
}

health_report health_reported_by(const swim::member& m, const swim::membership& members) {
  health_report report;
  auto rest = current_datum(m, health_key, members);
  for (; rest.size() >= observation_bytes; rest = rest.subspan(observation_bytes)) {
    const auto number = [&](std::size_t n) { return from_big_endian(rest.subspan(8 * n, 8)).value_or(0); };
    report[node_id{number(0), number(1)}] = {std::to_integer<std::uint8_t>(rest[24]), log_index(number(2))};
  }
  return report;
}

void publish_warning(std::string_view text, swim::membership& members, const times& now) {
  publish_if_changed(health_warning_key, to_bytes(abridged(std::string(text), max_health_bytes)), members, now);
}

std::string warning_reported_by(const swim::member& m, const swim::membership& members) {
  return to_text(current_datum(m, health_warning_key, members));
}

}  // namespace coterie::engine
