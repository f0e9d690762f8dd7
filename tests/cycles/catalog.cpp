// A cycle fills in the optional fields of its requests, and rests while its data exists, so that the data reaches the
// store before it is deleted. The test rests after each cycle.
#include "cycles/catalog.hpp"

#include <type_traits>
#include <utility>

#include "base/hash.hpp"
#include "base/random.hpp"
#include "catch.hpp"
#include "node/services.hpp"

namespace coterie::test {
namespace {

/// A value of this length has a row of its own.
std::string text() { return std::string(2 * machine::short_value_bytes, 'x'); }

class client {
 public:
  client(quiet_node& n, const std::string& name) : node_(&n), instance_{"shop", name} {
    header_.credential = {hash64(as_bytes(name)), 0};
    const machine::open_client open{header_.credential, instance_, true, "endpoint", {{"tag", name}}, ttl, 2};
    header_.session = n.ask(wire::client_open{open}).session;
  }

  template <class Request>
  wire::response_to<Request> write(Request r) {
    header_.ack = header_.seq;
    ++header_.seq;
    header_.automatic_key = std::is_same_v<Request, wire::add_entries>;
    return node_->ask(std::move(r), header_);
  }
  void renew() const { node_->ask(wire::client_renew{}, header_); }
  wire::client_state poll() const { return node_->ask(wire::client_poll{}, header_); }
  session_epoch session() const { return header_.session; }
  const machine::instance_id& instance() const { return instance_; }

  static constexpr wire::milliseconds ttl = 5s;

 private:
  quiet_node* node_;
  machine::instance_id instance_;
  machine::client_header header_;
};

// ---- the node and its cluster --------------------------------------------------------------------------------------

cycle_body tags(quiet_node& n) {
  return [&n](const std::string& name) {
    n.ask(wire::set_tags{{{name, "value"}, {"zone", name}}, {}});
    n.ask(wire::set_lead_zone{name});
    n.rest();
    n.ask(wire::set_lead_zone{});
    n.ask(wire::set_tags{{}, {name, "zone"}});
  };
}

cycle_body settings(quiet_node& n) {
  return [&n](const std::string&) {
    for (const bool is_set : {true, false}) {
      n.ask(wire::set_read_lease{is_set ? 100ms : 0ms});
      n.ask(wire::hold_level{is_set});
      n.ask(wire::set_kv_quotas{{is_set ? 3'000'000 : 2'000'000, is_set ? 9ull << 30 : 8ull << 30}});
      n.ask(wire::set_places{is_set ? 1 : machine::usual_places});
      if (is_set) n.rest();
    }
  };
}

cycle_body passivation(quiet_node& n) {
  return [&n](const std::string&) {
    n.ask(wire::passivate_node{1s});
    n.rest();
    n.ask(wire::activate_node{});
  };
}

cycle_body announced_stop(quiet_node& n) {
  return [&n](const std::string&) {
    n.ask(wire::announce_stop{true});
    n.ask(wire::announce_stop{false});
    n.ask(wire::transfer_leadership{quiet_node::name});
  };
}

cycle_body cluster_key(quiet_node& n) {
  return [&n](const std::string& name) {
    n.ask(wire::change_keys{{wire::key_change::install, secret_text(name), ""}});
    n.ask(wire::change_keys{{wire::key_change::remove, {}, name}});
  };
}

cycle_body comparison(quiet_node& n) {
  return [&n](const std::string&) {
    n.ask(wire::start_comparison{});
    n.rest();
    REQUIRE(!n.ask(wire::get_comparison{}).is_running);
  };
}

cycle_body token(quiet_node& n) {
  return [&n](const std::string& name) {
    n.ask(wire::add_token{{name, std::string(64, 'a'), machine::role::write, {name}, n.now() + 1h}});
    n.rest();
    n.ask(wire::remove_token{name});
  };
}

// ---- locks ---------------------------------------------------------------------------------------------------------

cycle_body cached_lock(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto call = n.start(wire::acquire_lock{name, "label", 1s, true});
    const auto fence = n.next<wire::lock_granted>(call).fence;
    n.ask(wire::tell_lock{{name, fence, true, n.now(), "label"}});
    n.rest();
    n.ask(wire::release_lock{name, fence});
    n.close(call);
  };
}

cycle_body contended_semaphore(quiet_node& n) {
  return [&n](const std::string& name) {
    const wire::acquire_lock acquire{name, "label", 10s, false, true, 1, 1s};
    const auto first = n.start(acquire), second = n.start(acquire);
    for (const auto call : {first, second}) {
      const auto fence = n.next<wire::lock_granted>(call).fence;
      if (call == first) n.rest();
      n.ask(wire::release_lock{name, fence});
      n.close(call);
    }
  };
}

cycle_body broken_lock(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto call = n.start(wire::acquire_lock{name, "label", 1s});
    const auto fence = n.next<wire::lock_granted>(call).fence;
    n.rest();
    n.ask(wire::break_lock{name, fence});
    REQUIRE(n.next<failure>(call).code == errc::lock_lost);
    n.close(call);
  };
}

// ---- keys and transactions -----------------------------------------------------------------------------------------

machine::lock_guard held_lock(quiet_node& n) {
  return {"guard", n.next<wire::lock_granted>(n.start(wire::acquire_lock{"guard", "", {}, false, false, 0, 1s})).fence};
}

cycle_body ephemeral_key(quiet_node& n) {
  return [&n](const std::string& name) {
    std::uint64_t revision = 0;
    for (int i = 0; i < 7; ++i) revision = n.ask(wire::set_kv{{name, text(), true, revision}}).revision;
    n.rest();
    REQUIRE(n.ask(wire::set_kv{{name, {}, false, revision}}).changed);
  };
}

cycle_body transaction(quiet_node& n) {
  return [&n](const std::string& name) {
    using enum machine::kv_action;
    const auto expiring = "ttl/" + name;
    const machine::step_kv create{{{name + "/a", 0}},
                                  {{put, name + "/a", text()},
                                   {add, name + "/b", "", 1},
                                   {put, expiring, text(), 0, 1h},
                                   {touch, expiring, "", 0, 1'500ms}}};
    REQUIRE(n.ask(wire::step_kv{create}).done);
    n.rest();
    REQUIRE(n.ask(wire::step_kv{{{}, {{remove_all, name + "/"}}}}).gives == 2);
    n.rest();
  };
}

// ---- jobs ----------------------------------------------------------------------------------------------------------

wire::add_job yearly_job(const std::string& name) {
  wire::add_job r;
  r.job.id = r.job.config.runner = name;
  r.job.config.when = calendar::cron_schedule{"0 0 2 1 1 ?"};
  r.job.config.params["parameter"] = machine::job_param(text());
  r.job.replace = true;
  return r;
}

machine::finish_run end_of(quiet_node& n, const machine::job_run_record& run, machine::outcome how) {
  return {run.job, run.fence, how, "message", n.now(), 1ms, "output"};
}

void finish_next_run(quiet_node& n, engine::call_id runner, machine::outcome how = machine::outcome::success) {
  const auto run = n.next<wire::run_job>(runner).run;
  n.ask(wire::finish_job{end_of(n, run, how)});
}

cycle_body scheduled_run(quiet_node& n) {
  const auto runner = n.start(wire::add_runner{"job"});
  auto job = yearly_job("job");
  job.job.config.when = calendar::interval_schedule{2s};
  n.ask(job);
  return [&n, runner](const std::string&) { finish_next_run(n, runner); };
}

cycle_body retried_run(quiet_node& n) {
  const auto runner = n.start(wire::add_runner{"job"}), handler = n.start(wire::add_runner{"handler"});
  auto job = yearly_job("job");
  job.job.config.retries = 1;
  job.job.config.retry_pause = 1s;
  job.job.config.on_failure = "handler";
  n.ask(job);
  return [&n, runner, handler](const std::string&) {
    n.ask(wire::order_job{"job", machine::job_order::run});
    finish_next_run(n, runner, machine::outcome::failed);
    finish_next_run(n, runner, machine::outcome::failed);
    const auto report = n.next<wire::run_job>(handler).run;
    n.ask(wire::finish_job{end_of(n, report, machine::outcome::success)});
    n.ask(wire::remove_job{report.job});
  };
}

cycle_body abandoned_run(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto runner = n.start(wire::add_runner{name});
    n.ask(yearly_job(name));
    n.ask(wire::order_job{name, machine::job_order::run});
    const auto run = n.next<wire::run_job>(runner).run;
    n.rest();
    n.ask(wire::remove_job{name});
    n.ask(wire::order_job{name, machine::job_order::abandon});
    n.next<wire::stop_job>(runner);
    n.ask(wire::finish_job{end_of(n, run, machine::outcome::success)});
    n.close(runner);
  };
}

template <int Runs, bool IsLocal = false>
cycle_body short_lived_job(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto runner = n.start(wire::add_runner{name, true, IsLocal, true});
    auto job = yearly_job(name);
    job.local = IsLocal;
    n.ask(job);
    for (int i = 0; i < Runs; ++i) {
      n.ask(wire::order_job{name, machine::job_order::run});
      finish_next_run(n, runner);
    }
    n.ask(wire::order_job{name, machine::job_order::pause});
    n.rest();
    n.ask(wire::remove_job{name});
    n.close(runner);
  };
}

// ---- journals ------------------------------------------------------------------------------------------------------

std::uint64_t append(quiet_node& n, const std::string& journal, const std::string& key) {
  return n.ask(wire::append_journal{journal, key, {{"type", text()}}}).ids.at(0);
}

void process(quiet_node& n, const std::string& journal, const std::string& consumer) {
  const auto call = n.start(wire::begin_process{journal, 10, consumer});
  const auto batch = n.next<wire::entries>(call);
  n.ask(wire::end_process{journal, batch.token, batch.list.at(0).id, consumer});
  n.close(call);
}

cycle_body journal_entry(quiet_node& n) {
  n.ask(wire::keep_journal{"journal", 1s});
  return [&n, guard = held_lock(n)](const std::string& name) {
    n.ask(wire::append_journal{"journal", name, {{"type", text()}}, guard});
    process(n, "journal", "");
    n.rest();
  };
}

cycle_body short_lived_journal(quiet_node& n) {
  return [&n](const std::string& name) {
    n.ask(wire::keep_journal{name, 1s});
    n.ask(wire::limit_messages{name, 4'096});
    append(n, name, name);
    process(n, name, name);
    n.ask(wire::reset_journal{name, name});
    n.ask(wire::skip_gap{name, name});
    n.ask(wire::remove_consumer{name, name});
    n.ask(wire::limit_messages{name, static_cast<std::uint32_t>(machine::limits().journal_message_points)});
    n.rest();
  };
}

// ---- queues --------------------------------------------------------------------------------------------------------

wire::add_entries one_entry(const std::string& queue, const std::string& name, wire::milliseconds delay = 0s) {
  const auto* const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  return {queue, {{"type", text(), name, name, 4, delay, 1h, 1h, trace, true, {}, "vendor=value", 2}}};
}

machine::entry_end end_of(const wire::queue_entry& e, machine::work_outcome how) {
  if (how == machine::work_outcome::done) return {e.id, e.fence, how, "result"};
  return {e.id, e.fence, how, "error", 0s, {{"type", "message", "stack"}}};
}

void create_queue(quiet_node& n, const std::string& name, wire::milliseconds result_ttl) {
  n.ask(wire::set_queue{name, {.key_window = 1s}});
  n.ask(wire::control_queue{{name, false, 10, 1'000, 1s, 1h, result_ttl}});
}

cycle_body completed_entry(quiet_node& n) {
  create_queue(n, "queue", 1s);
  const auto call = n.start(wire::work_queue{"queue", 1, 4'096});
  return [&n, call, worker = n.next<wire::working>(call).worker](const std::string& name) {
    n.ask(one_entry("queue", name));
    for (const auto how : {machine::work_outcome::failed, machine::work_outcome::done}) {
      const auto e = n.next<wire::entry_given>(call).entry;
      n.ask(wire::add_credit{worker, e.item.message.size()});
      n.ask(wire::set_delivery{{"queue", e.id, e.fence, 2h, 3}});
      n.ask(wire::set_progress{"queue", {e.id, e.fence, "committed"}});
      n.ask(wire::tell_progress{"queue", e.fence, "reported"});
      if (how == machine::work_outcome::done) n.rest();
      n.ask(wire::end_entry{"queue", end_of(e, how)});
    }
  };
}

cycle_body dead_letter(quiet_node& n) {
  create_queue(n, "queue", 0s);
  return [&n, call = n.start(wire::work_queue{"queue"})](const std::string& name) {
    const auto id = n.ask(one_entry("queue", name)).ids.at(0);
    for (const auto order : {machine::entry_order::retry, machine::entry_order::remove}) {
      const auto e = n.next<wire::entry_given>(call).entry;
      n.ask(wire::end_entry{"queue", end_of(e, machine::work_outcome::refused)});
      n.rest();
      REQUIRE(n.ask(wire::order_entry{"queue", id, order}).is);
    }
  };
}

cycle_body delayed_entry(quiet_node& n) {
  create_queue(n, "queue", 0s);
  return [&n, call = n.start(wire::work_queue{"queue"})](const std::string& name) {
    n.ask(one_entry("queue", name, 1'500ms));
    const auto e = n.next<wire::entry_given>(call).entry;
    n.ask(wire::end_entry{"queue", end_of(e, machine::work_outcome::done)});
  };
}

cycle_body purged_entry(quiet_node& n) {
  n.ask(wire::set_queue{"queue"});
  return [&n](const std::string& name) {
    n.ask(one_entry("queue", name, 10min));
    n.rest();
    REQUIRE(n.ask(wire::release_queue_key{"queue", name}).is);
    REQUIRE(n.ask(wire::change_entries{"queue", machine::entry_action::purge, {.group = name}, true}).ids.size() == 1);
  };
}

/// A queue with a finished entry is deleted by ranges, and an empty one row by row.
template <int ResultTtlSeconds>
cycle_body short_lived_queue(quiet_node& n) {
  return [&n](const std::string& name) {
    create_queue(n, name, std::chrono::seconds(ResultTtlSeconds));
    const auto call = n.start(wire::work_queue{name});
    const auto worker = n.next<wire::working>(call).worker;
    n.ask(one_entry(name, name));
    const auto e = n.next<wire::entry_given>(call).entry;
    n.ask(wire::end_entry{name, end_of(e, machine::work_outcome::done)});
    n.ask(wire::end_work{worker});
    n.next<wire::done>(call);
    n.close(call);
    n.rest();
    REQUIRE(n.ask(wire::drop_queue{name}).is);
  };
}

cycle_body pipeline(quiet_node& n) {
  create_queue(n, "queue", 1s);
  n.ask(wire::keep_journal{"journal", 1s});
  n.ask(one_entry("queue", "first"));
  return [&n, guard = held_lock(n), call = n.start(wire::work_queue{"queue"})](const std::string&) {
    const auto e = n.next<wire::entry_given>(call).entry;
    const machine::step_kv step{{},
                                {},
                                guard,
                                {{"queue", {"type", text()}}},
                                {{"journal", "type", text()}},
                                machine::delivery_guard{"queue", e.id, e.fence, true, "result"}};
    REQUIRE(n.ask(wire::step_kv{step}).done);
    n.ask(wire::end_entry{"queue", end_of(e, machine::work_outcome::done)});
  };
}

// ---- caches and messages -------------------------------------------------------------------------------------------

cycle_body cache(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto call = n.start(wire::register_cache{name, false, 2s, 1});
    n.next<wire::done>(call);
    n.ask(wire::invalidate_cache{name, name, true, 0, wire::cache_copy{0, 1, text()}});
    n.ask(wire::invalidate_cache{.cache = name, .key = {}, .mark = name});
    n.close(call);
  };
}

cycle_body message(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto listener = n.start(wire::listen{name, true});
    n.ask(wire::publish{name, text(), name, "shop/" + name});
    n.next<wire::message_out>(listener);
    n.close(listener);
  };
}

cycle_body question(quiet_node& n) {
  return [&n](const std::string& name) {
    const auto handler = n.start(wire::take_questions{name, name, "shop/" + name});
    const auto call = n.start(wire::ask_nodes{"", name, text(), true, "shop/" + name});
    n.ask(wire::answer_question{n.next<wire::question_out>(handler).question, false, text()});
    REQUIRE(n.next<wire::node_answer>(call).what == wire::answer_kind::answered);
    n.close(call);
    n.close(handler);
  };
}

// ---- client sessions -----------------------------------------------------------------------------------------------

cycle_body closed_session(quiet_node& n) {
  return [&n](const std::string& name) {
    client c(n, name);
    c.write(wire::client_update{{true, true}});
    n.ask(wire::set_instance_state{{c.instance(), false}});
    n.rest();
    c.write(wire::client_close{});
  };
}

/// The session ends while it has a lock, an ephemeral key, a runner and a worker.
template <bool IsRevoked>
cycle_body lost_session(quiet_node& n) {
  return [&n](const std::string& name) {
    client c(n, name);
    c.write(wire::client_acquire{name, "label"});
    c.write(wire::client_runner{name});
    c.write(wire::client_work{{"queue", 1}});
    if (IsRevoked) {
      n.ask(wire::revoke_session{c.session()});
      n.run(client::ttl + 1s);
    } else {
      n.rest();
      c.write(wire::client_exited{});
    }
  };
}

cycle_body client_lock(quiet_node& n) {
  return [&n, c = client(n, "client")](const std::string& name) mutable {
    c.renew();
    const auto lock = c.write(wire::client_acquire{name, "label", true, true, 2, 1s});
    n.rest();
    REQUIRE(c.write(wire::client_release{name, lock.request}).fence != 0);
  };
}

cycle_body client_entry(quiet_node& n) {
  create_queue(n, "queue", 1s);
  return [&n, c = client(n, "client")](const std::string& name) mutable {
    c.renew();
    c.write(wire::client_work{{"queue", 1}});
    c.write(one_entry("queue", name));
    n.rest();
    c.write(wire::client_results{{"queue", {end_of(c.poll().entries.at(0).entry, machine::work_outcome::done)}}});
    c.write(wire::client_work{{"queue", 0}});
  };
}

cycle_body client_run(quiet_node& n) {
  n.ask(yearly_job("job"));
  return [&n, c = client(n, "client")](const std::string&) mutable {
    c.renew();
    c.write(wire::client_runner{"job", true, {1, 0}});
    n.ask(wire::order_job{"job", machine::job_order::run});
    n.run(200ms);
    c.write(wire::client_finish{end_of(n, c.poll().runs.at(0).run, machine::outcome::failed)});
    c.write(wire::client_runner{"job", false});
  };
}

cycle_body client_cursor(quiet_node& n) {
  n.ask(wire::keep_journal{"journal", 1s});
  return [&n, c = client(n, quiet_node::name)](const std::string&) mutable {
    c.renew();
    const auto id = append(n, "journal", "");
    for (const bool rewind : {false, true}) {
      const auto consumer = rewind ? "rewinding" : "consumer";
      c.write(wire::client_use_cursor{{"journal", consumer}, rewind, 1});
      c.write(wire::client_use_cursor{{"journal", consumer, id, true}, rewind, 1});
    }
  };
}

cycle_body removed_instance_cursor(quiet_node& n) {
  return [&n](const std::string& name) {
    client c(n, name);
    c.write(wire::client_use_cursor{{"journal", "consumer"}, false, 1});
    c.write(wire::client_close{});
    for (const auto what : {machine::cursor_edit::skip_gap, machine::cursor_edit::remove})
      n.ask(wire::edit_instance_cursor{{{"shop", name}, "journal", "consumer", what}});
    n.rest();
  };
}

cycle_body pruned_instance(quiet_node& n) {
  return [&n](const std::string& name) {
    client c(n, name);
    c.write(wire::client_use_cursor{{"journal", "consumer"}, false, 1});
    c.write(wire::client_close{});
    REQUIRE(n.ask(wire::prune_instances{}).count == 1);
    n.rest();
  };
}

}  // namespace

std::vector<cycle> all_cycles() {
  constexpr bool named = true, unnamed = false;
  // These are the limits of histories that have no option.
  constexpr std::int64_t kept_changes = 8'192;                        // kv_watches.cpp
  constexpr std::int64_t listed_runs = 300, contended_locks = 1'000;  // overview.cpp
  constexpr std::int64_t ended_sessions = 256;                        // lost_locks.cpp
  constexpr std::int64_t cursor_histories = 1'000;                    // shared_cursors.cpp
  constexpr std::int64_t cache_streams = 1'024, channels = 65'536;    // bus.cpp
  return {
      {"tags", tags, named},
      {"settings", settings},
      {"passivation", passivation},
      {"announced stop", announced_stop},
      {"cluster key", cluster_key, named},
      {"comparison", comparison},
      {"token", token, named},
      {"cached lock", cached_lock, named},
      {"contended semaphore", contended_semaphore, named, contended_locks},
      {"broken lock", broken_lock, named},
      {"ephemeral key", ephemeral_key, named, kept_changes / 8},
      {"transaction", transaction, named, kept_changes / 6 + 1},
      {"scheduled run", scheduled_run, unnamed, listed_runs},
      {"retried run", retried_run, unnamed, listed_runs / 3},
      {"job with one run", short_lived_job<1>, named, listed_runs},
      {"job with five runs", short_lived_job<5>, named, listed_runs / 5},
      {"local job", short_lived_job<1, true>, named, listed_runs},
      {"abandoned run of a removed job", abandoned_run, named, listed_runs},
      {"journal entry", journal_entry, named},
      {"short-lived journal", short_lived_journal, named},
      {"completed entry", completed_entry, named},
      {"dead letter", dead_letter, named},
      {"delayed entry", delayed_entry, named},
      {"purged entry", purged_entry, named},
      {"empty queue", short_lived_queue<0>, named},
      {"queue with a result", short_lived_queue<60>, named},
      {"pipeline", pipeline},
      {"cache", cache, named, cache_streams},
      {"message", message, named, channels},
      {"question", question, named},
      {"closed session", closed_session, named, ended_sessions},
      {"exited client", lost_session<false>, named, ended_sessions},
      {"revoked session", lost_session<true>, named, ended_sessions},
      {"client lock", client_lock, named},
      {"client entry", client_entry, named},
      {"client run", client_run, unnamed, listed_runs},
      {"client cursor", client_cursor},
      {"removed cursor of an instance", removed_instance_cursor, named, cursor_histories},
      {"pruned instance", pruned_instance, named, cursor_histories},
  };
}

std::map<std::string_view, std::string_view> requests_without_cycle() {
  return {
      {"init_without", "a node accepts it only before its cluster has formed, which happens once"},
      {"discard_record", "a node accepts it only before its cluster has formed, which happens once"},
      {"resume_cluster", "each one needs another cluster that has replaced this one"},
      {"stop_node", "it ends the node's process"},
      {"leave_cluster", "it ends the node's process and its membership"},
      {"remove_node", "each one needs a new member, and leaves a record that keeps that member from returning"},
  };
}

void store_unchanged_data(quiet_node& n, std::size_t size) {
  constexpr std::size_t text_size = 2'000, kinds = 3;
  const std::string names[] = {"archive", "ledger", "warehouse"};
  rng random(1);
  const auto noise = [&] {
    std::string text(text_size, ' ');
    for (auto& c : text) c = static_cast<char>('!' + random.below('~' - '!'));
    return text;
  };
  for (std::size_t i = 0; i < size / text_size / kinds; ++i) {
    const auto& name = names[i % std::size(names)];
    n.ask(wire::append_journal{name, "", {{"type", noise()}}});
    n.ask(wire::add_entries{name, {{"type", noise()}}});
    n.ask(wire::set_kv{{name + std::to_string(i), noise()}});
  }
  n.rest();
}

void shorten_histories(engine::options& o) {
  o.compact_after_entries = 16;
  o.keep_entries = 4;
  o.max_events = o.invalidation_ring = 16;
  o.recent_value_bytes = 4 << 10;
  o.limits.history_per_job = 8;
  o.limits.outputs_per_job = 4;
  o.limits.journals = o.limits.instances = 4;
}

}  // namespace coterie::test
