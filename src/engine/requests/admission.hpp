// When a client's request is taken: one rule for each request, and which commands are data. A request or command
// without a rule does not compile.
#pragma once

#include <algorithm>
#include <concepts>

#include "machine/types.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

struct admission {
  bool needs_log = false;       ///< refused on a node that runs without one
  bool needs_formed = false;    ///< refused at once before the cluster is formed; others wait for that
  bool while_stopping = false;  ///< taken even after the node was told to stop: ends what was begun, or only looks
  bool only_looks = false;      ///< changes nothing, and shows no more than people may see who only watch
};

inline constexpr admission on_any_node{};
inline constexpr admission only_looks{.while_stopping = true, .only_looks = true};
inline constexpr admission in_the_log{.needs_log = true};
inline constexpr admission in_the_log_here{.needs_log = true, .needs_formed = true};

constexpr admission admission_of(const wire::get_status&) { return only_looks; }
constexpr admission admission_of(const wire::get_members&) { return only_looks; }
constexpr admission admission_of(const wire::get_services&) { return only_looks; }
constexpr admission admission_of(const wire::get_plugins&) { return only_looks; }
constexpr admission admission_of(const wire::get_replaceable&) {
  return {.needs_log = true, .while_stopping = true, .only_looks = true};
}
constexpr admission admission_of(const wire::wait_members&) { return {.only_looks = true}; }
constexpr admission admission_of(const wire::follow_events&) { return {.only_looks = true}; }
constexpr admission admission_of(const wire::explain_member&) { return only_looks; }
constexpr admission admission_of(const wire::get_round_trip&) { return only_looks; }
constexpr admission admission_of(const wire::init_without&) { return in_the_log; }
constexpr admission admission_of(const wire::discard_record&) { return in_the_log; }
constexpr admission admission_of(const wire::set_tags&) { return on_any_node; }
constexpr admission admission_of(const wire::leave_cluster&) { return in_the_log; }
constexpr admission admission_of(const wire::remove_node&) { return in_the_log_here; }
constexpr admission admission_of(const wire::transfer_leadership&) { return in_the_log_here; }
constexpr admission admission_of(const wire::set_read_lease&) { return in_the_log; }
constexpr admission admission_of(const wire::set_lead_zone&) { return in_the_log; }
constexpr admission admission_of(const wire::hold_level&) { return in_the_log_here; }
constexpr admission admission_of(const wire::activate_node&) { return in_the_log; }
constexpr admission admission_of(const wire::passivate_node&) { return in_the_log; }
constexpr admission admission_of(const wire::read_snapshot&) { return in_the_log_here; }
constexpr admission admission_of(const wire::stop_node&) { return on_any_node; }
constexpr admission admission_of(const wire::change_keys&) { return on_any_node; }

constexpr admission admission_of(const wire::acquire_lock&) { return in_the_log; }
constexpr admission admission_of(const wire::release_lock&) { return {.needs_log = true, .while_stopping = true}; }
constexpr admission admission_of(const wire::break_lock&) { return in_the_log; }
constexpr admission admission_of(const wire::tell_lock&) { return {.needs_log = true, .while_stopping = true}; }
constexpr admission admission_of(const wire::list_locks&) { return {.needs_log = true, .only_looks = true}; }

constexpr admission admission_of(const wire::add_job&) { return in_the_log; }
constexpr admission admission_of(const wire::remove_job&) { return in_the_log; }
constexpr admission admission_of(const wire::order_job&) { return in_the_log; }
constexpr admission admission_of(const wire::job_output&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::list_jobs&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::job_history&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::get_successes&) { return only_looks; }
constexpr admission admission_of(const wire::add_runner&) { return on_any_node; }
constexpr admission admission_of(const wire::set_places&) { return on_any_node; }
constexpr admission admission_of(const wire::finish_job&) { return {.needs_log = true, .while_stopping = true}; }

constexpr admission admission_of(const wire::append_journal&) { return in_the_log; }
constexpr admission admission_of(const wire::peek_journal&) {
  return {.needs_log = true, .needs_formed = true, .only_looks = true};
}
constexpr admission admission_of(const wire::count_journal&) {
  return {.needs_log = true, .needs_formed = true, .only_looks = true};
}
constexpr admission admission_of(const wire::reset_journal&) { return in_the_log; }
constexpr admission admission_of(const wire::begin_process&) { return in_the_log_here; }
constexpr admission admission_of(const wire::end_process&) {
  return {.needs_log = true, .needs_formed = true, .while_stopping = true};
}
constexpr admission admission_of(const wire::wait_visible&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::watch_journal&) { return in_the_log_here; }
constexpr admission admission_of(const wire::keep_journal&) { return in_the_log; }
constexpr admission admission_of(const wire::limit_messages&) { return in_the_log; }
constexpr admission admission_of(const wire::read_journal&) {
  return {.needs_log = true, .needs_formed = true, .while_stopping = true, .only_looks = true};
}
constexpr admission admission_of(const wire::list_consumers&) {
  return {.needs_log = true, .needs_formed = true, .only_looks = true};
}
constexpr admission admission_of(const wire::remove_consumer&) { return in_the_log_here; }

/// A host that stops may take back what is said of it.
constexpr admission admission_of(const wire::set_kv& s) {
  return {.needs_log = true, .while_stopping = !s.change.value};
}
constexpr admission admission_of(const wire::step_kv&) { return in_the_log; }
constexpr admission admission_of(const wire::page_kv& p) {
  return {.needs_log = true, .needs_formed = p.view != 0, .only_looks = true};
}
constexpr admission admission_of(const wire::close_pages&) { return only_looks; }
constexpr admission admission_of(const wire::get_kv&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::watch_kv&) { return {.needs_log = true, .only_looks = true}; }

constexpr admission admission_of(const wire::set_queue&) { return in_the_log; }
constexpr admission admission_of(const wire::drop_queue&) { return in_the_log; }
constexpr admission admission_of(const wire::add_entries&) { return in_the_log; }
constexpr admission admission_of(const wire::work_queue&) { return in_the_log; }
constexpr admission admission_of(const wire::add_credit&) { return {.needs_log = true, .while_stopping = true}; }
constexpr admission admission_of(const wire::end_work&) { return {.needs_log = true, .while_stopping = true}; }
constexpr admission admission_of(const wire::end_entry&) { return {.needs_log = true, .while_stopping = true}; }
constexpr admission admission_of(const wire::tell_progress&) { return {.needs_log = true, .while_stopping = true}; }
constexpr admission admission_of(const wire::list_queues&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::list_aside&) { return {.needs_log = true, .only_looks = true}; }
constexpr admission admission_of(const wire::order_entry&) { return in_the_log; }

constexpr admission admission_of(const wire::register_cache&) { return on_any_node; }
constexpr admission admission_of(const wire::invalidate_cache&) { return on_any_node; }
constexpr admission admission_of(const wire::list_caches&) { return {.only_looks = true}; }
constexpr admission admission_of(const wire::publish&) { return on_any_node; }
constexpr admission admission_of(const wire::listen&) { return on_any_node; }
constexpr admission admission_of(const wire::ask_nodes&) { return on_any_node; }
constexpr admission admission_of(const wire::take_questions&) { return on_any_node; }
constexpr admission admission_of(const wire::answer_question&) { return {.while_stopping = true}; }

constexpr admission admission_of(const wire::add_token&) { return in_the_log; }
constexpr admission admission_of(const wire::remove_token&) { return in_the_log; }
constexpr admission admission_of(const wire::list_tokens&) { return in_the_log; }
constexpr admission admission_of(const wire::follow_tokens&) { return in_the_log_here; }

inline admission admission_of(const wire::request& r) {
  return std::visit([](const auto& x) { return admission_of(x); }, r);
}

template <class T, class... Of>
concept one_of = (std::same_as<T, Of> || ...);

/// Commands that fill the disk, and so are refused while it is nearly full. What keeps the cluster going, or makes
/// room, is not.
template <one_of<machine::schedule_job, machine::journal_append, machine::queue_add> Command>
constexpr bool grows_data(const Command&) {
  return true;
}
template <
    one_of<machine::add_member, machine::remove_member, machine::change_view, machine::set_read_lease,
           machine::open_session, machine::expire_session, machine::close_session, machine::set_activity,
           machine::register_runner, machine::unregister_runner, machine::lock_acquire, machine::lock_release,
           machine::lock_cancel, machine::lock_end, machine::unschedule_job, machine::assign_job, machine::fire_job,
           machine::finish_run, machine::journal_trim, machine::journal_retention, machine::journal_message_limit,
           machine::raise_level, machine::set_time, machine::correct_jobs, machine::retime_jobs, machine::order_job,
           machine::set_places, machine::forget_jobs, machine::queue_set, machine::queue_drop, machine::queue_work,
           machine::queue_end, machine::queue_load, machine::queue_order, machine::queue_forget_keys, machine::end_kv,
           machine::token_add, machine::token_remove, machine::set_lead_zone>
        Command>
constexpr bool grows_data(const Command&) {
  return false;
}
constexpr bool grows_data(const machine::change_kv& c) { return c.value.has_value(); }
inline bool grows_data(const machine::step_kv& s) {
  return std::ranges::any_of(s.ops, [](const machine::kv_op& op) {
    return op.what == machine::kv_action::put || op.what == machine::kv_action::add;
  });
}
inline bool grows_data(const machine::command_body& b) {
  return std::visit([](const auto& x) { return grows_data(x); }, b);
}

}  // namespace coterie::engine
