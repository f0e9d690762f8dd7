#include "api/membership.hpp"

#include <algorithm>
#include <deque>
#include <mutex>
#include <utility>

#include "api/core/callback_owner.hpp"
#include "api/edge.hpp"
#include "base/sort.hpp"

namespace coterie {

static_assert(static_cast<int>(member_state::left) == static_cast<int>(wire::member_standing::left) &&
              static_cast<int>(member_role::observer) == static_cast<int>(wire::member_role::observer) &&
              static_cast<int>(member_event_kind::leader_lost) ==
                  static_cast<int>(wire::membership_change::leader_lost));

const char* to_string(member_event_kind kind) noexcept {
  const auto& names = wire::names_of<wire::membership_change>;
  const auto index = static_cast<std::size_t>(kind);
  return index < names.size() ? names[index].data() : "?";
}

namespace detail {

namespace {

/// Passes the engine's events to a callback, one call each. If too many are waiting, one snapshot replaces them.
class member_watch : public std::enable_shared_from_this<member_watch> {
 public:
  member_watch(std::shared_ptr<runtime::strand> s, std::function<void(const member_event&)> f)
      : strand_(std::move(s)), handler_(std::move(f)) {}

  void add(const wire::membership_event& from) {
    member_event e{static_cast<member_event_kind>(from.change)};
    if (e.kind == member_event_kind::snapshot)
      for (const auto& m : from.members) e.members.push_back(member_from(m));
    else
      e.member = member_from(from.members.front());
    enqueue(std::move(e));
    schedule();
  }

 private:
  static constexpr std::size_t max_waiting = 1'024;

  void enqueue(member_event e) {
    const std::scoped_lock lock(mutex_);
    if (e.kind == member_event_kind::snapshot)
      for (const auto& m : e.members) view_.emplace(m.id, m);
    else if (e.kind == member_event_kind::left)
      view_.erase(e.member.id);
    else
      view_.insert_or_assign(e.member.id, e.member);
    has_overflowed_ = has_overflowed_ || waiting_.size() >= max_waiting;
    if (has_overflowed_)
      waiting_.clear();
    else
      waiting_.push_back(std::move(e));
  }

  void schedule() {
    strand_->post_once([self = shared_from_this()] { self->deliver_next(); });
  }

  void deliver_next() {
    std::unique_lock lock(mutex_);
    member_event e;
    if (std::exchange(has_overflowed_, false)) {
      for (const auto& [id, m] : view_) e.members.push_back(m);
      sort_by(e.members, &member::name);
    } else if (!waiting_.empty()) {
      e = std::move(waiting_.front());
      waiting_.pop_front();
    } else {
      return;
    }
    const bool has_more = !waiting_.empty();
    lock.unlock();
    if (has_more) schedule();  // This comes first, because the handler may throw.
    handler_(e);
  }

  const std::shared_ptr<runtime::strand> strand_;
  const std::function<void(const member_event&)> handler_;
  std::mutex mutex_;
  std::map<std::string, member> view_;  // by id, including the effect of the waiting events
  std::deque<member_event> waiting_;
  bool has_overflowed_ = false;
};

}  // namespace

member member_from(wire::member_info m) {
  return {std::move(m.name),
          m.id.str(),
          m.at.str(),
          static_cast<member_state>(m.state),
          static_cast<member_role>(m.role),
          std::move(m.version),
          m.since,
          m.rtt_ms,
          {m.tags.begin(), m.tags.end()},
          m.leader,
          m.self,
          m.activity == wire::member_activity::passive};
}

subscription watch_members(const std::shared_ptr<node_core>& core, std::function<void(const member_event&)> f,
                           executor e) {
  callback_owner owner(f, e);
  const auto strand = core->host->make_strand(std::move(e), "member watch");
  const auto on_event = [watch = std::make_shared<member_watch>(strand, std::move(f))](const wire::response& r, bool) {
    if (const auto* event = get_if<wire::membership_event>(&r)) watch->add(*event);
  };
  const auto id = runtime::or_throw(core->calls.open_anywhere(wire::watch_members{}, on_event)).id;
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(strand, [core, id] { core->calls.cancel(id); }));
}

}  // namespace detail
}  // namespace coterie
