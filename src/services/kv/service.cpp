#include "services/kv/service.hpp"

#include "base/overloaded.hpp"

namespace coterie::engine {

void kv_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               [&](wire::set_kv& x) {
                 const auto guard = x.change.guard;
                 const auto size = x.change.value ? x.change.value->size() : 0;
                 const auto respond = [](const committed_write& w) {
                   return wire::kv_set{w.answer.value, w.answer.value2 != 0};
                 };
                 writes.submit(c, std::move(x.change), {respond}, guard, size);
               },
               [&](wire::get_kv& x) {
                 const auto stale = x.stale;
                 k.serve(c, stale,
                         [this, x = std::move(x)](const ready_read& read) { reads.get(read.id, x, read.as_of); });
               },
               [&](const wire::page_kv& x) {
                 if (x.view != 0) return reads.page(c.id, x);
                 k.serve(c, [this, x](const ready_read& read) { reads.page(read.id, x); });
               },
               [&](const wire::close_pages& x) {
                 reads.close(x.view);
                 k.ctx.reply(c.id, wire::done{});
               },
               [&](const wire::watch_kv& x) {
                 k.serve(c, [this, x](const ready_read& read) { watches.watch(read.id, x, k.replica->machine()); });
               },
               [&](const wire::set_kv_quotas& x) { k.submit(c, x.change, respond_done()); },
           });
}

void kv_service::on_happening(const machine::happening& h) {
  const auto* x = get_if<machine::kv_changed>(&h);
  if (x == nullptr) return;
  revised = x->revision;
  revised_at = k.events.event_time();
  reads.on_changed(*x);
  watches.on_changed(*x);
}

// A batch may have thousands of changes, so they are announced as one event.
void kv_service::on_log_settled() {
  if (const auto revision = std::exchange(revised, 0); revision != 0)
    k.events.at_time(revised_at, [&] { k.events.say("register.changed", {{"revision", std::to_string(revision)}}); });
}

}  // namespace coterie::engine
