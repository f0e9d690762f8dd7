#include "sim/schedule.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <sstream>

#include <fmt/format.h>

namespace coterie::sim {

namespace {

struct setting {
  std::string_view name;
  std::uint64_t settings::*field;
};
constexpr std::array all_settings{
    setting{"nodes", &settings::nodes},
    setting{"joiners", &settings::joiners},
    setting{"loss", &settings::loss},
    setting{"duplicate", &settings::duplicate},
    setting{"delay_min_us", &settings::delay_min_us},
    setting{"delay_max_us", &settings::delay_max_us},
    setting{"disk_min_us", &settings::disk_min_us},
    setting{"disk_max_us", &settings::disk_max_us},
    setting{"clock_error_ppm", &settings::clock_error_ppm},
    setting{"slow_clocks", &settings::slow_clocks},
    setting{"session_ttl_ms", &settings::session_ttl_ms},
    setting{"compact_after", &settings::compact_after},
    setting{"keep_entries", &settings::keep_entries},
    setting{"chunk_bytes", &settings::chunk_bytes},
    setting{"max_requests", &settings::max_requests},
    setting{"max_append_entries", &settings::max_append_entries},
    setting{"max_append_bytes", &settings::max_append_bytes},
    setting{"max_inflight", &settings::max_inflight},
    setting{"stable_after_ms", &settings::stable_after_ms},
    setting{"dead_grace_ms", &settings::dead_grace_ms},
    setting{"turn_us", &settings::turn_us},
    setting{"max_voters", &settings::max_voters},
    setting{"standbys", &settings::standbys},
    setting{"fan_out", &settings::fan_out},
    setting{"one_time_percent", &settings::one_time_percent},
    setting{"runners_late_ms", &settings::runners_late_ms},
    setting{"old_nodes", &settings::old_nodes},
    setting{"old_log", &settings::old_log},
    setting{"flood", &settings::flood},
    setting{"zones", &settings::zones},
    setting{"keys", &settings::keys},
    setting{"queue_cards", &settings::queue_cards},
    setting{"queue_controls", &settings::queue_controls},
    setting{"pipeline", &settings::pipeline},
    setting{"work_per_turn", &settings::work_per_turn},
    setting{"value_bytes", &settings::value_bytes},
    setting{"transfer_vote", &settings::transfer_vote},
    setting{"verify_ms", &settings::verify_ms},
    setting{"lasting", &settings::lasting},
    setting{"lasting_partial", &settings::lasting_partial},
    setting{"end_ms", &settings::end_ms},
};
static_assert(sizeof(settings) == all_settings.size() * sizeof(std::uint64_t));

constexpr std::array<std::string_view, 45> fault_names{
    "loss",    "duplicate",   "delay",      "clog",       "slow_link",  "partition", "partition_out", "bridge",
    "isolate", "cut_streams", "crash",      "crash_all",  "flap",       "pause",     "pause_all",     "suspend",
    "leave",   "sync_error",  "read_error", "disk_full",  "disk_stall", "wipe",      "bit_rot",       "old_disk",
    "clone",   "step_wall",   "freeze",     "other_list", "outage",     "set_wall",  "upgrade",       "zones",
    "keys",    "forgery",     "replace",    "far",        "founding",   "restore",   "by_name",       "reload",
    "fleet",   "cut_tcp",     "cut_udp",    "low_space",  "steady"};
static_assert(static_cast<std::size_t>(fault_kind::steady) + 1 == fault_names.size());
constexpr std::array<std::string_view, 3> standing_names{"leading", "following", "campaigning"};
constexpr std::array<std::string_view, 22> operation_names{
    "lock",       "append", "process",    "peek",        "add_job",         "remove_job", "read",  "list_locks",
    "invalidate", "send",   "read_lease", "replace_job", "withdraw_runner", "lead",       "flood", "passivate",
    "order_job",  "share",  "value",      "queue",       "lead_from",       "client"};
static_assert(static_cast<std::size_t>(operation_kind::client) + 1 == operation_names.size());

std::string seconds(duration d) {
  return fmt::format("{}.{:06}", d.count() / 1'000'000'000, d.count() % 1'000'000'000 / 1'000);
}
std::string node_name(std::uint32_t n) {
  if (n == whoever_leads) return "leader";
  if (n >= whoever_is({})) return std::string(standing_names.at(n - whoever_is({})));
  return std::string(1, static_cast<char>('a' + n));
}

// ---- reading

std::optional<std::uint64_t> number(std::string_view t) {
  std::uint64_t v = 0;
  const auto [p, e] = std::from_chars(t.data(), t.data() + t.size(), v);
  if (e != std::errc{} || p != t.data() + t.size()) return std::nullopt;
  return v;
}
std::optional<duration> time_of(std::string_view t) {
  const auto dot = t.find('.');
  if (dot == t.npos || t.size() - dot != 7) return std::nullopt;
  const auto s = number(t.substr(0, dot)), us = number(t.substr(dot + 1));
  if (!s || !us || *s > 1'000'000) return std::nullopt;
  return std::chrono::seconds(*s) + std::chrono::microseconds(*us);
}
std::optional<std::uint32_t> node_of(std::string_view t) {
  if (t == "leader") return whoever_leads;
  if (const auto it = std::find(standing_names.begin(), standing_names.end(), t); it != standing_names.end())
    return whoever_is(static_cast<standing>(it - standing_names.begin()));
  if (t.size() != 1 || t[0] < 'a' || t[0] > 'i') return std::nullopt;
  return static_cast<std::uint32_t>(t[0] - 'a');
}
template <class Kind, std::size_t N>
bool kind_of(std::string_view t, const std::array<std::string_view, N>& names, Kind& kind) {
  const auto it = std::find(names.begin(), names.end(), t);
  kind = static_cast<Kind>(it - names.begin());
  return it != names.end();
}

struct words {
  std::istringstream in;
  std::string word;
  bool next() { return static_cast<bool>(in >> word); }
  template <class T, class F>
  bool take(T& value, F parser) {
    if (!next()) return false;
    const auto v = parser(word);
    if (v) value = static_cast<T>(*v);
    return v.has_value();
  }
};

bool parse_fault(words& w, fault& f) {
  return w.take(f.at, time_of) && w.next() && kind_of(w.word, fault_names, f.what) && w.take(f.node, node_of) &&
         (f.node < whoever_is({}) || f.what == fault_kind::crash) && w.take(f.other, node_of) &&
         w.take(f.lasts, time_of) && w.take(f.x, number);
}
bool parse_operation(words& w, operation& o) {
  return w.take(o.at, time_of) && w.next() && kind_of(w.word, operation_names, o.what) && w.take(o.node, node_of) &&
         w.take(o.name, number) && w.take(o.x, number);
}
bool parse_setting(words& w, settings& s) {
  if (!w.next()) return false;
  const auto it =
      std::find_if(all_settings.begin(), all_settings.end(), [&](const auto& x) { return x.name == w.word; });
  return it != all_settings.end() && w.take(s.*it->field, number);
}

}  // namespace

std::string print(const fault& f) {
  return fmt::format("fault {} {} {} {} {} {}", seconds(f.at), fault_names[static_cast<std::size_t>(f.what)],
                     node_name(f.node), node_name(f.other), seconds(f.lasts), f.x);
}

std::string print(const schedule& s) {
  std::string out = "# fault TIME KIND NODE OTHER LASTS X, op TIME KIND NODE NAME X; see tests/sim/schedule.hpp\n";
  out += fmt::format("seed {}\n", s.seed);
  const settings plain;
  for (const auto& x : all_settings)
    if (s.set.*x.field != plain.*x.field) out += fmt::format("set {} {}\n", x.name, s.set.*x.field);
  for (const auto& f : s.faults) out += print(f) + "\n";
  for (const auto& o : s.operations)
    out += fmt::format("op {} {} {} {} {}\n", seconds(o.at), operation_names[static_cast<std::size_t>(o.what)],
                       node_name(o.node), o.name, o.x);
  return out;
}

result<schedule> parse(std::string_view text) {
  schedule s;
  std::size_t line = 0;
  while (!text.empty()) {
    const auto end = std::min(text.find('\n'), text.size());
    words w{std::istringstream(std::string(text.substr(0, end))), {}};
    text.remove_prefix(std::min(end + 1, text.size()));
    ++line;
    if (!w.next() || w.word[0] == '#') continue;
    bool good = false;
    if (w.word == "seed") {
      good = w.take(s.seed, number);
    } else if (w.word == "set") {
      good = parse_setting(w, s.set);
    } else if (w.word == "fault") {
      good = parse_fault(w, s.faults.emplace_back());
    } else if (w.word == "op") {
      good = parse_operation(w, s.operations.emplace_back());
    }
    if (!good || w.next())
      return fail(
          errc::bad_argument,
          fmt::format("line {} of the schedule can't be read at '{}': print one to see the form", line, w.word));
  }
  const auto by_time = [](const auto& a, const auto& b) { return a.at < b.at; };
  std::stable_sort(s.faults.begin(), s.faults.end(), by_time);
  std::stable_sort(s.operations.begin(), s.operations.end(), by_time);
  if (s.set.nodes < 1 || s.set.nodes + s.set.joiners > 9)
    return fail(errc::bad_argument, "a schedule has 1 to 9 nodes and joiners: set nodes N, set joiners N");
  return s;
}

}  // namespace coterie::sim
