// A client cache's lease, and one invalidation that waits for it (docs/reference/session-protocol.md).
//
// Timers count down. Requests and responses may be delayed or lost, and the node may restart or be partitioned. The
// origin may declare the node unreachable at any time, because it may be partitioned itself. The cluster gives a node
// up only after that node has lost contact with the leader.
#include "variants.hpp"

constexpr uint8_t LEASE = 3;

enum class Fault {
  none,
  counts_from_receipt,
  counts_from_first_arrival,
  outlasts_verification,
  acknowledges_when_sent,
  ignores_departed,
  grants_unannounced,
  forgets_on_restart,
  omits_reset,
  gossip_is_right,
  trusts_gossip,
  ignores_unseen_leases,
};

struct Model : NamedSteps {
  enum Poll : uint8_t { idle, sent, arrived, resumed, answered };
  struct State {
    uint8_t trust, stale_entry, position, knows_lease;  // the client
    Poll poll;
    uint8_t since_send, since_arrival, valid, clears, new_position;
    uint8_t verified, lease, acknowledged, received, hold, inherited, partitioned;     // its node
    uint8_t announced, invalidated, departed, departure, given_up, unseen, completed;  // the origin
  };
  Fault fault;
  Model(Fault f) : fault(f) {}

  void init(std::vector<State>& states) { states.push_back({}); }
  static void end_poll(State& s) {
    s.poll = idle;
    s.since_send = s.since_arrival = s.valid = s.clears = s.new_position = 0;
  }

  void client(const State& s, auto emit) {
    if (State t = s; s.trust && !s.invalidated) {
      t.stale_entry = 1;
      emit(t, step("the client loads the old value"));
    }
    if (State t = s; s.poll == idle) {
      t.poll = sent;
      emit(t, step("the client polls"));
    } else {
      end_poll(t);
      emit(t, step("the client gives up its poll"));
    }
    if (State t = s; s.poll == arrived) {
      t.poll = resumed;
      t.since_send = 0;
      emit(t, step("the node keeps the poll, and the client sends a request that repeats it"));
    }
    if (State t = s; s.poll == answered) {
      if (s.clears) t.stale_entry = 0;
      t.position = s.new_position;
      t.knows_lease = 1;
      t.trust = std::max<int>(s.trust, s.valid - (fault == Fault::counts_from_receipt ? 0 : s.since_send));
      end_poll(t);
      emit(t, step("the response arrives"));
    }
  }

  void node(const State& s, auto emit) {
    const bool is_new = !s.lease || !s.knows_lease;
    if (State t = s; s.poll == sent) {
      t.poll = arrived;
      if (!is_new) t.acknowledged |= s.position;
      emit(t, step("the poll arrives"));
    }
    if (State t = s; s.poll == resumed) {
      t.poll = arrived;
      if (fault != Fault::counts_from_first_arrival) t.since_arrival = 0;
      emit(t, step("the request that repeats the poll arrives"));
    }
    const int left = std::min<int>(LEASE - s.since_arrival, fault == Fault::outlasts_verification ? LEASE : s.verified);
    if (State t = s; s.poll == arrived && left && (s.announced || fault == Fault::grants_unannounced)) {
      t.poll = answered;
      t.valid = left + s.since_arrival;
      t.lease = std::max<int>(s.lease, left);
      t.clears = is_new ? fault != Fault::omits_reset : s.received > s.position;
      t.new_position = s.received;
      t.knows_lease = !is_new;
      if (!s.lease || fault == Fault::acknowledges_when_sent) t.acknowledged = s.received;
      emit(t, step("the node grants a lease of %d ticks", t.valid));
    }
    State t = s;
    t.lease = t.verified = t.received = t.acknowledged = t.hold = 0;
    t.inherited = fault == Fault::forgets_on_restart ? 0 : LEASE;
    emit(t, step("the node restarts"));
  }

  void network(const State& s, auto emit) {
    const auto set = [&](uint8_t State::*member, uint8_t value, const char* label) {
      State t = s;
      t.*member = value;
      emit(t, step(label));
    };
    set(&State::invalidated, 1, "the origin invalidates the key");
    const bool requires_quorum = fault != Fault::gossip_is_right && fault != Fault::trusts_gossip;
    if (s.invalidated && s.departed && !s.departure && (!requires_quorum || (s.given_up && !s.unseen)))
      set(&State::completed, 1, "the origin stops waiting");
    if (State t = s; requires_quorum && s.partitioned && !s.given_up) {
      t.given_up = 1;
      t.unseen = s.departed && s.announced && fault != Fault::ignores_unseen_leases ? LEASE : 0;
      emit(t, step("the cluster gives the node up"));
    }
    if (State t = s; !s.departed && (s.partitioned || fault != Fault::gossip_is_right)) {
      t.departed = 1;
      t.departure = s.announced && fault != Fault::ignores_departed ? LEASE : 0;
      emit(t, step("the origin declares the node unreachable"));
    }
    if (s.partitioned) return;
    set(&State::partitioned, 1, "the node is partitioned");
    set(&State::verified, LEASE, "the node hears from the leader");
    set(&State::announced, 1, "the origin confirms the announcement");
    if (State t = s; s.invalidated && !s.received) {
      t.received = 1;
      t.hold = LEASE;
      emit(t, step("the node receives the invalidation"));
    }
    if (s.received && !s.inherited && (s.acknowledged || !s.lease || !s.hold))
      set(&State::completed, 1, "the node acknowledges the invalidation");
  }

  void next(const State& s, auto emit) {
    client(s, emit);
    node(s, emit);
    network(s, emit);
    State t = s;
    for (auto* timer : {&t.trust, &t.verified, &t.lease, &t.hold, &t.inherited, &t.departure, &t.unseen})
      *timer -= *timer > 0;
    t.since_send += s.poll != idle && s.since_send < LEASE;
    t.since_arrival += (s.poll == arrived || s.poll == resumed) && s.since_arrival < LEASE;
    emit(t, step("a tick passes"));
  }

  const char* check(const State& s) const {
    return s.completed && s.trust && s.stale_entry ? "a stale hit follows the invalidation" : nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"all rules", Fault::none, safe},
      {"the lease counts from the response", Fault::counts_from_receipt},
      {"the lease of a kept poll counts from its first request", Fault::counts_from_first_arrival},
      {"the lease outlasts the node's verification", Fault::outlasts_verification},
      {"the node does not wait for the client", Fault::acknowledges_when_sent},
      {"the origin does not wait for a departed node", Fault::ignores_departed},
      {"the node grants before it has announced itself", Fault::grants_unannounced},
      {"a restarted node ignores its earlier leases", Fault::forgets_on_restart},
      {"a new lease does not clear the cache", Fault::omits_reset},
      {"the origin is gossip-only, and gossip is right", Fault::gossip_is_right, safe},
      {"the origin is gossip-only, and gossip is wrong", Fault::trusts_gossip},
      {"the origin ignores leases that were granted after its verdict", Fault::ignores_unseen_leases},
  });
}
