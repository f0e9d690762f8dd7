// Locks and elections: what holds, holds as long as its request. An election is a semaphore with one permit, here as
// for hosts.
#include <algorithm>

#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "gateway/routes/listing.hpp"
#include "gateway/routes/table.hpp"
#include "render/items.hpp"

namespace coterie::gateway {

namespace {

std::string name_of_hold(std::string_view lock, std::uint64_t fence) { return fmt::format("{} {}", fence, lock); }

/// The client is told of a validity that ends before the node's, and of its end when that comes.
class hold final : public activity {
 public:
  hold(exchange& of, const wire::acquire_lock& a, const char* first_line)
      : activity(of), first_line_(first_line), delay_(a.delay), due_(x.all, x.guarded([this] { on_due(); })) {
    if (x.query.flag("beats")) x.begin();
    x.follow(a, [this](const wire::response& r, bool) { on_answer(r); });
  }

  /// By DELETE. The lock is given back by who asked for that.
  void end(bool by_its_owner) {
    by_its_owner ? x.end() : x.fail(problem{"lock_lost", x.name + " was taken away from its holder by an operator"});
  }

 private:
  void on_answer(const wire::response& r) {
    if (const auto* g = get_if<wire::lock_granted>(&r)) return on_granted(*g);
    if (const auto* again = get_if<wire::lock_renewed>(&r)) {
      if (x.has_client() && renew(*again)) beat();
      return;
    }
    const auto* f = get_if<failure>(&r);
    if (f == nullptr) return x.end();
    // Such a node waits for what it has promised.
    const bool ends_in_order = f->code == errc::passive || (f->code == errc::closed && !x.all.has_halted());
    if (fence_ == 0 || !ends_in_order) return x.fail(*f);
    why_ = problem_of(*f);
    x.say({{"type", "ending"}, {"left_ms", valid_ms()}});
  }

  void on_granted(const wire::lock_granted& g) {
    fence_ = g.fence;
    if (!renew({g.deadline_raw_ns, g.deadline_boot_ns})) return;
    x.be_named(name_of_hold(x.name, fence_));
    x.note(fmt::format("fence {}", fence_));
    x.say({{"type", first_line_},
           {"name", x.name},
           {"fence", fmt::to_string(fence_)},
           {"valid_ms", valid_ms()},
           {"at_ms", x.age_ms()}});
  }

  /// False: it came too late.
  bool renew(const wire::lock_renewed& until) {
    until_ = instant(duration(until.deadline_raw_ns)) - x.all.grace();
    until_boot_ = boot_instant(duration(until.deadline_boot_ns)) - x.all.grace();
    if (valid_ms() == 0) return on_due(), false;
    due_.set(until_);
    return true;
  }

  std::int64_t valid_ms() const {
    const auto now = x.all.node.now();
    return std::max<std::int64_t>(std::min(until_ - now.steady, until_boot_ - now.boot) / 1ms, 0);
  }

  void beat() override {
    if (fence_ == 0) return activity::beat();
    if (!x.is_slow()) x.say_text(fmt::format(R"({{"type":"beat","valid_ms":{},"at_ms":{}}})", valid_ms(), x.age_ms()));
  }

  // A call that is only cancelled keeps its lock until the node's lease, as it is now, would end.
  void on_due() {
    if (!x.has_client()) return release();
    x.cut(why_.value_or(problem{"lock_lost", x.name + " could not be renewed in time"}));
  }

  void on_gone(bool in_order) override {
    is_disconnected_ = !in_order;
    if (fence_ != 0 && delay_ > 0ms)
      return due_.set_in(delay_ + (in_order ? 0ms : milliseconds(valid_ms()) + x.all.grace()));
    if (fence_ != 0 && in_order) return release();
    x.finish();
  }

  void release() {
    x.all.tell(wire::release_lock{.name = x.name, .fence = fence_, .after_disconnect = is_disconnected_});
    x.finish();
  }

  const char* const first_line_;
  const milliseconds delay_;
  std::uint64_t fence_ = 0;  // zero while it waits
  bool is_disconnected_ = false;
  instant until_{};
  boot_instant until_boot_{};
  std::optional<problem> why_;  // it is ending
  alarm due_;                   // the end of validity; without a client that of the delay
};

/// Looks at the node's own state whenever an event says that the leader may be another one.
class leader_lines final : public activity {
 public:
  explicit leader_lines(exchange& of) : activity(of) {
    x.follow(wire::follow_events{.lock = x.name}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      look();
    });
  }

 private:
  void look() {
    is_outdated_ = is_looking_ || x.is_slow();
    if (is_outdated_) return;
    is_looking_ = true;
    x.ask(wire::list_locks{x.name, wire::staleness{}}, [this](const wire::lock_list& l) {
      is_looking_ = false;
      auto leader = render::leader_in(x.name, l.locks);
      const auto fence = leader.value("fence", "");
      if (std::exchange(told_, fence) != fence) x.say({{"type", "leader"}, {"leader", std::move(leader)}});
      if (is_outdated_) look();
    });
  }
  void on_drained() override {
    if (is_outdated_ && !is_looking_) look();
  }

  std::optional<std::string> told_;  // the leader's fence; empty = nobody
  bool is_looking_ = false, is_outdated_ = false;
};

std::string label_or_caller(const exchange& x, std::string label) {
  return !label.empty() ? std::move(label) : x.who.id.empty() ? "api" : "api " + x.who.id;
}

void list_locks(exchange& x) {
  reply_page(x, wire::list_locks{"", x.staleness(), {x.query.text("after"), x.limit()}}, &wire::lock_list::locks,
             &wire::lock_info::name, [](const wire::lock_info& l) { return render::to_json(l); });
}

void show_lock(exchange& x) {
  x.ask(wire::list_locks{x.name, x.staleness()},
        [&x](const auto& l) { x.reply(with_age(render::lock_in(x.name, l.locks), l.as_of)); });
}

void own_lock(exchange& x) { x.start<hold>(lock_request_in(x), "held"); }

void stand(exchange& x) {
  auto label = x.asked.body.substr(0, x.asked.body.find_last_not_of("\r\n") + 1);
  x.start<hold>(
      wire::acquire_lock{x.name, label_or_caller(x, std::move(label)), x.query.span("wait_ms"), false, true, 1},
      "leading");
}

void free_lock(exchange& x) {
  const auto fence = x.query.number("fence");
  const auto done = [&x](const wire::done&) { x.reply(); };
  const auto found = x.all.named.find(name_of_hold(x.name, fence));
  const auto other = found == x.all.named.end() ? nullptr : found->second->shared_from_this();
  const bool is_own = other && x.has_caller_of(*other);
  if (!is_own && x.who.may < role::operate)
    refuse(other ? errc::not_owner : errc::lock_lost,
           fmt::format("this caller does not hold '{}' with fencing token {} on this node", x.name, fence));
  if (!other) return x.ask(wire::break_lock{x.name, fence}, done);
  static_cast<hold*>(other->doing())->end(is_own);
  x.ask(wire::release_lock{.name = x.name, .fence = fence, .by_operator = !is_own}, done);
}

void show_leader(exchange& x) {
  if (x.query.flag("watch")) return void(x.start<leader_lines>());
  x.ask(wire::list_locks{x.name, x.staleness()},
        [&x](const auto& l) { x.reply(with_age(render::leader_in(x.name, l.locks), l.as_of)); });
}

}  // namespace

wire::acquire_lock lock_request_in(const exchange& x) {
  const auto& q = x.query;
  const auto permits = q.number<std::uint32_t>("permits");
  if (q.has("permits") && permits == 0)
    refuse(errc::bad_argument, "'permits' must be at least 1: omit it to acquire an ordinary lock");
  return {x.name,  label_or_caller(x, q.text("label")), q.span("wait_ms"), false, q.flag("shared") || permits != 0,
          permits, q.span("delay_ms").value_or(0ms)};
}

std::span<const route> lock_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "locks", .needs = role::read, .serve = list_locks,
       .help = "List the locks that are held.", .options = "after limit stale max_age_ms", .answer = "lock_list"},
      {.method = "GET", .path = "locks/", .needs = role::read, .serve = show_lock,
       .help = "Get a lock's holders and its waiters.", .options = "stale max_age_ms", .answer = "lock"},
      {.method = "POST", .path = "locks/", .needs = role::write, .serve = own_lock,
       .help = "Acquire a lock or semaphore permit, and hold it while this request stays open.",
       .options = "wait_ms shared permits label delay_ms beats", .lines = "held_line ending_line"},
      {.method = "DELETE", .path = "locks/", .needs = role::write, .serve = free_lock,
       .help = "Release a lock or leadership on the node that granted it. "
               "Breaking any other lock requires the role operate.", .options = "fence", .required = "fence",
       .status = 204},
      {.method = "POST", .path = "elections/", .needs = role::write, .serve = stand,
       .help = "Campaign in an election, and lead while this request stays open. "
               "The body is the candidate's public label.", .options = "wait_ms beats", .body = "bytes",
       .lines = "held_line ending_line"},
      {.method = "GET", .path = "elections/", .needs = role::read, .serve = show_leader,
       .help = "Get or watch the leader of an election.", .options = "watch stale max_age_ms", .answer = "leader",
       .lines = "leader_line"},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
