#include "services/messages/service.hpp"

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "services/kv/types.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {
constexpr duration max_confirmation_age = wire::max_cache_lease / 8;
}  // namespace

void message_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               [&](const wire::register_cache& x) { bus.register_cache(c.id, x); },
               [&](const wire::invalidate_cache& x) {
                 x.guard ? invalidate_fenced(c, x) : bus.invalidate(c.id, x, c.deadline);
               },
               [&](wire::poll_cache& x) { poll_caches(c, {.polls = {std::move(x)}}, false); },
               [&](wire::poll_caches& x) { poll_caches(c, std::move(x), true); },
               [&](const wire::list_caches&) { k.ctx.reply(c.id, wire::cache_list{bus.caches(~0ull)}); },
               [&](const wire::publish& x) { bus.publish(c.id, x); },
               [&](const wire::listen& x) { bus.listen(c.id, x); },
               [&](const wire::ask_nodes& x) { questions.ask(c.id, x, c.timeout); },
               [&](const wire::take_questions& x) { questions.take(c.id, x); },
               [&](const wire::answer_question& x) { questions.answer(c.id, x); },
           });
}

void message_service::poll_caches(const admitted_call& c, wire::poll_caches request, bool is_list) {
  const auto ready = [this](bool& for_good) { return k.level_for_clients(for_good); };
  k.early.pass(c, ready, [this, id = c.id, request = std::move(request), is_list](duration) {
    bus.poll_caches(id, request, is_list);
    if (bus.leases().follows_commits() && !k.reads.is_younger_than(max_confirmation_age)) k.reads.refresh();
  });
}

void message_service::on_happening(const machine::happening& h) {
  if (const auto* changed = get_if<machine::kv_changed>(&h)) bus.leases().record_commit(changed->key);
}

void message_service::on_log_settled() {
  if (!bus.leases().follows_commits()) return;
  const auto age = k.reads.age();
  bus.leases().on_confirmed(age ? k.ctx.now.steady - *age : instant::min());
}

void message_service::invalidate_fenced(const admitted_call& c, const wire::invalidate_cache& x) {
  fenced.pass(c, *x.guard, [this, c, x](duration) {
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
