// Caches, publish/subscribe and request/reply on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/locks/fenced_calls.hpp"
#include "services/messages/bus.hpp"
#include "services/messages/cache_agreement.hpp"
#include "services/messages/gap_notices.hpp"
#include "services/messages/protocol.hpp"
#include "services/messages/questions.hpp"

namespace coterie::engine {

struct message_service final : service_without_work {
  using state = void;
  using requests = wire::message_requests;
  using responses = wire::message_responses;
  using messages = wire::bus_messages;

  message_service(kernel& base, fenced_calls& f) : k(base), fenced(f) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_peer(node_id from, wire::peer_message&) override;
  void on_happening(const machine::happening&) override;
  void on_log_settled() override;
  void announce(const machine::happening&) override {}
  void end_turn() override {
    bus.await_members();
    bus.tell_listeners();
  }
  void announce_invalidations();
  void poll_caches(const admitted_call&, wire::poll_caches, bool is_list);
  void invalidate_fenced(const admitted_call&, const wire::invalidate_cache&);

  kernel& k;
  fenced_calls& fenced;
  coterie::engine::bus bus{k.ctx, k.links, k.members, k.replica, k.quorum, k.disk, k.initial.lease_grantor};
  coterie::engine::questions questions{k.ctx, k.links, k.members, k.names};
  cache_agreement cache_settings{k.ctx, {k.members, k.names, bus, k.events}};
  gap_notices gaps{k.ctx, k.replica, k.members, bus};
};
COTERIE_COMPONENTS(message_service, k, fenced, bus, questions, cache_settings, gaps)

}  // namespace coterie::engine
