// The feature level that each command needs: a node of an earlier version would apply it differently, or not at all.
#include <algorithm>
#include <type_traits>

#include "machine/types.hpp"

namespace coterie::machine {
namespace {

constexpr feature_level needs(bool is_used, feature_level level) { return is_used ? level : first_level; }

template <class Command, class... Commands>
concept one_of = (std::is_same_v<Command, Commands> || ...);

/// A new command does not compile until it names its level here.
struct needed_level {
  template <one_of<change_view, set_read_lease, open_session, expire_session, set_activity, register_runner,
                   unregister_runner, lock_release, lock_cancel, unschedule_job, assign_job, fire_job, journal_trim,
                   journal_retention, raise_level>
                Command>
  feature_level operator()(const Command&) const {
    return first_level;
  }
  feature_level operator()(const add_member& c) const { return needs(bool(c.grants), level_with::carried_fences); }
  feature_level operator()(const remove_member& c) const { return needs(c.forgotten, level_with::forgotten_members); }
  feature_level operator()(const close_session& c) const { return needs(bool(c.begun), level_with::owed_runs); }
  feature_level operator()(const set_time&) const { return level_with::time_corrections; }
  feature_level operator()(const lock_acquire& c) const {
    return needs(c.shared || c.permits != 0 || c.delay != milliseconds(0), level_with::shared_locks);
  }
  feature_level operator()(const lock_end&) const { return level_with::shared_locks; }
  feature_level operator()(const schedule_job& c) const { return level_of(c.config); }
  feature_level operator()(const correct_jobs&) const { return level_with::time_corrections; }
  feature_level operator()(const retime_jobs&) const { return level_with::job_zones; }
  feature_level operator()(const order_job&) const { return level_with::job_orders; }
  feature_level operator()(const set_places&) const { return level_with::job_places; }
  feature_level operator()(const forget_jobs&) const { return level_with::forgotten_jobs; }
  feature_level operator()(const finish_run& c) const {
    return std::max({needs(c.cut_off, level_with::cut_off_runs), needs(!c.output.empty(), level_with::job_orders),
                     needs(c.what == outcome::unavailable, level_with::owed_runs)});
  }
  feature_level operator()(const journal_append& c) const { return needs(bool(c.guard), level_with::lock_guards); }
  feature_level operator()(const journal_message_limit&) const { return level_with::long_entries; }
  feature_level operator()(const change_kv& c) const {
    return c.value && c.value->size() > memory_value_bytes ? level_with::kv_on_disk : level_with::kv;
  }
  feature_level operator()(const step_kv&) const { return level_with::kv_steps; }
  feature_level operator()(const end_kv&) const { return level_with::kv_steps; }
  feature_level operator()(const set_lead_zone&) const { return level_with::lead_by_distance; }
  feature_level operator()(const token_add&) const { return level_with::tokens; }
  feature_level operator()(const token_remove&) const { return level_with::tokens; }
  template <one_of<queue_set, queue_drop, queue_add, queue_work, queue_end, queue_load, queue_order, queue_forget_keys>
                Command>
  feature_level operator()(const Command&) const {
    return level_with::queues;
  }
};

}  // namespace

feature_level level_of(const job_config& c) {
  const job_config usual;
  const bool has_zone = calendar::zone_of(c.when) != "UTC" || !calendar::bounds_of(c.when).empty();
  const bool has_orders = c.on_overlap > overlap_policy::allow || c.jitter != usual.jitter ||
                          c.retries != usual.retries || c.retry_pause != usual.retry_pause;
  return std::max({needs(!c.tags.empty(), level_with::job_places),
                   needs(c.keep != usual.keep, level_with::forgotten_jobs), needs(has_zone, level_with::job_zones),
                   needs(has_orders, level_with::job_orders),
                   needs(!c.after.empty() || !c.on_failure.empty(), level_with::job_outcomes)});
}

feature_level level_of(const command_body& b) { return std::visit(needed_level{}, b); }

}  // namespace coterie::machine
