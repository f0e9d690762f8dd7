#include "services/tokens/service.hpp"

#include "base/overloaded.hpp"

namespace coterie::engine {

void token_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               [&](const wire::add_token& x) { k.submit(c, machine::token_add{x.token}, respond_done()); },
               [&](const wire::remove_token& x) { k.submit(c, machine::token_remove{x.id}, respond_done()); },
               [&](const wire::list_tokens&) {
                 k.serve(c, [this](const ready_read& read) { lists.list(read.id, k.replica->machine()); });
               },
               [&](const wire::follow_tokens&) { lists.follow(c.id, k.replica->machine()); },
           });
}

void token_service::on_happening(const machine::happening& h) {
  if (holds_alternative<machine::token_changed>(h)) lists.on_changed(k.replica->machine());
}

void token_service::announce(const machine::happening& h) {
  visit_in(machine::token_happenings(), h,
           overloaded{
               [&](const machine::token_changed& x) {
                 k.events.say(x.removed ? "token.removed" : "token.added", {{"token", x.id}});
               },
           });
}

}  // namespace coterie::engine
