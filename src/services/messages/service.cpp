#include "services/messages/service.hpp"

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {
/// Refuses the call and returns false while the cluster lacks cache leases. After errc::not_found, a client falls back
/// to weaker guarantees, so a cluster that is only forming or raising its level must not report that.
bool require_cache_leases(kernel& k, call_id id) {
  bool is_old = false;
  const auto ok = k.levels.has(level_with::cache_leases, is_old);
  if (ok) return true;
  if (is_old || k.opt.gossip_only || !k.levels.report().waits_for.empty())
    k.ctx.refuse(id, errc::not_found,
                 fmt::format("cache leases need a cluster at feature level {}: see coterie cluster level",
                             level_with::cache_leases));
  else
    k.ctx.refuse(id, errc::unavailable, "the cluster is still forming: wait, or see coterie status");
  return false;
}
}  // namespace

void message_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               [&](const wire::register_cache& x) { bus.register_cache(c.id, x); },
               [&](const wire::invalidate_cache& x) {
                 x.guard ? invalidate_fenced(c, x) : bus.invalidate(c.id, x, c.deadline);
               },
               [&](const wire::poll_cache& x) {
                 if (require_cache_leases(k, c.id)) bus.poll_caches(c.id, {&x, 1}, false);
               },
               [&](const wire::poll_caches& x) {
                 if (require_cache_leases(k, c.id)) bus.poll_caches(c.id, x.polls, true);
               },
               [&](const wire::list_caches&) { k.ctx.reply(c.id, wire::cache_list{bus.caches(~0ull)}); },
               [&](const wire::publish& x) { bus.publish(c.id, x); },
               [&](const wire::listen& x) { bus.listen(c.id, x); },
               [&](const wire::ask_nodes& x) { questions.ask(c.id, x, c.timeout); },
               [&](const wire::take_questions& x) { questions.take(c.id, x); },
               [&](const wire::answer_question& x) { questions.answer(c.id, x); },
           });
}

void message_service::invalidate_fenced(const admitted_call& c, const wire::invalidate_cache& x) {
  fenced.pass(c, *x.guard, level_with::lock_guards, [this, c, x](duration) {
    k.reads.wait(c.id, c.deadline, [this, x](const ready_read& read) {
      if (const auto no = why_not(k.replica->machine(), *x.guard)) return k.ctx.refuse(read.id, no->code, no->text);
      bus.invalidate(read.id, x, read.deadline);
    });
  });
}

void message_service::on_peer(node_id from, wire::peer_message& message) {
  visit_in(messages(), message,
           overloaded{
               [&](const wire::invalidations& m) { bus.on_invalidations(from, m); },
               [&](const wire::invalidation_ack& m) { bus.on_ack(from, m); },
               [&](const wire::invalidation_pull& m) { bus.on_pull(from, m); },
               [&](const wire::invalidation_gone& m) { bus.on_gone(from, m); },
               [&](const wire::user_message& m) { bus.on_message(from, m); },
               [&](const wire::user_question& m) { questions.on_question(from, m); },
               [&](wire::user_answer& m) { questions.on_answer(from, std::move(m)); },
           });
}

void message_service::announce_invalidations() {
  for (const auto& s : bus.take_seen())
    k.events.say("cache.invalidated", {{"cache", s.cache},
                                       {"key", s.key ? std::string_view(*s.key) : ""},
                                       {"all", s.key ? "false" : "true"},
                                       {"origin", k.names.of(s.origin)}});
}

}  // namespace coterie::engine
