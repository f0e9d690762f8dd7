// Turns the commands that the leader proposes into log entries.
#include "kernel/log/proposals.hpp"

#include <utility>

#include <fmt/format.h>

#include "kernel/log/replica.hpp"
#include "wire/codec.hpp"
#include "wire/readable.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_shared_bytes = 64 << 10;  // of commands in one entry
constexpr std::size_t entry_bytes_per_work = 64;    // approximately what an item takes beside its strings
constexpr std::size_t max_decoded_bytes = 4 << 20;
constexpr duration unreadable_report_period = 10s;
}  // namespace

void proposals::add(std::span<const machine::command> commands, batch& to) {
  auto payload = wire::encode(commands);
  auto decoded = wire::decode_proposal(payload.view());
  if (decoded) {
    to.decoded.push_back({std::move(*decoded), payload.size()});
    to.payloads.push_back(std::move(payload));
    return;
  }
  if (commands.size() > 1) {
    for (const auto& c : commands) add({&c, 1}, to);
    return;
  }
  const auto& refused = commands.front();
  if (ctx_.now.steady >= next_report_) {
    next_report_ = ctx_.now.steady + unreadable_report_period;
    ctx_.log(log_level::error, fmt::format("the command {} was refused, because nodes could not read it: {}",
                                           wire::type_name_of(refused.body), decoded.error().message));
  }
  if (!refused.session) return;
  const auto stand_in = wire::stand_in_for(refused);
  add({&stand_in, 1}, to);
}

void proposals::keep(std::vector<decoded_payload> all, log_index first, term_number term) {
  if (std::exchange(term_, term) != term) {
    kept_.clear();
    kept_bytes_ = 0;
  }
  for (auto& one : all) {
    one.index = std::exchange(first, first.next());
    if (kept_bytes_ + one.size > max_decoded_bytes) continue;
    kept_bytes_ += one.size;
    kept_.push_back(std::move(one));
  }
}

result<std::vector<machine::command>> proposals::take_commands(const raft::entry& e) {
  while (!kept_.empty() && kept_.front().index <= e.index) {
    auto oldest = std::move(kept_.front());
    kept_.pop_front();
    kept_bytes_ -= oldest.size;
    if (oldest.index == e.index && term_ == e.term) return std::move(oldest.commands);
  }
  return wire::decode_commands(e.payload.view());
}

result<log_index> replica::propose(std::span<machine::command> commands) {
  auto* rise = get_if<machine::raise_level>(&commands.front().body);
  if (rise == nullptr && machine_.globals().level < base_level)
    return fail(errc::unavailable, "the cluster is raising its feature level: try again");
  const auto time = correct_time();
  if (!time) return tl::unexpected(time.error());
  if (rise != nullptr) rise->leap = time->untold;
  return append(commands, time->stamp);
}

/// For what is appended next, behind a correction if one is due.
result<log_time::reading> replica::correct_time() {
  const auto voters = core_.voters_time();
  if (!voters && downtime_.is_measuring())
    return fail(errc::unavailable, "the leader has not read the voters' clocks yet: try again");
  auto r = time_.read(voters, ctx_.now);
  const auto downtime = downtime_.due(r.correction);
  const auto max_lag = voters ? downtime_.max_lag(voters->high - r.now) : downtime_.logged_lag();
  if (!r.correction && downtime == 0ms && max_lag == downtime_.logged_lag()) return r;
  if (!r.correction) r.correction = machine::set_time{r.stamp};
  r.correction->downtime = downtime;
  r.correction->max_lag = max_lag;
  std::vector<machine::command> one(1);
  one[0].body = *r.correction;
  if (const auto ok = append(one, r.stamp); !ok) return tl::unexpected(ok.error());
  ctx_.stats.add("time.corrected");
  r.untold = std::chrono::milliseconds(0);
  return r;
}

result<log_index> replica::append(std::span<machine::command> all, wall_time stamp) {
  proposals::batch entries;
  std::size_t first = 0, size = 0;
  const auto end_entry = [&](std::size_t end) {
    if (first < end) proposals_.add(all.subspan(first, end - first), entries);
    first = end;
    size = 0;
  };
  for (std::size_t i = 0; i < all.size(); ++i) {
    look_.now = stamp;
    look_.zones = ctx_.zones.get();  // since it was told it may have others
    machine_.prepare(all[i], look_);
    const auto cost = traits_of(all[i].body).cost;
    if (!cost.shares_entry || size > max_shared_bytes) end_entry(i);
    size += cost.bytes + entry_bytes_per_work * cost.work;
    if (!cost.shares_entry) end_entry(i + 1);
  }
  end_entry(all.size());
  if (entries.payloads.empty()) return fail(errc::bad_argument, "none of the proposed commands is readable");
  // It comes alone: see machine::raise_level.
  const auto* raises = get_if<machine::raise_level>(&all[0].body);
  const auto kind = raises != nullptr ? raft::entry_kind::upgrade : raft::entry_kind::command;
  auto first_index = core_.propose(std::move(entries.payloads), ctx_.now.steady, kind);
  if (!first_index) return first_index;
  proposals_.keep(std::move(entries.decoded), *first_index, core_.current_term());
  const bool sets_ttl = note_ends(all, stamp);
  downtime_.on_proposed(all, sets_ttl);
  removals_.note(all, core_.last_index(), machine_);
  const auto* correction = get_if<machine::set_time>(&all[0].body);
  if (raises != nullptr)
    time_.on_proposed(core_.last_index(), stamp, ctx_.now, raises->level, raises->leap);
  else
    time_.on_proposed(core_.last_index(), stamp, ctx_.now, first_level, correction != nullptr ? correction->leap : 0ms);
  return core_.last_index();
}

}  // namespace coterie::engine
