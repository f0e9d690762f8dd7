#include "sim/roaming_client.hpp"

#include <utility>

#include <fmt/format.h>

#include "services/clients/clients.hpp"
#include "services/tokens/protocol.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
constexpr duration roaming_period = 100ms, revision_history = 60s;
// A node that admits a caller may lack this much of the log, in addition to twice its read patience. The product's
// bound is 2 s. The rest allows for clock errors and for the period of the node's checks.
constexpr duration allowed_staleness = 3s;
constexpr std::uint64_t max_roaming_tokens = 20;
}  // namespace

roaming_client::roaming_client(world& w, workload& work, std::uint64_t seed)
    : world_(w), work_(work), random_(seed), spells_(world::max_nodes) {
  world_.after(roaming_period, [this] { tick(); });
}

void roaming_client::tick() {
  if (is_stopped_) return detach();
  world_.after(roaming_period, [this] { tick(); });
  committed_.emplace_back(world_.now(), work_.log.state().globals().revision);
  if (world_.now() - committed_.front().first > revision_history) committed_.pop_front();
  update_spells();
  // A real client notices that the heartbeats have stopped.
  if (at_ && (!world_.running(at_->node) || world_.clocks(at_->node).steady <= at_->clock)) detach();
  if (random_.chance(0.02)) narrow_token();
  if (!at_) return attach();
  at_->clock = world_.clocks(at_->node).steady;
  if (!at_->watching_since) return;
  check_watch();
  if (random_.chance(0.2)) invalidate();
}

// ---- the watch -----------------------------------------------------------------------------------------------------

void roaming_client::attach() {
  const auto node = random_.below(world_.size());
  if (!world_.running(node)) return;
  at_ = attachment{node, world_.clocks(node).steady, {world_.next_call()}};
  work_.call(node, wire::follow_quorum{}, [this](engine::call_id id, const wire::response&, bool last) {
    if (!at_ || at_->calls.front() != id) return;
    if (!last) return watch();
    if (at_->watching_since) work_.marks.add("world.quorum_moves");
    detach();
  });
}

void roaming_client::detach() {
  const auto gone = std::exchange(at_, std::nullopt);
  if (gone && world_.up(gone->node))
    for (const auto id : gone->calls) world_.cancel(gone->node, id);
}

void roaming_client::watch() {
  wire::watch_kv all{"", true};
  all.after = revision_;
  at_->calls.push_back(world_.next_call());
  work_.call(at_->node, std::move(all), [this](engine::call_id id, const wire::response& r, bool last) {
    if (!at_ || at_->calls.back() != id) return;
    if (const auto* begun = get_if<wire::kv_list>(&r)) {
      at_->watching_since = world_.now();
      revision_ = revision_.value_or(begun->revision);
    }
    if (const auto* change = get_if<wire::kv_out>(&r)) {
      if (change->revision != *revision_ + 1)
        world_.watch.violation(
            fmt::format("a watch that has moved got revision {} after {}", change->revision, *revision_));
      if (!change->more) revision_ = change->revision;
    }
    if (!last) return;
    if (const auto* f = get_if<failure>(&r); f != nullptr && f->code == errc::retention_gap) revision_.reset();
    detach();
  });
}

void roaming_client::check_watch() {
  const auto* raft = world_.node(at_->node).look().raft;
  if (raft == nullptr || world_.now() - *at_->watching_since < 1s) return;
  const auto due = world_.now() - allowed_staleness - 2 * raft->read_patience();
  for (const auto& [when, revision] : committed_)
    if (when < due && revision > *revision_) {
      world_.watch.violation(fmt::format("a watch at {} requires a quorum, but has lacked revision {} for {} ms",
                                         world_.name(at_->node), revision, (world_.now() - when) / 1ms));
      return detach();
    }
}

// ---- invalidations -------------------------------------------------------------------------------------------------

void roaming_client::update_spells() {
  const auto& state = work_.log.state();
  for (std::size_t n = 0; n < world_.size(); ++n) {
    const auto id = world_.up(n) ? world_.node(n).look().members->self().id : node_id();
    const auto* member = state.member(id);
    const auto* session = member != nullptr && !member->failed ? state.newest_session(id) : nullptr;
    auto& spell = spells_[n];
    if (session == nullptr || session->epoch != spell.session || world_.life(n) != spell.life)
      spell = {session != nullptr ? session->epoch : session_epoch(), world_.life(n), world_.now()};
  }
}

void roaming_client::invalidate() {
  const auto node = random_.below(world_.size());
  const auto* state = world_.up(node) ? world_.node(node).look().machine : nullptr;
  if (state == nullptr) return;
  // The guarantee covers the processes that the node's replica knows to be working.
  auto expected = spells_;
  for (auto& spell : expected)
    if (const auto* s = state->session(spell.session); s == nullptr || state->member(s->node)->failed) spell = {};
  const auto key = fmt::format("roaming {}", random_.below(5));
  for (std::size_t n = 0; n < world_.size(); ++n)
    if (expected[n].session && world_.now() - expected[n].since > 1s) work_.caches.loaded(n, key);
  const auto version = work_.caches.changed(key);
  const wire::invalidate_cache request{.cache = "names", .key = key, .wait = true};
  work_.call(node, request, [this, expected, key, version, node](engine::call_id, const wire::response& r, bool) {
    if (!holds_alternative<wire::done>(r)) return;
    work_.marks.add("world.quorum_invalidations");
    // The checkers learn of the step's commits after its responses.
    world_.after(0ns, [this, expected, key, version, node] {
      update_spells();
      for (std::size_t n = 0; n < world_.size(); ++n)
        if (expected[n].session && expected[n] == spells_[n] && work_.caches.is_older(n, key, version))
          world_.watch.violation(fmt::format("{} confirmed an invalidation that has not reached the working member {}",
                                             world_.name(node), world_.name(n)));
    });
  });
}

// ---- tokens --------------------------------------------------------------------------------------------------------

template <class Response>
void roaming_client::ask(wire::request request, std::function<void(const Response&)> then) {
  const auto node = random_.below(world_.size());
  if (is_stopped_ || !world_.up(node)) return;
  work_.call(node, std::move(request), [then = std::move(then)](engine::call_id, const wire::response& r, bool last) {
    if (const auto* expected = get_if<Response>(&r); expected != nullptr && last) then(*expected);
  });
}

void roaming_client::narrow_token() {
  if (last_token_ == max_roaming_tokens) return;
  ++last_token_;
  const machine::token_record wide{
      fmt::format("t{}", last_token_), fmt::format("{:064x}", last_token_), machine::role::write, {"shop", "bank"}};
  auto narrow = wide;
  narrow.names.pop_back();
  // Another client may have the same seed, and the same key would open the same session.
  const machine::open_client open{
      .credential = {~random_.next(), machine::credential_of(wide)}, .instance = {"shop", wide.id}, .ttl = 6s};
  ask<wire::done>(wire::add_token{wide}, [=, this](const auto&) {
    ask<wire::client_opened>(wire::client_open{open}, [=, this](const auto& opened) {
      wire::request renewal = wire::client_renew{};
      renewal.client = {opened.session, open.credential};
      ask<wire::done>(wire::add_token{narrow}, [=, this](const auto&) {
        work_.marks.add("world.tokens_narrowed");
        ask<wire::client_state>(renewal, [this](const auto&) {
          world_.watch.violation("a session was renewed after its token had been narrowed");
        });
      });
    });
  });
}

}  // namespace coterie::sim
