#include "services/jobs/job_lists.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "kernel/lists.hpp"
#include "kernel/rows.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t history_limit = 1'000, most_successes = 10'000;
constexpr std::size_t leading_local_bytes = 16u << 20;

/// Returns the size of a response with only this job. The job is lent to that response, to avoid a copy.
std::size_t encoded_size(wire::job_info& job) {
  wire::response alone = wire::job_list{};
  auto& lent = get<wire::job_list>(alone).jobs.emplace_back(std::move(job));
  const auto size = wire::encode(0, alone, true).size();
  job = std::move(lent);
  return size;
}
}  // namespace

void job_lists::list(call_id id, const wire::list_jobs& wanted, const std::optional<wire::as_of>& as_of,
                     const machine::machine& m) {
  wire::job_list out{{}, as_of};
  if (!wanted.id.empty()) {
    const auto it = jobs_in(m).all().find(wanted.id);
    if (it == jobs_in(m).all().end() || (!wanted.runner.empty() && wanted.runner != it->second.config.runner))
      return ctx_.refuse(id, errc::not_found, fmt::format("there is no job '{}': see coterie job list", wanted.id));
    out.jobs.push_back(described(it->second, names_, m, ctx_.now.wall));
  } else {
    out.more = fill_page(out.jobs, wanted, m);
  }
  ctx_.reply(id, std::move(out));
}

// Local jobs precede the first page. Those that do not fit there are sorted in among the cluster's jobs, because the
// caller continues after the last id that it received.
bool job_lists::fill_page(std::vector<wire::job_info>& out, const wire::list_jobs& wanted, const machine::machine& m) {
  const auto& after = wanted.part.after;
  auto locals = after.empty() || has_split_locals_ ? local_.list(wanted.runner) : std::vector<wire::job_info>();
  auto local = locals.begin();
  std::size_t leading = 0;
  for (; local != locals.end(); ++local) {
    const auto size = encoded_size(*local);
    if (leading + size > leading_local_bytes) break;
    leading += size;
    if (after.empty()) out.push_back(std::move(*local));
  }
  has_split_locals_ = has_split_locals_ || local != locals.end();
  while (local != locals.end() && local->job.id <= after) ++local;

  page_budget page(wanted.part, after.empty() ? leading : 0);
  const auto& all = jobs_in(m).all();
  for (auto shared = all.upper_bound(after); shared != all.end() || local != locals.end();) {
    if (page.is_full()) return true;
    // A local job and a job of the cluster may have the same id, and no page may end between them.
    const int order = shared == all.end() ? -1 : local == locals.end() ? 1 : local->job.id.compare(shared->first);
    std::vector<wire::job_info> next;
    if (order <= 0) next.push_back(std::move(*local++));
    if (order >= 0) {
      const auto& job = (shared++)->second;
      if (wanted.runner.empty() || wanted.runner == job.config.runner)
        next.push_back(described(job, names_, m, ctx_.now.wall));
    }
    std::size_t size = 0;
    for (auto& job : next) size += encoded_size(job);
    if (!next.empty() && !page.take(size)) return true;
    std::ranges::move(next, std::back_inserter(out));
  }
  return false;
}

void job_lists::begin_history(call_id id, const wire::job_history& x, const std::optional<wire::as_of>& as_of,
                              replica& r) {
  if (!jobs_in(r.machine()).all().contains(x.id))
    return ctx_.refuse(id, errc::not_found, fmt::format("there is no job '{}': see coterie job list", x.id));
  begin({id, as_of}, machine::history_key(x.id, 0), machine::history_key(x.id, ~0ull),
        std::clamp<std::size_t>(x.max, 1, history_limit), r);
}

void job_lists::begin_output(call_id id, const wire::job_output& x, replica& r) {
  begin({id, {}, true}, machine::output_key(x.id, x.number), machine::output_key(x.id, x.number + 1), 1, r);
}

void job_lists::begin(history h, bytes from, bytes to, std::size_t max, replica& r) {
  const auto number = ctx_.fresh_read(*this);
  reads_[number] = std::move(h);
  r.save_state();
  ctx_.emit(read{.id = number,
                 .in = disk::space::state,
                 .from = std::move(from),
                 .to = std::move(to),
                 .max_items = max,
                 .max_bytes = 8u << 20,
                 .reverse = true});
}

void job_lists::successes(call_id id, const std::optional<replica>& r) {
  wire::job_successes out;
  const auto add = [&](const machine::job_record& j) {
    if (std::holds_alternative<calendar::once_schedule>(j.config.when) && j.config.after.empty()) return;
    const auto last = last_success(j);
    const auto age = std::max(ctx_.now.wall - last.value_or(j.created), wire::milliseconds(0));
    out.jobs.push_back({j.id, last.value_or(wall_time()), age});
  };
  for (const auto& own : local_.list({})) add(own.job);
  if (r) {
    const auto& all = jobs_in(r->machine()).all();
    for (auto it = all.begin(); it != all.end() && out.jobs.size() < most_successes; ++it)
      if (!local_.has(it->first)) add(it->second);
  }
  ctx_.reply(id, std::move(out));
}

void job_lists::on_read(const read_done& r) {
  const auto it = reads_.find(r.id);
  if (it == reads_.end()) return;
  const auto [id, as_of, output] = it->second;
  reads_.erase(it);
  if (output) {
    wire::job_output_text out;
    for (const auto& row : r.items)
      if (auto x = record_in<machine::job_output_record>(row)) out.text = std::move(x->text);
    return ctx_.reply(id, std::move(out));
  }
  wire::run_list out{{}, as_of};
  for (const auto& row : r.items) {
    if (auto run = record_in<machine::job_run_record>(row)) {
      auto node = run->node ? names_.of(run->node) : std::string();
      out.runs.push_back({std::move(*run), std::move(node)});
    }
  }
  ctx_.reply(id, std::move(out));
}

}  // namespace coterie::engine
