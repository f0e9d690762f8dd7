#include "services/clients/service.hpp"

#include <algorithm>

#include "base/overloaded.hpp"
#include "services/clients/client_states.hpp"

namespace coterie::engine {
namespace {

wire::response opened_response(session_epoch epoch, const machine::machine& m, const options& o) {
  const auto* s = m.session(epoch);
  if (s == nullptr || m.clients().is_revoked(epoch)) return wire::client_gone{};
  return wire::client_opened{
      s->epoch,  s->ttl,           client_validity(s->ttl, o), static_cast<std::uint32_t>(o.limits.used_per_client),
      s->active, m.globals().level};
}

void time_from_claim(machine::finish_run& end, session_epoch epoch, const machine::machine& m, wall_time now) {
  end.started = now;
  for (const auto* run : jobs_in(m).running_in(epoch))
    if (run->fence == end.fence) end.started = std::min(run->claimed, now);
  end.took = now - end.started;
}

bool decides_instance_state(const machine::command_body& body, node_id self) {
  if (const auto* open = get_if<machine::open_client>(&body)) return open->named && open->node == self;
  if (const auto* update = get_if<machine::update_client>(&body)) return update->passive.has_value();
  return holds_alternative<machine::passivate_instance>(body);
}

}  // namespace

client_service::client_service(kernel& base, lock_service& lock_side, const job_service* job_side,
                               journal_service* journal_side)
    : k(base), jobs(job_side), journals(journal_side), locks(k.ctx, k.outbox, lock_side.inquiries, k.replica) {
  lock_side.on_foreign_inquiry = [this](const lock_inquiries::finished& f) { return locks.on_inquired(f); };
}

void client_service::on_call(const admitted_call& c, wire::request& r) {
  const auto submit = [&](machine::command_body command) { k.submit(c, std::move(command), respond_done()); };
  visit_in(requests(), r,
           overloaded{
               [&](wire::client_open& x) { open(c, std::move(x.open)); },
               [&](wire::client_renew&) { renewals.renew(c.id, c.client, c.timeout); },
               [&](wire::client_poll& x) { polls.begin(c.id, c.client, std::move(x)); },
               [&](wire::client_close& x) {
                 std::ranges::sort(x.close.started);
                 submit(std::move(x.close));
               },
               [&](wire::client_exited&) {
                 if (k.ctx.end == end_wanted::none) return submit(machine::close_client{.exited = true});
                 // This node may have closed its own session, which the other command needs.
                 if (standing_of(c.client, *k.replica) == client_standing::live)
                   k.leadership.submit(machine::close_session{c.client.session});
                 k.ctx.reply(c.id, wire::done{});
               },
               [&](wire::client_update& x) { submit(x.update); },
               [&](wire::client_acquire& x) { locks.acquire(c.id, c.client, x, c.deadline); },
               [&](wire::client_release& x) {
                 locks.on_withdrawn(c.client.session, x.request);
                 const auto respond = [](const committed_write& w) { return wire::client_lock{{}, w.answer.value}; };
                 k.submit(c, machine::lock_cancel{x.name, x.request}, {respond});
               },
               [&](wire::client_work& x) { submit(std::move(x.work)); },
               [&](wire::client_results& x) {
                 for (auto& end : x.results.ends) machine::fit_to_limits(end, k.opt.limits);
                 submit(std::move(x.results));
               },
               [&](wire::client_runner& x) {
                 x.registers ? submit(machine::register_runner{x.runner, x.slots})
                             : submit(machine::unregister_runner{x.runner});
               },
               [&](wire::client_finish& x) {
                 machine::fit_to_limits(x.run, k.opt.limits);
                 if (x.run.started == wall_time())
                   time_from_claim(x.run, c.client.session, k.replica->machine(), k.ctx.now.wall);
                 submit(std::move(x.run));
               },
               [&](wire::client_use_cursor& x) { use_cursor(c, std::move(x)); },
               [&](wire::client_get_cursor& x) {
                 if (standing_of(c.client, *k.replica) != client_standing::live)
                   return k.ctx.reply(c.id, wire::client_gone{});
                 const auto& instance = clients_in(k.replica->machine()).find(c.client)->instance;
                 get_cursor(c.id, {instance, x.journal, x.consumer, x.rewind});
               },
               [&](wire::get_instance_cursor& x) { get_cursor(c.id, x); },
               [&](wire::get_instance_state& x) { lists.get_state(c.id, x.instance, k.replica->machine()); },
               [&](wire::list_clients& x) {
                 k.serve(c, [this, x](const ready_read& read) { lists.list(read.id, x, k.replica->machine()); });
               },
               [&](wire::watch_clients& x) { lists.watch(c.id, x); },
               [&](wire::set_instance_state& x) { submit(x.change); },
               [&](wire::revoke_session& x) { submit(machine::revoke_client{x.session}); },
               [&](wire::edit_instance_cursor& x) { submit(std::move(x.edit)); },
               [&](wire::prune_instances& x) {
                 const auto respond = [](const committed_write& w) { return wire::instances_pruned{w.answer.value}; };
                 k.submit(c, std::move(x.selection), {respond});
               },
           });
}

void client_service::open(const admitted_call& c, machine::open_client command) {
  command.node = k.ctx.self;
  if (command.job_concurrency == 0) command.job_concurrency = jobs->calls.concurrency();
  const auto ready = [this](bool& for_good) { return k.level_for_clients(for_good); };
  const auto respond = [this](const committed_write& w) {
    return opened_response(session_epoch(w.answer.value), w.state, k.opt);
  };
  k.early.pass(c, ready, [this, id = c.id, command = std::move(command), respond](duration left) {
    k.submissions.submit(id, command, {respond, limit_kind::temporary}, left);
  });
}

void client_service::use_cursor(const admitted_call& c, wire::client_use_cursor x) {
  const auto* client = clients_in(k.replica->machine()).find(c.client);
  if (client != nullptr && client->named && x.pid != 0)
    journals->sharing.on_instance_use(client->epoch, x.pid, clients_in(k.replica->machine()).name_of(client->epoch),
                                      x.use.journal, x.use.consumer);
  if (x.rewind) return rewinds.use(c, std::move(x.use));
  const auto respond = [](const committed_write& w) { return wire::cursor_position{w.answer.value, w.answer.value2}; };
  k.submit(c, std::move(x.use), {respond});
}

void client_service::get_cursor(call_id id, const wire::get_instance_cursor& x) {
  if (x.rewind) return rewinds.get(id, {x.instance, x.journal, x.consumer});
  const auto& m = k.replica->machine();
  k.ctx.reply(id, cursor_at(clients_in(m).position(x.instance, x.journal, x.consumer), x.journal, m));
}

void client_service::pass_on_renewals() {
  auto batch = renewals.settle();
  if (batch.empty()) return;
  const auto leader = k.replica->leader();
  if (leader == k.ctx.self) {
    for (const auto& renewal : batch) k.leadership.on_keepalive(k.ctx.self, renewal);
  } else {
    k.links.keep({leader});
    k.links.send(leader, wire::keepalives{std::move(batch)});
  }
}

void client_service::on_applied(const applied_command& a) {
  polls.on_applied(a.outcome);
  // Without a quorum, a restarted node has only what it has saved, which it otherwise does up to a second later.
  if (decides_instance_state(a.body, k.ctx.self)) k.replica->save_state();
}

void client_service::on_happening(const machine::happening& h) {
  if (const auto* granted = get_if<machine::lock_granted>(&h)) return locks.on_granted(granted->holder);
  const auto* x = get_if<machine::client_changed>(&h);
  if (x == nullptr) return;
  if (x->what == machine::client_change::opened) k.leadership.on_client_opened(x->epoch);
  if (x->has_ended()) k.leadership.on_client_ended(x->epoch);
  lists.on_changed(*x);
  if (x->has_ended()) locks.on_client_ended(x->epoch);
}

void client_service::announce(const machine::happening& h) {
  visit_in(machine::client_happenings(), h,
           overloaded{
               [&](const machine::client_changed& x) {
                 k.events.say("instance.changed", {{"application", x.instance.application},
                                                   {"instance", x.instance.name},
                                                   {"session", std::to_string(x.epoch.value)},
                                                   {"how", to_string(x.what)}});
               },
           });
}

}  // namespace coterie::engine
