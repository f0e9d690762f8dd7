// Validates the arguments of the commands in jobs/types.hpp.
#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/utf8.hpp"
#include "machine/check.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/types.hpp"

namespace coterie::machine {
namespace {

/// Bytes that a parameter counts for params_bytes; nullopt when its text is not UTF-8.
std::optional<std::size_t> checked_size(const job_param& p) {
  const auto* text = std::get_if<std::string>(&p);
  if (text == nullptr) return 8;
  return points_of(*text) ? std::optional(text->size()) : std::nullopt;
}

result<void> check_params(const job_params& params, const limits& max) {
  std::size_t total = 0;
  for (const auto& [name, value] : params) {
    if (const auto r = check_name("parameter", name); !r) return r;
    total += name.size();
    const auto* list = std::get_if<std::vector<job_param>>(&value);
    const auto* first = list != nullptr ? list->data() : &std::get<job_param>(value);
    const std::size_t n = list != nullptr ? list->size() : 1;
    for (std::size_t i = 0; i < n; ++i) {
      const auto size = checked_size(first[i]);
      if (!size)
        return fail(
            errc::bad_argument,
            fmt::format("the parameter '{}' is not UTF-8: convert it to UTF-8, or encode binary data as text", name));
      total += *size;
    }
  }
  if (total > max.params_bytes)
    return fail_too_large(fmt::format("the parameters have {} bytes, at most {} are allowed", total, max.params_bytes));
  return {};
}

result<void> check_config(const job_config& c, const limits& max) {
  if (const auto r = check_name("runner", c.runner); !r) return r;
  if (const auto r = check_name("time zone", calendar::zone_of(c.when)); !r) return r;
  if (const auto r = has_times(c) ? calendar::validate(c.when) : result<void>(); !r) return r;
  if (const auto r = c.after.empty() ? result<void>() : check_name("job", c.after); !r) return r;
  if (const auto r = c.on_failure.empty() ? result<void>() : check_name("runner", c.on_failure); !r) return r;
  if (c.on_misfire > misfire_policy::fire_all || c.on_overlap > overlap_policy::cancel_running)
    return fail(errc::bad_argument, "the job's misfire or overlap policy is not one that this version supports");
  if (c.catch_up && (*c.catch_up < milliseconds(0) || *c.catch_up > max.catch_up_max))
    return fail(errc::bad_argument, fmt::format("the job's catch-up window for missed runs must be between 0 and {} ms",
                                                max.catch_up_max.count()));
  if (c.jitter < milliseconds(0) || c.jitter > max.jitter_max)
    return fail(errc::bad_argument,
                fmt::format("the job's jitter must be between 0 and {} ms", max.jitter_max.count()));
  if (c.retries >= max.attempts)
    return fail_too_large(fmt::format("{} retries, at most {} are allowed", c.retries, max.attempts - 1));
  if (c.retry_pause < milliseconds(0) || c.retry_pause > max.retry_pause_max)
    return fail(errc::bad_argument,
                fmt::format("the retry backoff must be between 0 and {} ms", max.retry_pause_max.count()));
  if (c.keep < milliseconds(0) || c.keep > max.keep_max)
    return fail(errc::bad_argument,
                fmt::format("the retention of a finished job must be between 0 and {} ms", max.keep_max.count()));
  if (const auto r = check_tags("the job requires", c.tags, max); !r) return r;
  return check_params(c.params, max);
}

struct job_checker {
  const limits& max;

  result<void> operator()(const register_runner& c) const { return check_name("runner", c.runner); }
  result<void> operator()(const unregister_runner& c) const { return check_name("runner", c.runner); }
  result<void> operator()(const set_places& c) const {
    if (c.places == 0 || c.places > max.places)
      return fail(errc::bad_argument,
                  fmt::format("a node's job concurrency must be 1 to {}, not {}", max.places, c.places));
    if (c.apart.size() > max.runners_per_session || !std::is_sorted(c.apart.begin(), c.apart.end()))
      return fail(errc::bad_argument,
                  "internal error: the list of runners is too long or is not sorted; report this as a bug in coterie");
    for (const auto& runner : c.apart)
      if (const auto r = check_name("runner", runner); !r) return r;
    return {};
  }
  result<void> operator()(const schedule_job& c) const {
    if (const auto r = check_name("job", c.id); !r) return r;
    if (c.due.size() > due_limit(max))
      return fail_too_large(fmt::format("{} runs of the job are due at once, which is over the limit", c.due.size()));
    for (const auto& f : c.due)
      if (f.id != c.id)
        return fail(errc::bad_argument,
                    "internal error: a job update includes a run of another job; report this as a bug in coterie");
    return check_config(c.config, max);
  }
  result<void> operator()(const unschedule_job& c) const { return check_name("job", c.id); }
  result<void> operator()(const order_job& c) const {
    if (c.what > job_order::abandon)
      return fail(errc::bad_argument, "internal error: the job operation is unknown; report this as a bug in coterie");
    return check_name("job", c.id);
  }
  result<void> operator()(const assign_job& c) const { return check_name("job", c.id); }
  result<void> operator()(const fire_job& c) const { return check_name("job", c.id); }
  result<void> operator()(const finish_run& c) const {
    if (c.what != outcome::success && c.what != outcome::failed && c.what != outcome::aborted &&
        c.what != outcome::unavailable)
      return fail(errc::bad_argument, "the outcome of a run must be success, failed or aborted");
    if (c.output.size() > max.output_bytes)
      return fail_too_large(fmt::format("the output of a run is longer than {} bytes", max.output_bytes));
    return check_name("job", c.id);
  }
  result<void> operator()(const forget_jobs&) const { return {}; }
  result<void> operator()(const retime_jobs&) const { return {}; }
  result<void> operator()(const correct_jobs&) const { return {}; }
};

}  // namespace

result<void> check(job_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, job_checker{max});
}

}  // namespace coterie::machine
