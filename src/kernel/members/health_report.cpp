#include "kernel/members/health_report.hpp"

#include <algorithm>
#include <string>
#include <tuple>

#include "base/big_endian.hpp"
#include "swim/reserved_values.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view health_key = "health", full_disk_key = "disk";
constexpr std::size_t max_health_bytes = 390;  // A datum has at most 400 bytes, including its key.
constexpr std::size_t observation_bytes = 25;  // id (16), position (8), symptoms (1)

byte_view current_datum(const swim::member& m, std::string_view key, const swim::membership& members) {
  const auto* datum = is_living(m.state) ? members.datum(m.info.id, key) : nullptr;
  return datum != nullptr && datum->epoch == m.inc.epoch ? datum->value.view() : byte_view();
}

// A condition is its severity (1 byte), and then its code, summary and remedy, each after its length (2 bytes).
constexpr std::size_t condition_overhead = 7;

void put_condition(bytes& out, const wire::condition& c, bool has_text) {
  out.push_back(static_cast<std::byte>(c.level));
  for (const auto& text : {c.code, has_text ? c.summary : "", has_text ? c.remedy : ""}) {
    out.insert(out.end(), {static_cast<std::byte>(text.size() >> 8), static_cast<std::byte>(text.size())});
    for (const char byte : text) out.push_back(static_cast<std::byte>(byte));
  }
}

bool take_condition_text(byte_view& rest, std::string& text) {
  if (rest.size() < 2) return false;
  const auto size = std::to_integer<std::size_t>(rest[0]) << 8 | std::to_integer<std::size_t>(rest[1]);
  if (size > rest.size() - 2) return false;
  text = to_text(rest.subspan(2, size));
  rest = rest.subspan(2 + size);
  return true;
}
}  // namespace

void publish_health(const health_report& report, swim::membership& members, const times& now) {
  bytes value;
  for (const auto& [id, seen] : report) {
    if (value.size() + observation_bytes > max_health_bytes) break;
    for (const auto number : {id.hi, id.lo, seen.position.value}) put_big_endian(value, number);
    value.push_back(std::byte{seen.symptoms});
  }
  members.update_user(health_key, as_text(value), now);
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

bytes encode_conditions(const wire::conditions& all) {
  // The room for the codes is reserved first.
  std::vector<const wire::condition*> sent;
  auto room = max_health_bytes;
  for (const auto& c : all)
    if (const auto size = condition_overhead + c.code.size();
        size <= room && (sent.empty() || sent.back()->code != c.code)) {
      sent.push_back(&c);
      room -= size;
    }
  bytes value;
  for (const auto* c : sent) {
    const auto size = c->summary.size() + c->remedy.size();
    put_condition(value, *c, size <= room);
    if (size <= room) room -= size;
  }
  return value;
}

wire::conditions decode_conditions(byte_view rest) {
  wire::conditions all;
  while (!rest.empty()) {
    wire::condition c;
    c.level = std::min(static_cast<wire::severity>(rest.front()), wire::severity::critical);
    rest = rest.subspan(1);
    if (!take_condition_text(rest, c.code) || !take_condition_text(rest, c.summary) ||
        !take_condition_text(rest, c.remedy))
      break;
    all.push_back(std::move(c));
  }
  return all;
}

void publish_conditions(const wire::conditions& all, swim::membership& members, const times& now) {
  members.update_user(swim::conditions_key, as_text(encode_conditions(all)), now);
}

wire::conditions conditions_reported_by(const swim::member& m, const swim::membership& members) {
  return decode_conditions(current_datum(m, swim::conditions_key, members));
}

bool has_failing_disk(node_id id, const swim::membership& members) {
  const auto* m = members.find(id);
  return m != nullptr && std::ranges::any_of(conditions_reported_by(*m, members),
                                             [](const wire::condition& c) { return c.is("disk_failing"); });
}

void publish_full_disk(bool is_full, swim::membership& members, const times& now) {
  std::ignore = members.set_user(std::string(full_disk_key), is_full ? to_bytes("low") : bytes(), now);
}

bool has_full_disk(node_id id, const swim::membership& members) { return !members.text_of(id, full_disk_key).empty(); }

}  // namespace coterie::engine
