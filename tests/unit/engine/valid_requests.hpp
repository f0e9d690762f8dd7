// Makes a valid request of any type, and first creates what it refers to, so that its sessions and fences are real.
#pragma once

#include <string>
#include <utility>

#include "node/services.hpp"
#include "unit/engine/expect.hpp"

namespace coterie::test {

/// All objects of one request have the same name, which must not have been used before.
class valid_requests {
 public:
  valid_requests(nodes& w, std::size_t node, std::string name) : w_(w), node_(node), name_(std::move(name)) {}

  template <class Request>
  Request make() {
    Request r{};
    fill(r);
    return r;
  }
  /// Adds the header of a client session if the request needs one.
  wire::request addressed(wire::request r) {
    if (traits_of(r).needs != wire::prerequisite::client_session) return r;
    session();
    ++client_.seq;
    r.client = client_;
    return r;
  }

 private:
  template <class Response>
  Response await(engine::call_id call) {
    const Response* found = nullptr;
    w_.run_until([&] {
      for (const auto& r : w_.answers(call).list)
        if (holds_alternative<Response>(r)) found = get_if<Response>(&r);
      return found != nullptr;
    });
    require_response(found != nullptr, call);
    return *found;
  }
  void require_response(bool has_arrived, engine::call_id call) {
    if (has_arrived) return;
    const auto& all = w_.answers(call).list;
    FAIL("a preparing request failed: " << (all.empty() ? "it got no response" : reason(all.back())));
  }
  template <class Request>
  engine::call_id start() {
    return w_.call(node_, addressed(make<Request>()));
  }
  template <class Request>
  wire::response_to<Request> run() {
    return await<wire::response_to<Request>>(start<Request>());
  }

  session_epoch session() {
    if (!client_.session) client_ = {run<wire::client_open>().session, make<wire::client_open>().open.credential};
    return client_.session;
  }
  std::uint64_t entry() { return run<wire::add_entries>().ids.at(0); }
  wire::queue_entry delivery() {
    entry();
    return await<wire::entry_given>(start<wire::work_queue>()).entry;
  }
  wire::order_job run_order() { return {created_by<wire::add_job>(), machine::job_order::run}; }
  wire::client_state poll() {
    w_.run(300ms);
    return run<wire::client_poll>();
  }
  template <class Request>
  const std::string& created_by() {
    run<Request>();
    return name_;
  }

  /// A request without an overload below must be valid once it names an existing queue or journal, or any other object.
  template <class Request>
  void fill(Request& r) {
    if constexpr (requires { r.queue; }) r.queue = created_by<wire::add_entries>();
    if constexpr (requires { r.journal; }) r.journal = created_by<wire::append_journal>();
    if constexpr (requires { r.name; }) r.name = name_;
    if constexpr (requires { r.key; }) r.key = name_;
    if constexpr (requires { r.runner; }) r.runner = name_;
    if constexpr (requires { r.cache; }) r.cache = name_;
    if constexpr (requires { r.channel; }) r.channel = name_;
    if constexpr (requires { r.node = name_; }) r.node = nodes::name(node_);
    if constexpr (requires { r.id = name_; }) r.id = created_by<wire::add_job>();
  }

  void fill(wire::get_round_trip& r) {
    r = {nodes::name(node_), nodes::name((node_ + 1) % w_.size())};
    w_.run_until([&] { return !refusal(w_.ask(node_, r)); });
  }
  static void fill(wire::announce_stop& r) { r.keeps_serving = true; }
  void fill(wire::release_lock& r) { r = {name_, run<wire::acquire_lock>().fence}; }
  void fill(wire::break_lock& r) { r = {name_, run<wire::acquire_lock>().fence}; }
  void fill(wire::tell_lock& r) { r.use = {name_, run<wire::acquire_lock>().fence, true, {}, {}}; }
  void fill(wire::set_kv& r) { r.change = {name_, "value"}; }
  void fill(wire::add_token& r) { r.token = {name_, std::string(64, 'a'), machine::role::write, {name_}}; }
  void fill(wire::remove_token& r) { r.id = created_by<wire::add_token>(); }
  void fill(wire::poll_caches& r) { r.polls = {make<wire::poll_cache>()}; }
  void fill(wire::answer_question& r) {
    const auto questions = start<wire::take_questions>();
    start<wire::ask_nodes>();
    r.question = await<wire::question_out>(questions).question;
  }
  void fill(wire::step_kv& r) {
    const auto held = delivery();
    r.step.conditions.emplace_back().key = name_;
    r.step.ops = {{machine::kv_action::put, name_, "value"}};
    r.step.entries = {{name_}};
    r.step.appends = {{name_, "type", "message"}};
    r.step.delivery = {name_, held.id, held.fence, true};
  }

  void fill(wire::add_job& r) {
    r.job.id = r.job.config.runner = name_;
    r.job.config.when = make<wire::get_schedule_times>().when;
    r.job.config.params["list"] = std::vector<machine::job_param>{std::string()};
  }
  static void fill(wire::get_schedule_times& r) { r.when = calendar::cron_schedule{"0 0 2 1 1 ?"}; }
  void fill(wire::order_job& r) {
    run<wire::add_runner>();
    r = run_order();
  }
  void fill(wire::finish_job& r) {
    const auto runner = start<wire::add_runner>();
    w_.ask(node_, run_order());
    r.run = {name_, await<wire::run_job>(runner).run.fence, machine::outcome::failed, "error", {}};
  }

  void fill(wire::append_journal& r) { r = {name_, "", {{"type", "message"}}}; }
  void fill(wire::keep_journal& r) { r = {name_, 1h}; }
  void fill(wire::limit_messages& r) { r = {name_, 4'096}; }
  void fill(wire::reset_journal& r) { r = {created_by<wire::append_journal>(), name_}; }
  void fill(wire::remove_consumer& r) { r = {created_by<wire::reset_journal>(), name_}; }
  void fill(wire::skip_gap& r) { r = {created_by<wire::reset_journal>(), name_}; }
  void fill(wire::end_process& r) {
    const auto batch = run<wire::begin_process>();
    r = {name_, batch.token, batch.list.at(0).id};
  }

  void fill(wire::add_entries& r) { r = {name_, {{"type", "message"}}}; }
  void fill(wire::work_queue& r) { r.queue = name_; }
  void fill(wire::add_credit& r) { r.worker = run<wire::work_queue>().worker; }
  void fill(wire::control_queue& r) { r.change = {.queue = name_, .result_ttl = 1h}; }
  void fill(wire::order_entry& r) { r = {name_, entry(), machine::entry_order::remove}; }
  void fill(wire::change_entries& r) { r = {name_, machine::entry_action::cancel, {wire::entry_range::of(entry())}}; }
  void fill(wire::wait_entry& r) { r = {created_by<wire::control_queue>(), run<wire::change_entries>().ids.at(0)}; }
  void fill(wire::end_entry& r) { r = {name_, {0, delivery().fence, machine::work_outcome::failed}}; }
  void fill(wire::tell_progress& r) { r = {name_, delivery().fence}; }
  void fill(wire::set_progress& r) {
    const auto held = delivery();
    r = {name_, {held.id, held.fence}};
  }
  void fill(wire::set_delivery& r) {
    const auto held = delivery();
    r.change = {name_, held.id, held.fence};
  }

  void fill(wire::client_open& r) {
    r.open = {.credential = {hash64(as_bytes(name_)), 0}, .instance = {name_, name_}, .named = true};
  }
  void fill(wire::client_release& r) { r = {name_, run<wire::client_acquire>().request}; }
  void fill(wire::client_work& r) { r.work = {name_, 1}; }
  void fill(wire::client_use_cursor& r) { r.use = {created_by<wire::append_journal>(), name_}; }
  void fill(wire::edit_instance_cursor& r) {
    auto use = make<wire::client_use_cursor>();
    use.use.release = true;
    await<wire::cursor_position>(w_.call(node_, addressed(use)));
    r.edit = {{name_, name_}, name_, name_};
  }
  void fill(wire::set_instance_state& r) { r.change.instance = {created_by<wire::client_open>(), name_}; }
  void fill(wire::revoke_session& r) { r.session = session(); }
  void fill(wire::client_results& r) {
    run<wire::client_work>();
    entry();
    const auto held = poll().deliveries.at(0);
    r.results = {name_, {{held.entry, held.fence, machine::work_outcome::failed}}};
  }
  void fill(wire::client_finish& r) {
    run<wire::client_runner>();
    w_.ask(node_, run_order());
    r.run = {name_, poll().deliveries.at(0).fence, machine::outcome::failed, "error", {}};
  }

  nodes& w_;
  std::size_t node_;
  std::string name_;
  machine::client_header client_;
};

}  // namespace coterie::test
