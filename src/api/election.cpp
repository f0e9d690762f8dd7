// Elections behind the public API. Each is a semaphore with one permit: unlike a lock, no node keeps that for a next
// owner, so the log names every leader, and candidates of all nodes lead in the order in which they asked.
#include "coterie/election.hpp"

#include <mutex>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "api/locks.hpp"
#include "machine/check.hpp"

namespace coterie {

namespace {

constexpr ms between_terms(100), after_a_failed_term(1'000);

/// Calls a function when the node begins to put its work down: leaders would not end by themselves within the drain. It
/// does so on the thread that ends leases, for the host's executor may be who waits for the passivation.
class end_of_activity {
 public:
  end_of_activity(detail::node_core& node, std::function<void()> f)
      : leases_(node.watch()), terms_(node.election_terms()), id_(leases_.add({}, std::move(f))) {
    const auto on_state = [this](node_state s) {
      if (s == node_state::passivating || s == node_state::stopping || s == node_state::leaving) leases_.end(id_);
    };
    states_ = detail::life::on_state(node.shared_life(), on_state, [](const auto& call) { call(); });
  }
  ~end_of_activity() {
    terms_.remove(id_);
    leases_.remove(id_);
  }
  end_of_activity(const end_of_activity&) = delete;
  /// Makes node::stop() wait for the term. Returns false if the node is already stopping.
  bool begin_term() { return terms_.add(id_); }

 private:
  runtime::lease_watch& leases_;
  detail::running_terms& terms_;
  const std::uint64_t id_;
  subscription states_;
};

/// Stands, leads, and stands again, on a thread of the node.
class candidate final : public detail::subscription_state, public std::enable_shared_from_this<candidate> {
 public:
  candidate(std::shared_ptr<detail::lock_core> locks, std::string name, std::string label, election::term f)
      : locks_(std::move(locks)),
        node_(*locks_->node()),
        name_(std::move(name)),
        options_{std::move(label)},
        f_(std::move(f)) {}

  result<void> begin() {
    if (node_.life.over()) return tl::unexpected(detail::node_closed(node_.calls.here()));
    if (node_.candidates().try_post([self = shared_from_this()] { self->run(); })) return {};
    return fail(errc::limit,
                fmt::format("this node has reached its limit of {} election candidates: withdraw some first",
                            node_.max_candidates));
  }
  void close() noexcept override {
    withdrawn_.request_stop();
    election::term released;  // destroyed after the mutex is unlocked
    const std::scoped_lock term_is_over(term_);
    if (!runtime::callback_scope::inside(this)) released.swap(f_);
  }

 private:
  void run() {
    const auto withdrawn = withdrawn_.get_token();
    for (ms pause(0); node_.life.wait_active(pause, withdrawn);) {
      pause = after_a_failed_term;
      try {
        pause = stand(withdrawn);
      } catch (...) {
        node_.host->log_exception(fmt::format("election '{}'", name_), "the leader callback");
      }
    }
  }

  /// How long to wait before the next time.
  ms stand(const std::stop_token& withdrawn) {
    const auto permit = locks_->take_permit(name_, 1, options_, {}, &withdrawn);
    if (permit && *permit) lead(**permit, withdrawn);
    const auto code = permit ? errc() : permit.error().code;
    const bool needs_people = code == errc::bad_argument || code == errc::limit || code == errc::unavailable;
    if (std::exchange(last_refusal_, code) != code && needs_people)
      node_.host->report(log_level::warn, fmt::format("this node cannot campaign in the election '{}': {}", name_,
                                                      permit.error().message));
    return needs_people ? after_a_failed_term : between_terms;
  }

  void lead(const lock_lease& permit, const std::stop_token& withdrawn) {
    std::stop_source stop;
    auto end = [stop]() mutable { stop.request_stop(); };
    const std::stop_callback on_withdrawal(withdrawn, end), on_loss(permit.lost(), end);
    end_of_activity on_passivation(node_, end);
    const std::scoped_lock lock(term_);
    const runtime::callback_scope scope(this);
    if (!withdrawn.stop_requested() && permit.held() && node_.life.state() == node_state::active &&
        on_passivation.begin_term())
      f_(permit.guard(), stop.get_token());
  }

  const std::shared_ptr<detail::lock_core> locks_;
  detail::node_core& node_;
  const std::string name_;
  const lock_options options_;
  election::term f_;  // destroyed with the subscription, unless it ends that itself
  std::stop_source withdrawn_;
  std::recursive_mutex term_;  // held while f_ runs, which may end its own subscription
  errc last_refusal_{};
};

/// Looks at the node's own state whenever an event says that the leader may be another one.
class leader_watch : public std::enable_shared_from_this<leader_watch> {
 public:
  using handler = std::function<void(const std::optional<lock_info>&)>;
  leader_watch(detail::calls& c, std::string name, std::shared_ptr<runtime::strand> s, handler f)
      : calls_(c), name_(std::move(name)), strand_(std::move(s)), f_(std::move(f)) {}

  // All below runs on the loop, whose own calls are never refused.
  void look() {
    is_outdated_ = is_looking_;
    if (std::exchange(is_looking_, true)) return;
    calls_.submit(wire::list_locks{name_, wire::staleness{}},
                  [self = shared_from_this()](const wire::response& r, bool) {
                    self->is_looking_ = false;
                    if (const auto* list = get_if<wire::lock_list>(&r)) self->tell(*list);
                    if (self->is_outdated_) self->look();
                  });
  }

 private:
  void tell(wire::lock_list list) {
    auto leader = detail::only_lock(std::move(list));
    const auto fence = leader ? leader->fence : 0;
    if (std::exchange(told_, fence) != fence)
      strand_->post([self = shared_from_this(), leader = std::move(leader)] { self->f_(leader); });
  }

  detail::calls& calls_;
  const std::string name_;
  const std::shared_ptr<runtime::strand> strand_;
  const handler f_;
  std::optional<std::uint64_t> told_;  // the leader's fence; 0 = nobody
  bool is_looking_ = false, is_outdated_ = false;
};

}  // namespace

election::election(std::shared_ptr<detail::lock_core> locks, std::string name) noexcept
    : locks_(std::move(locks)), name_(std::move(name)) {}

subscription election::campaign(term f, std::string label) {
  if (!label.empty()) runtime::or_throw(machine::check_name("label", label));
  auto c = std::make_shared<candidate>(locks_, name_, std::move(label), std::move(f));
  runtime::or_throw(c->begin());
  return detail::made<subscription>(std::move(c));
}

std::optional<lock_info> election::leader() const {
  return runtime::or_throw(locks_->node()->calls.wait_for(detail::look_at_lock(name_)));
}
std::optional<lock_info> election::leader(std::error_code& ec) const {
  return runtime::or_code(locks_->node()->calls.wait_for(detail::look_at_lock(name_)), ec);
}

subscription election::watch(std::function<void(const std::optional<lock_info>&)> f, executor e) {
  const auto& node = locks_->node();
  if (node->life.over()) runtime::raise(detail::node_closed(node->calls.here()));
  detail::callback_owner owner(f, e);
  auto strand = node->host->make_strand(std::move(e), fmt::format("watch of election '{}'", name_));
  // The stream begins with an event, which causes the first look.
  const auto id = node->calls.submit(
      wire::follow_events{.lock = name_},
      [w = std::make_shared<leader_watch>(node->calls, name_, strand, std::move(f))](const wire::response& r, bool) {
        if (holds_alternative<wire::event_out>(r)) w->look();
      });
  if (!id) runtime::raise({errc::limit, "the node is overloaded: start the watch again later"});
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(strand, [node, id] { node->calls.cancel(id); }));
}

async_call<std::optional<lock_info>> election::async_leader() const {
  return not_waiting(locks_->node(), detail::look_at_lock(name_));
}

}  // namespace coterie
