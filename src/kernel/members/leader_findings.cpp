#include "kernel/members/leader_findings.hpp"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "base/big_endian.hpp"
#include "kernel/abridged.hpp"
#include "kernel/members/health_report.hpp"

namespace coterie::engine {

namespace {
// The datum's key is the code. Its value is the number of subjects (1 byte), their ids, and the encoded condition.
constexpr std::size_t subject_bytes = 16, max_finding_subjects = 12;
constexpr std::size_t max_finding_bytes = 350;  // for the ids and the texts, which leaves room for the code, twice

bytes encode_finding(wire::condition c, const swim::membership& members) {
  bytes value(1);
  std::size_t count = 0;
  for (const auto& name : c.subjects)
    if (const auto id = members.find_name(name); id && count < max_finding_subjects) {
      put_big_endian(value, id->hi);
      put_big_endian(value, id->lo);
      ++count;
    }
  value.front() = static_cast<std::byte>(count);
  c.summary = abridged(c.summary, max_finding_bytes - value.size() - c.remedy.size());
  for (const auto byte : encode_conditions({c})) value.push_back(byte);
  return value;
}

std::optional<wire::condition> decode_finding(wire::condition_code code, byte_view rest,
                                              const swim::membership& members) {
  if (rest.empty()) return std::nullopt;
  auto count = std::to_integer<std::size_t>(rest.front());
  std::vector<std::string> subjects;
  for (rest = rest.subspan(1); count > 0 && rest.size() >= subject_bytes; --count, rest = rest.subspan(subject_bytes)) {
    const node_id id{from_big_endian(rest.first(8)).value_or(0), from_big_endian(rest.subspan(8, 8)).value_or(0)};
    if (const auto* m = members.find(id)) subjects.push_back(m->info.name);
  }
  const auto texts = decode_conditions(rest);
  if (texts.empty()) return std::nullopt;
  return wire::make_condition(code, texts.front().summary, texts.front().remedy, std::move(subjects));
}
}  // namespace

void publish_finding(wire::condition_code code, const std::optional<wire::condition>& found, swim::membership& members,
                     const times& now) {
  members.update_user(code.kind->code, found ? to_text(encode_finding(*found, members)) : "", now);
}

std::optional<wire::condition> finding_of(node_id leader, wire::condition_code code, const swim::membership& members) {
  const auto* member = members.find(leader);
  const auto* datum = members.datum(leader, code.kind->code);
  if (member == nullptr || datum == nullptr || datum->epoch < member->inc.epoch) return std::nullopt;
  return decode_finding(code, datum->value.view(), members);
}

}  // namespace coterie::engine
