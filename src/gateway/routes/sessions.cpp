// The routes that client libraries use for their sessions (docs/reference/session-protocol.md).
#include <algorithm>

#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "gateway/local_clients.hpp"
#include "gateway/routes/job_json.hpp"
#include "gateway/routes/table.hpp"
#include "gateway/routes/work.hpp"
#include "gateway/session_headers.hpp"
#include "render/items.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/protocol.hpp"

namespace coterie::gateway {

namespace {

std::string ticket_of(wire::delivery_id id) { return fmt::format("{}.{}", id.entry, id.fence); }

json tickets_of(const std::vector<wire::delivery_id>& ids) {
  auto out = json::array();
  for (const auto id : ids) out.push_back(ticket_of(id));
  return out;
}

wire::delivery_id delivery_in(std::string_view ticket) {
  const auto dot = ticket.find('.');
  const auto entry = decimal_in(ticket.substr(0, dot)), fence = decimal_in(ticket.substr(dot + 1));
  if (dot == ticket.npos || !entry || !fence)
    refuse(errc::bad_argument, "a ticket is malformed: copy it unchanged from the response to POST /v1/session/poll");
  return {*entry, *fence};
}

json fence_or_null(std::uint64_t fence) { return fence != 0 ? json(fmt::to_string(fence)) : json(); }

json json_of_state(const exchange& x, const wire::client_state& s) {
  json j;
  j["index"] = s.index.value;
  j["active"] = s.active;
  j["node_active"] = !x.all.is_passive();
  j["level"] = s.level;
  j["stop"] = tickets_of(s.stop);
  j["timed_out"] = tickets_of(s.timed_out);
  auto& locks = j["locks"] = json::array();
  for (const auto& l : s.locks) {
    auto& item = locks.emplace_back(json::object());  // An initializer list would build an array for each member.
    item["request"] = l.request.value;
    item["fence"] = fence_or_null(l.fence);
  }
  return j;
}

void require_active_node(const exchange& x) {
  if (x.all.is_passive())
    refuse(errc::passive, "this node is passive and does not accept lock requests or workers: use another node");
}

void write_and_reply(exchange& x, wire::request r) {
  x.execute(std::move(r), [&x] { x.reply(); });
}

// ---- the session itself --------------------------------------------------------------------------------------------

void open_session(exchange& x) {
  const auto a = x.body("new_session");
  a.need({"key"});
  machine::open_client open{credential_for(x.who, a.text("key"))};
  open.instance = {a.text("application", "default"),
                   a.text("instance", fmt::format("client-{:08x}", open.credential.key >> 32))};
  open.named = a.flag("named");
  // Sessions with the same names share their state.
  open.endpoint = a.text("address");
  if (open.named || open.instance.application != "default" || !open.endpoint.empty())
    x.check_reach(open.instance.application);
  // Every token may use the default application, but must not pose as one of its instances.
  if (!reaches(x.who, open.instance.application)) open.instance.name.insert(0, x.who.id + ':');
  for (const auto& [key, value] : a.pairs("tags"))
    if (value) open.tags.emplace(key, *value);
  open.ttl = a.span("ttl_ms").value_or(open.ttl);
  open.job_concurrency = a.number<std::uint32_t>("job_concurrency");
  open.paused = a.flag("paused");
  x.ask(wire::client_open{open}, [&x, key = a.text("key"), process = a.text("process"),
                                  credential = open.credential](const wire::client_opened& s) {
    x.all.processes->on_renewed(x.peer_pid, process, {s.session, credential}, s.ttl);
    x.reply({{"id", s.session.value},
             {"handle", fmt::format("{}.{}", s.session.value, key)},
             {"ttl_ms", s.ttl.count()},
             {"valid_ms", s.valid.count()},
             {"window", s.window},
             {"active", s.active},
             {"node_active", !x.all.is_passive()},
             {"level", s.level}});
  });
}

void renew_session(exchange& x) {
  x.ask(wire::client_renew{}, [&x, process = x.body("session_renewal").text("process")](const wire::client_state& s) {
    x.all.processes->on_renewed(x.peer_pid, process, x.session, s.valid);
    auto j = json_of_state(x, s);
    j["valid_ms"] = s.valid.count();
    x.reply(j);
  });
}

// The token may have been restricted since the worker registered. The session would then keep the delivery forever.
void revoke_unless_reached(exchange& x, const std::string& name) {
  if (!reaches(x.who, name)) x.all.tell(wire::revoke_session{x.session.session});
  x.check_reach(name);
}

void poll_session(exchange& x) {
  const auto a = x.body("session_poll");
  wire::client_poll poll{log_index(a.number("after")), {}, a.span("wait_ms").value_or(0ms)};
  for (const auto& ticket : a.texts("known")) poll.known.push_back(delivery_in(ticket));
  x.ask(std::move(poll), [&x](const wire::client_state& s) {
    auto j = json_of_state(x, s);
    j["tickets"] = tickets_of(s.deliveries);
    auto& work = j["work"] = json::array();
    for (const auto& [runner, run, params] : s.runs) {
      if (!run.removed) revoke_unless_reached(x, runner);
      work.push_back({{"ticket", ticket_of({0, run.fence})}, {"runner", runner}, {"run", json_of_due(run, params)}});
    }
    for (const auto& [queue, entry] : s.entries) {
      revoke_unless_reached(x, queue);
      work.push_back({{"ticket", ticket_of({entry.id, entry.fence})}, {"entry", render::to_json(queue, entry)}});
    }
    x.reply(j);
  });
}

void update_session(exchange& x) {
  const auto a = x.body("session_patch");
  machine::update_client update;
  if (a.has("passive")) update.passive = a.flag("passive");
  if (a.has("paused")) update.paused = a.flag("paused");
  write_and_reply(x, wire::client_update{update});
}

void close_session(exchange& x) {
  const auto a = x.body("session_close");
  machine::close_client close{.exited = !a.has("started"), .lapsed = a.flag("lapsed")};
  for (const auto& ticket : a.texts("started")) close.started.push_back(delivery_in(ticket).fence);
  write_and_reply(x, wire::client_close{std::move(close)});
}

// ---- what it holds -------------------------------------------------------------------------------------------------

void acquire_for_session(exchange& x) {
  require_active_node(x);
  const auto a = lock_request_in(x);
  x.ask(wire::client_acquire{a.name, a.label, x.query.flag("try"), a.shared, a.permits, a.delay},
        [&x](const wire::client_lock& l) {
          x.reply({{"fence", fence_or_null(l.fence)}});
        });
}

void release_for_session(exchange& x) {
  x.ask(wire::client_release{x.name, request_seq(x.query.number("request"))}, [&x](const wire::client_lock& l) {
    x.reply({{"released", l.fence != 0}});
  });
}

void set_concurrency(exchange& x) {
  const auto concurrency = x.query.number<std::uint32_t>("concurrency");
  if (concurrency != 0) require_active_node(x);
  write_and_reply(x, wire::client_work{{x.name, concurrency}});
}

void report_entries(exchange& x) {
  machine::queue_end results{x.name};
  for (const auto& a : x.body("entry_results").list("results", "result")) {
    const auto id = delivery_in(a.text("ticket"));
    results.ends.push_back(entry_end_of(id.entry, id.fence, result_in(a)));
  }
  write_and_reply(x, wire::client_results{std::move(results)});
}

void register_runner(exchange& x) {
  const machine::runner_slots slots{x.query.number<std::uint32_t>("slots"), x.query.number<std::uint32_t>("hung")};
  if (slots.hung == 0) require_active_node(x);  // A handler can outlast the drain of the client's only node.
  write_and_reply(x, wire::client_runner{x.name, true, slots});
}

void unregister_runner(exchange& x) { write_and_reply(x, wire::client_runner{x.name, false}); }

void report_run(exchange& x) {
  const auto a = x.body("run_result");
  a.need({"ticket", "job"});
  const auto id = delivery_in(a.text("ticket"));
  auto r = result_in(a);
  const auto took = a.span("took_ms").value_or(0ms);
  const bool is_stopped = a.flag("stopped") && r.what != work_result::kind::requeue;
  wire::client_finish report{{.id = a.text("job"),
                              .fence = id.fence,
                              .what = run_outcome_of(r.what, is_stopped),
                              .message = std::move(r.message),
                              .started = x.all.node.now().wall - took,
                              .took = took,
                              .output = machine::stack_trace_of(std::move(r.failure)),
                              .cut_off = is_stopped || r.what == work_result::kind::lost,
                              .draining = a.flag("draining")}};
  // A token may run a job whose name it does not cover, but a refusal must not reveal which other jobs exist.
  x.ask_any(std::move(report), [&x, may_know = reaches(x.who, a.text("job"))](const wire::response& answer, bool) {
    const auto* f = get_if<failure>(&answer);
    if (f == nullptr) return x.reply();
    if (!may_know && (f->code == errc::not_found || f->code == errc::not_owner))
      refuse(errc::not_found, "this session has no such run: it may have finished, or been recorded as lost");
    x.fail(*f);
  });
}

wire::client_get_cursor cursor_read(const exchange& x) {
  return {x.name, x.query.text("consumer"), x.query.flag("rewind")};
}

void use_own_cursor(exchange& x, std::optional<std::uint64_t> position, bool release) {
  const wire::client_use_cursor use{{x.name, x.query.text("consumer"), position, release},
                                    x.query.flag("rewind"),
                                    static_cast<std::uint32_t>(std::max(x.peer_pid, 0))};
  x.ask(use, [&x](const wire::cursor_position& c) {
    if (!x.query.flag("rewind") || c.rewinding) return reply_cursor(x, c);
    // The read waits until the node has stored that the rewind is over. The write is committed even if it fails.
    x.ask_any(cursor_read(x), [&x, c](const wire::response&, bool) { reply_cursor(x, c); });
  });
}

void take_own_cursor(exchange& x) { use_own_cursor(x, {}, false); }

void move_own_cursor(exchange& x) {
  const auto position = x.query.text("position") == "now" ? wire::from_now : x.query.number("position");
  use_own_cursor(x, position, x.query.flag("release"));
}

void show_own_cursor(exchange& x) {
  x.ask(wire::wait_visible{}, [&x](const wire::done&) {
    x.ask(cursor_read(x), [&x](const wire::cursor_position& c) { reply_cursor(x, c); });
  });
}

}  // namespace

void reply_cursor(exchange& x, const wire::cursor_position& c) {
  json j{{"position", c.position}, {"trimmed", c.trimmed}};
  if (x.query.flag("rewind")) j["rewinding"] = c.rewinding;
  x.reply(j);
}

std::span<const route> session_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "POST", .path = "sessions", .needs = role::write, .serve = open_session,
       .help = "Open a client session.", .required = "body", .body = "new_session", .answer = "session", .status = 201},
      {.method = "POST", .path = "session/renew", .needs = role::write, .serve = renew_session,
       .help = "Renew the session, and get its state.", .body = "session_renewal", .answer = "session_state",
       .sheddable = false, .may_be_item = false, .session = session_use::read},
      {.method = "POST", .path = "session/poll", .needs = role::write, .serve = poll_session,
       .help = "Wait for the session's lock grants, queue entries and job runs.",
       .body = "session_poll",
       .answer = "session_state", .sheddable = false, .may_be_item = false, .session = session_use::read},
      {.method = "PATCH", .path = "session", .needs = role::write, .serve = update_session,
       .help = "Passivate or activate the session's instance, or pause or resume the session.",
       .body = "session_patch", .status = 204, .session = session_use::write},
      {.method = "POST", .path = "session/close", .needs = role::write, .serve = close_session,
       .help = "Close the session, and free everything that it holds.", .body = "session_close", .status = 204,
       .sheddable = false, .session = session_use::close},
      {.method = "POST", .path = "session/locks/", .needs = role::write, .serve = acquire_for_session,
       .help = "Acquire a lock or semaphore permit for the session, or join its wait queue.",
       .options = "try shared permits label delay_ms", .answer = "session_grant", .session = session_use::write},
      {.method = "DELETE", .path = "session/locks/", .needs = role::write, .serve = release_for_session,
       .help = "Release a lock of the session, or cancel the wait for it.", .options = "request", .required = "request",
       .answer = "session_release", .session = session_use::write},
      {.method = "PUT", .path = "session/queues/", .needs = role::write, .serve = set_concurrency,
       .help = "Set how many of a queue's entries the session takes at once.", .options = "concurrency",
       .required = "concurrency",
       .status = 204, .session = session_use::write},
      {.method = "POST", .path = "session/entries/", .needs = role::write, .serve = report_entries,
       .help = "Report the outcomes of a queue's entries.", .body = "entry_results", .status = 204,
       .most_body = 4u << 20, .sheddable = false, .session = session_use::write},
      {.method = "PUT", .path = "session/runners/", .needs = role::write, .serve = register_runner,
       .help = "Register the session as a job runner, or update the runner's slots.", .options = "slots hung",
       .status = 204, .session = session_use::write},
      {.method = "DELETE", .path = "session/runners/", .needs = role::write, .serve = unregister_runner,
       .help = "Unregister a job runner of the session.", .status = 204, .session = session_use::write},
      {.method = "POST", .path = "session/runs", .needs = role::write, .serve = report_run,
       .help = "Report the outcome of a job run.", .required = "body", .body = "run_result", .status = 204,
       .most_body = 4u << 20,
       .sheddable = false, .session = session_use::write},
      {.method = "GET", .path = "session/cursors/", .needs = role::write, .serve = show_own_cursor,
       .help = "Get a journal cursor of the session's instance.", .options = "consumer rewind",
       .answer = "instance_cursor", .session = session_use::read},
      {.method = "POST", .path = "session/cursors/", .needs = role::write, .serve = take_own_cursor,
       .help = "Take a journal cursor of the session's instance.", .options = "consumer rewind",
       .answer = "instance_cursor", .session = session_use::write},
      {.method = "PUT", .path = "session/cursors/", .needs = role::write, .serve = move_own_cursor,
       .help = "Move a journal cursor that the session holds.", .options = "consumer position release rewind",
       .required = "position",
       .answer = "instance_cursor", .session = session_use::write},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
