#include "node/engine.hpp"

#include "node/node.hpp"

namespace coterie::engine {

engine::engine(const options& o, recovered_state r, const times& now, std::uint64_t seed)
    : node_(std::make_unique<node>(o, std::move(r), now, seed)) {}
engine::~engine() = default;
engine::engine(engine&&) noexcept = default;

void engine::step(std::span<event> turn, const times& now, std::vector<action>& out) {
  node_->ctx.now = now;
  node_->ctx.out = &out;
  node_->step(turn);
  node_->ctx.out = nullptr;
}

current_work engine::interrupted_work() const noexcept { return node_->ctx.working_on; }

instant engine::next_wake() const { return node_->next_wake(); }

bool engine::has_backlog() const {
  return !node_->ctx.over && !node_->ctx.failed && node_->replica && node_->replica->has_backlog();
}

instant engine::heard() const { return node_->messages.bus.heard(); }

engine::view engine::look() const {
  const auto& n = *node_;
  return {n.replica ? &n.replica->core() : nullptr,
          n.replica ? &n.replica->machine() : nullptr,
          &n.members,
          n.genesis ? &*n.genesis : nullptr,
          &n.ctx.stats,
          n.session.epoch(),
          n.session.validity()};
}

wall_time engine::key_time() const { return node_->replica ? node_->replica->key_time() : wall_time(); }

std::string_view engine::violation() const { return node_->locks.calls.violation(); }

}  // namespace coterie::engine
