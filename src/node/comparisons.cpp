#include "node/comparisons.hpp"

#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/sort.hpp"

namespace coterie::engine {

namespace {
using wire::replica_verdict;

constexpr std::string_view scan_key = "scan", suspect_key = "differs";
constexpr std::chrono::seconds comparison_timeout = 30s;  // without progress on any member
constexpr duration min_progress_period = 1s, max_progress_period = 10s, progress_period_per_member = 100ms;

/// The members whose scans are complete, as positions in a list, by their hashes.
using replica_groups = std::map<part_hashes, std::vector<std::size_t>>;

/// The largest group is equal, and all others differ from it. Without a single largest group, all differ.
void judge_groups(const replica_groups& groups, std::vector<wire::compared_member>& members) {
  for (const auto& [hashes, group] : groups) {
    std::set<std::string> parts;
    for (const auto& [other_hashes, other] : groups)
      for (std::size_t part = 0; part < hashes.size(); ++part)
        if (other.size() >= group.size() && other_hashes[part] != hashes[part]) parts.emplace(state_parts[part]);
    for (const auto position : group) {
      auto& m = members[position];
      m.verdict = parts.empty() ? replica_verdict::equal : replica_verdict::different;
      m.differs_in.assign(parts.begin(), parts.end());
      if (groups.size() > 1 || group.size() > 1 || members.size() == 1) continue;
      m.verdict = replica_verdict::not_compared;
      m.reason = "no other member has a hash to compare with";
    }
  }
}

std::string combined_hash(const part_hashes& hashes) {
  machine::digest_builder all;
  for (const auto hash : hashes) all.add(hash);
  return fmt::format("{:016x}", all.value());
}

std::vector<std::string> names_with(replica_verdict verdict, const wire::comparison_info& result) {
  std::vector<std::string> names;
  for (const auto& m : result.members)
    if (m.verdict == verdict) names.push_back(m.name);
  return names;
}
}  // namespace

// ---- starting ------------------------------------------------------------------------------------------------------

void comparisons::on_call(const admitted_call& c, const wire::request& request) {
  publish();
  auto current = evaluate();
  conclude(current);
  if (holds_alternative<wire::get_comparison>(request)) return k_.ctx.reply(c.id, std::move(current));
  // If each caller replaced the running comparison, frequent callers would never get a result.
  const auto is_scanning = [](const auto& m) { return m.verdict == replica_verdict::pending && m.records > 0; };
  if (!newest_.is_periodic && std::ranges::any_of(current.members, is_scanning))
    return k_.ctx.reply(c.id, wire::done{});
  // If a snapshot brings the answer, the newest known comparison may be older than the call.
  const auto respond = [this, before = newest_.index](const committed_write&) -> wire::response {
    if (newest_.index > before) return wire::done{};
    return failure{errc::unavailable, "this node was too far behind to follow the comparison: try again"};
  };
  k_.submit(c, marker_command(), {respond});
}

// However short the interval is, all members get the time to finish and judge the previous comparison.
void comparisons::start_if_due() {
  const auto& r = *k_.replica;
  const auto now = k_.ctx.now.steady;
  const auto interval = k_.opt.verify_interval;
  const auto pause = std::min<duration>(interval, comparison_timeout);
  if (interval == 0ms || !r.leading() || now < std::max(next_proposal_, last_progress_ + pause)) return;
  next_proposal_ = now + pause;
  if (std::chrono::abs(r.log_now() - stored_.last_marker) >= interval && r.core().conf().members().size() > 1 &&
      !evaluate().is_running)
    k_.leadership.submit(marker_command());
}

bool comparisons::take_marker() {
  const auto marker = k_.replica->take_marker();
  if (!marker) return false;
  stored_.last_marker = k_.replica->machine().globals().last_stamp;
  store();
  // The node may be catching up, or replaying its log after a restart.
  if (marker->index < newest_.index || marker->index <= k_.ctx.recovered_end) return true;
  note({.marker = *marker});
  if (!takes_part(k_.ctx.self) || (marker->is_periodic && k_.opt.verify_interval == 0ms))
    scan_.skip(*marker, scan_stage::disabled);
  else
    scan_.begin(*marker, *k_.replica);
  return true;
}

bool comparisons::takes_part(node_id id) const {
  return !newest_.is_periodic || k_.replica->core().conf().contains(id);
}

void comparisons::chore() {
  if (!k_.replica || k_.ctx.end != end_wanted::none) return;
  if (scan_.report().marker.index < newest_.index && newest_.index <= k_.replica->core().applied())
    scan_.skip(newest_, scan_stage::missed);
  publish();
  if (has_new_results_) conclude(evaluate());
  start_if_due();
}

// ---- gossip --------------------------------------------------------------------------------------------------------

// If gossip is full, the next call retries.
void comparisons::publish() {
  const auto& now = k_.ctx.now;
  k_.members.update_user(suspect_key, stored_.suspects.contains(k_.ctx.self) ? "1" : "", now);
  const auto& own = scan_.report();
  const bool has_changed = own.marker.index != published_.marker.index || own.stage != published_.stage ||
                           (own.records != published_.records && now.steady >= next_progress_report_);
  if (!has_changed || !takes_part(k_.ctx.self) ||
      !k_.members.set_user(std::string(scan_key), encode_scan_report(own), now))
    return;
  const auto period = progress_period_per_member * static_cast<int>(k_.members.alive_count());
  next_progress_report_ = now.steady + std::clamp(period, min_progress_period, max_progress_period);
  published_ = own;
  note(own);
}

void comparisons::on_datum(const swim::user_datum& d) {
  if (d.key != scan_key) return;
  if (const auto report = decode_scan_report(d.value.view())) note(*report);
}

void comparisons::note(const scan_report& report) {
  if (report.marker.index < newest_.index) return;
  newest_ = report.marker;
  last_progress_ = k_.ctx.now.steady;
  has_new_results_ = has_new_results_ || report.has_result();
}

/// Returns the member's report for the newest marker, if it comes from the same version.
std::optional<scan_report> comparisons::report_of(node_id id) const {
  const auto* seen = k_.members.find(id);
  const auto* datum = k_.members.datum(id, scan_key);
  if (seen == nullptr || datum == nullptr || datum->epoch != seen->inc.epoch || seen->info.version != k_.opt.version)
    return std::nullopt;
  const auto report = decode_scan_report(datum->value.view());
  return report && report->marker.index == newest_.index ? report : std::nullopt;
}

// ---- judging -------------------------------------------------------------------------------------------------------

std::string comparisons::obstacle_of(node_id id, const std::optional<scan_report>& report) const {
  switch (report ? report->stage : scan_stage::running) {
    case scan_stage::complete:
    case scan_stage::unreadable:
      return {};
    case scan_stage::disk_full:
      return "its disk is nearly full";
    case scan_stage::disabled:
      return "it took no part in the periodic comparison";
    case scan_stage::missed:
      return "it restarted or received a snapshot during the comparison";
    case scan_stage::running:
      break;
  }
  const auto* seen = k_.members.find(id);
  if (seen == nullptr || !is_living(seen->state)) return "it is stopped or unreachable";
  if (seen->info.version != k_.opt.version)
    return fmt::format("it runs version {} instead of {}", seen->info.version, k_.opt.version);
  if (!takes_part(id)) return "periodic comparisons omit observers";
  if (k_.ctx.now.steady - last_progress_ >= comparison_timeout)
    return fmt::format("it reported no progress for {} s", comparison_timeout.count());
  return {};
}

wire::comparison_info comparisons::evaluate() const {
  wire::comparison_info result{.index = newest_.index};
  if (!newest_.index) return result;
  replica_groups groups;
  for (const auto& [id, member] : k_.replica->machine().members()) {
    if (member.removed) continue;
    const auto report = report_of(id);
    wire::compared_member m{.id = id, .name = member.name, .reason = obstacle_of(id, report)};
    if (report) m.records = report->records;
    if (report && report->snapshot_source) m.snapshot_source = k_.names.of(report->snapshot_source);
    if (report && report->stage == scan_stage::complete) {
      m.hash = combined_hash(report->hashes);
      groups[report->hashes].push_back(result.members.size());
    } else if (report && report->stage == scan_stage::unreadable) {
      m.verdict = replica_verdict::different;
      m.reason = "it cannot read some of its data: see its log";
    } else if (m.reason.empty()) {
      m.verdict = replica_verdict::pending;
      result.is_running = true;
    }
    result.members.push_back(std::move(m));
  }
  if (!result.is_running) judge_groups(groups, result.members);
  sort_by(result.members, &wire::compared_member::name);
  return result;
}

void comparisons::conclude(const wire::comparison_info& result) {
  if (result.is_running || !std::exchange(has_new_results_, false)) return;
  const auto before = stored_.suspects;
  clear_suspects(result);
  // A node without a result of its own may have started later, when gossip no longer had all reports.
  const auto own = std::ranges::find(result.members, k_.ctx.self, &wire::compared_member::id);
  if (const auto report = report_of(k_.ctx.self); report && report->has_result() && own != result.members.end()) {
    for (const auto& m : result.members)
      if (m.verdict == replica_verdict::different) stored_.suspects.insert(m.id);
    if (std::exchange(logged_, result.index) != result.index) log_result(result, *own);
    if (own->verdict == replica_verdict::equal && stored_.suspects.empty()) queues_.recheck_delayed();
  }
  if (stored_.suspects != before) store();
}

/// Clears the suspects that are equal or no longer members. Suspects cannot vouch for each other while any other member
/// is not equal to them.
void comparisons::clear_suspects(const wire::comparison_info& result) {
  const auto is_equal = [](const wire::compared_member& m) { return m.verdict == replica_verdict::equal; };
  const auto vouches = [&](const wire::compared_member& m) { return is_equal(m) && !stored_.suspects.contains(m.id); };
  if (std::ranges::none_of(result.members, vouches) && !std::ranges::all_of(result.members, is_equal)) return;
  std::erase_if(stored_.suspects, [&](node_id id) {
    const auto m = std::ranges::find(result.members, id, &wire::compared_member::id);
    return m == result.members.end() || is_equal(*m);
  });
}

void comparisons::log_result(const wire::comparison_info& result, const wire::compared_member& own) {
  auto text = fmt::format("the replicas were compared at entry {}", result.index);
  for (const auto verdict : {replica_verdict::equal, replica_verdict::different, replica_verdict::not_compared})
    if (const auto names = names_with(verdict, result); !names.empty())
      text += fmt::format("; {}: {}", to_string(verdict), wire::some_names(names));
  if (!own.differs_in.empty()) text += "; this node differs in: " + wire::some_names(own.differs_in);
  k_.ctx.log(log_level::info, std::move(text));
  if (own.verdict != replica_verdict::not_compared) k_.ctx.stats.add("replica.comparisons");
  if (own.verdict == replica_verdict::different) k_.ctx.stats.add("replica.differences");
}

void comparisons::store() { k_.disk.write({keep_comparisons(stored_)}, true, nobody{}); }

void comparisons::add_condition(wire::conditions& all) const {
  std::set<std::string> suspects;
  for (const auto id : stored_.suspects) suspects.insert(k_.names.of(id));
  for (const auto& [id, member] : k_.replica->machine().members())
    if (!member.removed && !k_.members.text_of(id, suspect_key).empty()) suspects.insert(member.name);
  if (suspects.empty()) return;
  const std::vector names(suspects.begin(), suspects.end());
  all.push_back(wire::make_condition(
      "replicas_differ",
      fmt::format("the data on {} differed from other replicas when it was last compared", wire::some_names(names)),
      "run coterie cluster verify, which shows the difference and the repair", names));
}

}  // namespace coterie::engine
