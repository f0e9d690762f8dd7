// Dispatches the requests of client sessions. Their ordinary writes, such as a put, go through calls.cpp.
#include <algorithm>
#include <utility>

#include "base/overloaded.hpp"
#include "engine/node/node.hpp"
#include "machine/check.hpp"

namespace coterie::engine {

void node::on_client_call(call& c, duration timeout) {
  const auto id = c.id;
  const auto header = c.what.client;
  const auto submit = [&](machine::command_body body) {
    body.client = header;
    submissions.submit(id, std::move(body), timeout);
  };
  std::visit(overloaded{
                 [&](wire::client_open& x) { open_client(id, std::move(x.open), timeout); },
                 [&](wire::client_renew&) { client_renewals.renew(id, header, timeout); },
                 [&](wire::client_poll& x) { client_polls.begin(id, header, std::move(x)); },
                 [&](wire::client_close& x) {
                   std::ranges::sort(x.close.started);
                   submit(std::move(x.close));
                 },
                 [&](wire::client_update& x) { submit(x.update); },
                 [&](wire::client_acquire& x) { client_locks.acquire(id, header, x, ctx.now.steady + timeout); },
                 [&](wire::client_release& x) {
                   client_locks.on_withdrawn(header.session, x.request);
                   submit(machine::lock_cancel{x.name, x.request});
                 },
                 [&](wire::client_work& x) { submit(std::move(x.work)); },
                 [&](wire::client_results& x) {
                   for (auto& end : x.results.ends) machine::fit_to_limits(end, opt.limits);
                   submit(std::move(x.results));
                 },
                 [&](wire::client_runner& x) {
                   x.registers ? submit(machine::register_runner{x.runner})
                               : submit(machine::unregister_runner{x.runner});
                 },
                 [&](wire::client_finish& x) {
                   x.run.message = machine::cut_text(x.run.message, opt.limits.message_bytes);
                   submit(std::move(x.run));
                 },
                 [&](wire::client_use_cursor& x) { submit(std::move(x.use)); },
                 [&](wire::client_get_cursor& x) { client_lists.get_cursor(id, header, x, *replica); },
                 [](auto&) {},
             },
             c.what);
}

// A new cluster raises its level in a moment. During an upgrade the client falls back instead of waiting.
result<void> node::level_for_clients(feature_level needed, instant asked, bool& for_good) const {
  auto ok = levels.has(needed, for_good);
  if (ok || !replica || !outbox::quorum_contact(&*replica, ctx.now.steady)) return ok;
  for_good = for_good || (ctx.now.steady >= asked + 250ms && !levels.report().waits_for.empty());
  return for_good ? result<void>(fail(errc::not_found, ok.error().message)) : ok;
}

void node::open_client(call_id id, machine::open_client open, duration timeout) {
  if (opt.gossip_only)
    return ctx.refuse(id, errc::not_found, "a node that runs with --gossip-only has no client sessions");
  open.node = ctx.self;
  if (open.job_concurrency == 0) open.job_concurrency = jobs.concurrency();
  const auto ready = [this, asked = ctx.now.steady](bool& for_good) {
    return level_for_clients(level_with::client_sessions, asked, for_good);
  };
  early.pass(id, timeout, ready,
             [this, id, command = std::move(open)](duration left) { submissions.submit(id, command, left); });
}

void node::settle_renewals() {
  auto batch = client_renewals.settle();
  if (batch.empty()) return;
  const auto leader = replica->leader();
  if (leader == ctx.self) {
    for (const auto& k : batch) leadership.on_keepalive(ctx.self, k);
  } else {
    links.keep({leader});
    links.send(leader, wire::keepalives{std::move(batch)});
  }
}

}  // namespace coterie::engine
