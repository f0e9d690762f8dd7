#include "api/locks.hpp"

#include <condition_variable>

#include <fmt/format.h>

#include "api/core/callback_owner.hpp"
#include "base/assert.hpp"
#include "machine/check.hpp"
#include "runtime/clocks.hpp"
#include "services/locks/types.hpp"
#include "threads/call_limit.hpp"
#include "threads/host_process.hpp"

namespace coterie::detail {

/// One acquire under way, shared by who waits and by the loop; and the grant that came of it, until its end.
struct lock_core::waiting {
  std::string name, label;
  bool shared = false;
  ms delay{0};
  local::kept_locks::number number = 0;
  std::mutex mutex;
  std::condition_variable changed;
  std::shared_ptr<local::lock_grant> grant;
  std::weak_ptr<local::lock_grant> share;  ///< a shared grant, also after its owner has taken it
  std::optional<failure> failed;
  bool granted = false, stopped = false, abandoned = false;
  std::uint64_t watch = 0;     ///< of the grant; used on the loop thread
  std::function<void()> then;  ///< instead of a thread that waits: called once there is a grant or a failure
  bool done() const { return granted || failed; }
};

namespace {
lock_lease lease_of(std::shared_ptr<lock_core> locks, std::shared_ptr<local::lock_grant> g) {
  return made<lock_lease>(std::make_shared<lease_core>(lease_core{std::move(locks), std::move(g)}));
}
}  // namespace

std::shared_ptr<lock_core> make_lock_core(std::shared_ptr<node_core> n) {
  auto c = std::make_shared<lock_core>(std::move(n));
  c->begin();
  return c;
}

// A kept grant is given to its next owner with half of its validity left, as the engine does: less is renewed first.
lock_core::lock_core(std::shared_ptr<node_core> n)
    : node_(std::move(n)),
      grants_([node = node_.get()](
                  std::uint64_t epoch) { return node->left(session_epoch(epoch)) >= node->session_ttl / 2; },
              [] { return runtime::read_coarse_wall(); }) {}

void lock_core::begin() {
  const auto at_exit = [weak = weak_from_this()](local::lock_grant& g) {
    const auto self = weak.lock();
    if (!self) return;
    self->release(g);
    self->node_->host->report(
        log_level::warn,
        fmt::format("a thread of the application exited without unlocking '{}', so the node released that lock",
                    g.name));
    self->events_.emit({lock_event::kind::released_at_exit_of_thread, g.name, g.fence});
  };
  holds_ = std::make_shared<local::lock_holds>(at_exit, [born = runtime::birthplace()] { return !born.here(); });
  node_->on_close([holds = holds_] { holds->close(); });
}

// ---- from the engine, on the loop thread ---------------------------------------------------------------------------

std::shared_ptr<local::lock_grant> lock_core::accept(waiting& w, const wire::lock_granted& l) {
  auto g = std::make_shared<local::lock_grant>();
  g->name = w.name;
  g->fence = l.fence;
  g->epoch = l.epoch.value;
  g->shared = w.shared;
  g->delay = w.delay;
  if (w.shared) {
    w.share = g;
    g->watch = w.watch = node_->watch().add(l.epoch, [weak = weak_from_this(), g] {
      if (const auto self = weak.lock()) self->lose(*g);
    });
    return g;
  }
  // The node hears that nobody waits for it any more, and then gives it back: nobody here may find it kept.
  revoke(grants_.add(w.number, g, w.label, l.keep && !w.abandoned));
  w.watch = node_->watch().add(l.epoch, [weak = weak_from_this(), name = w.name, number = w.number] {
    if (const auto self = weak.lock()) self->on_over(name, number);
  });
  grants_.watched(w.name, w.number, w.watch);
  return g;
}

void lock_core::on_over(const std::string& name, local::kept_locks::number number) {
  if (const auto owner = grants_.drop(name, number)) lose(*owner);
}

void lock_core::lose(local::lock_grant& g) {
  if (!g.released && g.invalidate()) notify_loss(g);
}

// held() must be false before the loop hands the lock to the next owner, however busy the lease thread is.
void lock_core::revoke(const std::shared_ptr<local::lock_grant>& g) {
  if (!g || g->released || !g->invalidate()) return;
  auto& leases = node_->watch();
  leases.end(leases.add({}, [weak = weak_from_this(), g] {
    if (const auto self = weak.lock()) self->notify_loss(*g);
  }));
}

void lock_core::notify_loss(local::lock_grant& g) {
  g.lose();
  events_.emit({lock_event::kind::lost, g.name, g.fence});
}

engine::call_id lock_core::ask(std::string name, const lock_options& o, std::optional<ms> wait,
                               const std::shared_ptr<waiting>& w, lock_kind kind, std::optional<ms> timeout) {
  w->name = name;
  w->label = o.label;
  w->shared = kind.shared;
  w->delay = o.lock_delay;
  w->number = ++last_grant_;
  return node_->calls.submit(
      wire::acquire_lock{std::move(name), o.label, wait, !kind.shared, kind.shared, kind.permits, o.lock_delay},
      [self = shared_from_this(), w](const wire::response& r, bool) { self->on_answer(*w, r); }, timeout);
}

void lock_core::on_answer(waiting& w, const wire::response& r) {
  if (holds_alternative<wire::lock_wanted>(r)) {
    give_back_idle(w);
    return;
  }
  if (holds_alternative<wire::lock_asked>(r)) {
    if (const auto u = grants_.look(w.name, w.number))
      node_->calls.submit(wire::tell_lock{{w.name, u->fence, u->used, u->since, u->label, 0}});
    return;
  }
  std::shared_ptr<local::lock_grant> unwanted;
  std::function<void()> then;
  {
    const std::scoped_lock lock(w.mutex);
    if (w.granted) {
      if (holds_alternative<failure>(r)) on_end(w);
      return;
    }
    if (const auto* l = get_if<wire::lock_granted>(&r)) {
      w.granted = true;
      (w.abandoned ? unwanted : w.grant) = accept(w, *l);
    } else if (const auto* f = get_if<failure>(&r)) {
      w.failed = *f;
    }
    if (w.done()) then = std::move(w.then);
  }
  w.changed.notify_all();
  if (unwanted) release(*unwanted);
  if (then) then();
}

// No further owner gets it. False: there is one, or it was over before.
bool lock_core::give_back_idle(waiting& w) {
  if (w.shared) return false;
  const auto fence = grants_.want(w.name, w.number);
  if (!fence) return false;
  node_->watch().remove(w.watch);
  node_->calls.submit(wire::release_lock{w.name, *fence});
  return true;
}

// The engine has ended it: an owner is told, on the thread that does that, and an idle grant is over.
void lock_core::on_end(waiting& w) {
  if (give_back_idle(w)) return;
  revoke(w.shared ? w.share.lock() : grants_.drop(w.name, w.number));
  node_->watch().remove(w.watch);
}

// ---- for threads ---------------------------------------------------------------------------------------------------

result<bool> lock_core::acquire(const std::string& name, const lock_options& o, std::optional<ms> wait,
                                const std::stop_token* stop) {
  if (auto* h = holds_->find(name)) {
    if (h->grant->shared)
      return fail(
          errc::bad_argument,
          fmt::format("this thread holds the lock {} in shared mode: unlock it before locking it exclusively", name));
    return again(*h);
  }
  if (stop != nullptr && stop->stop_requested()) return false;
  if (!node_->host->forbids_waiting() && !node_->life.over()) {
    if (auto g = grants_.take(name, o.label, o.lock_delay)) {
      holds_->add(std::move(g));
      return true;
    }
  }
  if (auto ok = node_->calls.may_wait(); !ok) return tl::unexpected(ok.error());
  if (wait && *wait <= ms::zero() && grants_.used(name)) return false;
  return hold(wait_for(name, o, wait, stop));
}

result<bool> lock_core::share(const std::string& name, const lock_options& o, std::optional<ms> wait) {
  if (auto* h = holds_->find(name)) return again(*h);
  if (auto ok = node_->calls.may_wait(); !ok) return tl::unexpected(ok.error());
  return hold(wait_for(name, o, wait, nullptr, {true}));
}

result<bool> lock_core::again(local::lock_hold& h) const {
  if (!valid(*h.grant))
    return fail(errc::lock_lost,
                fmt::format("the lock {} was lost while this thread held it: unlock it before locking it again",
                            h.grant->name));
  ++h.depth;
  return true;
}

result<bool> lock_core::hold(result<std::shared_ptr<local::lock_grant>> g) {
  if (!g) return tl::unexpected(g.error());
  if (*g == nullptr) return false;
  holds_->add(std::move(*g));
  return true;
}

result<std::optional<lock_lease>> lock_core::take_permit(const std::string& name, std::uint32_t permits,
                                                         const lock_options& o, std::optional<ms> wait,
                                                         const std::stop_token* stop) {
  if (auto ok = node_->calls.may_wait(); !ok) return tl::unexpected(ok.error());
  auto g = wait_for(name, o, wait, stop, {true, permits});
  if (!g) return tl::unexpected(g.error());
  if (*g == nullptr) return std::nullopt;
  return lease_of(shared_from_this(), std::move(*g));
}

result<std::shared_ptr<local::lock_grant>> lock_core::wait_for(const std::string& name, const lock_options& o,
                                                               std::optional<ms> wait, const std::stop_token* stop,
                                                               lock_kind kind) {
  const auto w = std::make_shared<waiting>();
  const auto limit = wait ? std::nullopt : runtime::call_limit();  // it has a time of its own
  const auto id = ask(name, o, wait ? wait : limit, w, kind, limit);
  std::optional<std::stop_callback<std::function<void()>>> on_stop;
  if (stop != nullptr)
    on_stop.emplace(*stop, [w] {
      {
        const std::scoped_lock lock(w->mutex);
        w->stopped = true;
      }
      w->changed.notify_all();
    });
  {
    std::unique_lock lock(w->mutex);
    w->changed.wait(lock, [&] { return w->done() || w->stopped; });
    w->abandoned = !w->done();
  }
  if (w->abandoned) {
    node_->calls.cancel(id);
    return nullptr;
  }
  if (w->failed && w->failed->code == errc::held && (wait || !limit)) return nullptr;
  if (w->failed) return tl::unexpected(refusal_within(name, std::move(*w->failed), limit));
  return std::exchange(w->grant, nullptr);
}

failure lock_core::refusal_within(const std::string& name, failure f, std::optional<ms> limit) const {
  if (f.code != errc::held || !limit) return node_->calls.with_time(std::move(f), limit);
  return {errc::timeout, fmt::format("{} is held by another owner (the timeout was {} ms)", name, limit->count())};
}

result<void> lock_core::release_here(const std::string& name) {
  auto* h = holds_->find(name);
  if (h == nullptr)
    return fail(
        errc::not_owner,
        fmt::format("this thread does not hold {}: a lock must be unlocked by the thread that locked it", name));
  const auto grant = h->grant;
  const bool was_valid = valid(*grant);
  if (--h->depth == 0) {
    holds_->remove(*h);
    release(*grant);
  }
  if (!was_valid)
    return fail(errc::lock_lost, fmt::format("the lease of {} expired before the lock was released: another owner may "
                                             "have acquired the lock in the meantime",
                                             name));
  return {};
}

void lock_core::release(local::lock_grant& g) noexcept {
  if (g.released.exchange(true)) return;
  if (!node_->calls.here()) return;  // a forked child must not wait for mutexes that its parent had locked
  if (!g.shared && grants_.put_back(g)) return;
  node_->watch().remove(g.watch);
  try {
    node_->calls.submit(wire::release_lock{g.name, g.fence});
  } catch (const std::exception&) {
    // Out of memory: the engine gives it back when its lease ends.
  }
}

local::lock_grant* lock_core::find(std::string_view name) const noexcept {
  const auto* h = holds_->find(name);
  return h == nullptr ? nullptr : h->grant.get();
}

bool lock_core::valid(const local::lock_grant& g) const noexcept {
  return !g.over() && !g.released && node_->valid(session_epoch(g.epoch));
}

ms lock_core::left(const local::lock_grant& g) const noexcept {
  return g.over() || g.released ? ms::zero() : std::chrono::duration_cast<ms>(node_->left(session_epoch(g.epoch)));
}

std::stop_token lock_core::lost(local::lock_grant& g) const {
  if (auto token = g.lost(); valid(g) || token.stop_requested()) return token;
  // The watch will request it in a moment; the caller need not wait for that.
  std::stop_source over;
  over.request_stop();
  return over.get_token();
}

// ---- without threads -----------------------------------------------------------------------------------------------

/// An acquire that no thread waits for. Its `waiting` owns it until there is a grant or a failure.
class lock_core::acquiring final : public open_call<lock_lease> {
 public:
  acquiring(std::shared_ptr<lock_core> locks, const std::shared_ptr<waiting>& w, std::optional<ms> limit,
            finish<lock_lease> f)
      : open_call(locks->node_, std::move(f)), locks_(std::move(locks)), waiting_(w), limit_(limit) {}

  void on_done() {
    const auto w = waiting_.lock();
    if (w->failed) return end(tl::unexpected(locks_->refusal_within(w->name, *w->failed, limit_)));
    end(lease_of(locks_, std::exchange(w->grant, nullptr)));
  }

  /// The mutex of `waiting` decides between a grant and a cancellation, so end() never discards a lease.
  void cancel() noexcept override {
    const auto w = waiting_.lock();
    if (!w || !locks_->node_->calls.here()) return;
    {
      const std::scoped_lock lock(w->mutex);
      if (w->done() || std::exchange(w->abandoned, true)) return;
      w->then = nullptr;
    }
    open_call::cancel();
  }

 private:
  const std::shared_ptr<lock_core> locks_;
  const std::weak_ptr<waiting> waiting_;
  const std::optional<ms> limit_;
};

pending_call lock_core::begin_acquire(std::string name, const lock_options& o, std::optional<ms> wait, lock_kind kind,
                                      std::optional<ms> limit, finish<lock_lease> f) {
  if (auto g = kind.shared || node_->life.over() ? nullptr : grants_.take(name, o.label, o.lock_delay)) {
    f(result_for_host<lock_lease>(lease_of(shared_from_this(), std::move(g))));
    return {};
  }
  if (wait) limit.reset();  // it has a time of its own
  const auto w = std::make_shared<waiting>();
  const auto a = std::make_shared<acquiring>(shared_from_this(), w, limit, std::move(f));
  w->then = [a] { a->on_done(); };
  a->has_asked(ask(std::move(name), o, wait ? wait : limit, w, kind, limit));
  return made<pending_call>(a);
}

namespace {

async_call<lock_lease> lease_later(const std::shared_ptr<lock_core>& locks, const std::string& name,
                                   const lock_options& o, lock_kind kind) {
  return beginning_with<lock_lease>(*locks->node(), effect::none, [=](std::optional<ms> limit, finish<lock_lease> f) {
    return locks->begin_acquire(name, o, {}, kind, limit, std::move(f));
  });
}

async_call<std::optional<lock_lease>> lease_within(const std::shared_ptr<lock_core>& locks, const std::string& name,
                                                   const lock_options& o, lock_kind kind, ms wait) {
  using maybe = std::optional<lock_lease>;
  return beginning_with<maybe>(*locks->node(), effect::none, [=](std::optional<ms>, finish<maybe> f) {
    return locks->begin_acquire(name, o, bounded(wait), kind, {}, [f = std::move(f)](call_result<lock_lease> r) {
      if (r || r.code() == errc::held) return f(result_for_host<maybe>(r ? maybe(std::move(r.value())) : maybe()));
      f(failed_call<maybe>(maker::failure_of(r)));
    });
  });
}

}  // namespace

std::vector<lock_info> owned(wire::lock_list&& all) {
  std::vector<lock_info> r;
  for (auto& l : all.locks) {
    if (l.idle) continue;
    r.push_back({std::move(l.name),
                 std::move(l.owner),
                 l.fence,
                 l.acquired,
                 l.waiters,
                 std::move(l.label),
                 l.shared,
                 l.permits,
                 l.owners,
                 {},
                 l.delayed});
    for (auto& o : l.others) r.back().others.push_back({std::move(o.node), o.fence, o.acquired, std::move(o.label)});
  }
  return r;
}

std::optional<lock_info> only_lock(wire::lock_list list) {
  auto all = owned(std::move(list));
  return all.empty() ? std::nullopt : std::optional(std::move(all.front()));
}

errand<std::optional<lock_info>> look_at_lock(const std::string& name) {
  return asking<std::optional<lock_info>>(wire::list_locks{name}, only_lock);
}

namespace {

errand<std::vector<lock_info>> all_locks() {
  return listing<std::vector<lock_info>>(wire::list_locks{""},
                                         [](result<wire::lock_list> all) { return std::move(all).map(owned); });
}

errand<stale<std::vector<lock_info>>> stale_locks(std::optional<ms> max_age) {
  return listing<stale<std::vector<lock_info>>>(
      wire::list_locks{"", wire::staleness{max_age}}, [](result<wire::lock_list> all) {
        return all.map([](wire::lock_list& l) {
          const auto now = l.as_of.value_or(wire::as_of{});
          return stale<std::vector<lock_info>>{owned(std::move(l)), now.index.value, now.age};
        });
      });
}

errand<void> take_away(std::string_view name, std::uint64_t fence) {
  return ordering(wire::break_lock{std::string(name), fence});
}

}  // namespace

subscription lock_core::on_event(std::function<void(const lock_event&)> f, executor e) {
  callback_owner owner(f, e);
  auto calls = node_->host->make_strand(std::move(e), "lock listener");
  const auto id = events_.add(calls, std::move(f));
  return owner.subscribe(std::make_shared<runtime::strand_subscription>(
      calls, [self = shared_from_this(), id] { self->events_.remove(id); }));
}

}  // namespace coterie::detail

// ---- the public classes --------------------------------------------------------------------------------------------

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

cluster_mutex::cluster_mutex(std::shared_ptr<detail::lock_core> c, std::string name, lock_options o) noexcept
    : core_(std::move(c)), name_(std::move(name)), options_(std::move(o)) {}

void cluster_mutex::lock() { or_throw(core_->acquire(name_, options_, {})); }
void cluster_mutex::lock(std::error_code& ec) { or_code(core_->acquire(name_, options_, {}), ec); }
bool cluster_mutex::lock(std::stop_token s) { return or_throw(core_->acquire(name_, options_, {}, &s)); }
bool cluster_mutex::lock(std::stop_token s, std::error_code& ec) {
  return or_code(core_->acquire(name_, options_, {}, &s), ec);
}
bool cluster_mutex::try_lock() { return lock_within(ms::zero()); }
bool cluster_mutex::try_lock(std::error_code& ec) { return lock_within(ms::zero(), ec); }
bool cluster_mutex::lock_within(ms d) { return or_throw(core_->acquire(name_, options_, std::max(d, ms::zero()))); }
bool cluster_mutex::lock_within(ms d, std::error_code& ec) {
  return or_code(core_->acquire(name_, options_, std::max(d, ms::zero())), ec);
}

void cluster_mutex::lock_shared() { or_throw(core_->share(name_, options_, {})); }
void cluster_mutex::lock_shared(std::error_code& ec) { or_code(core_->share(name_, options_, {}), ec); }
bool cluster_mutex::try_lock_shared() { return lock_shared_within(ms::zero()); }
bool cluster_mutex::try_lock_shared(std::error_code& ec) { return lock_shared_within(ms::zero(), ec); }
bool cluster_mutex::lock_shared_within(ms d) {
  return or_throw(core_->share(name_, options_, std::max(d, ms::zero())));
}
bool cluster_mutex::lock_shared_within(ms d, std::error_code& ec) {
  return or_code(core_->share(name_, options_, std::max(d, ms::zero())), ec);
}

void cluster_mutex::unlock() noexcept {
  const auto r = core_->release_here(name_);
  COTERIE_ASSERT(r || r.error().code != errc::not_owner);
}
void cluster_mutex::unlock(std::error_code& ec) noexcept { or_code(core_->release_here(name_), ec); }

std::uint64_t cluster_mutex::fence() const noexcept {
  const auto* g = core_->find(name_);
  return g == nullptr ? 0 : g->fence;
}
held_lock cluster_mutex::guard() const { return {name_, fence()}; }
bool cluster_mutex::held() const noexcept {
  const auto* g = core_->find(name_);
  return g != nullptr && core_->valid(*g);
}
ms cluster_mutex::lease_left() const noexcept {
  const auto* g = core_->find(name_);
  return g == nullptr ? ms::zero() : core_->left(*g);
}
std::stop_token cluster_mutex::lost() const {
  if (auto* g = core_->find(name_)) return core_->lost(*g);
  std::stop_source none;
  none.request_stop();
  return none.get_token();
}

std::optional<lock_info> cluster_mutex::info() const {
  return or_throw(core_->node()->calls.wait_for(detail::look_at_lock(name_)));
}
std::optional<lock_info> cluster_mutex::info(std::error_code& ec) const {
  return or_code(core_->node()->calls.wait_for(detail::look_at_lock(name_)), ec);
}

lock_lease::lock_lease() noexcept = default;
lock_lease::lock_lease(std::shared_ptr<detail::lease_core> c) noexcept : core_(std::move(c)) {}
lock_lease::lock_lease(lock_lease&&) noexcept = default;
lock_lease& lock_lease::operator=(lock_lease&& other) noexcept {
  if (this != &other) {
    release();
    core_ = std::move(other.core_);
  }
  return *this;
}
lock_lease::~lock_lease() { release(); }
const std::string& lock_lease::name() const noexcept {
  static const std::string none;
  return core_ ? core_->grant->name : none;
}
held_lock lock_lease::guard() const { return {name(), fence()}; }
std::uint64_t lock_lease::fence() const noexcept { return core_ ? core_->grant->fence : 0; }
bool lock_lease::held() const noexcept { return core_ && core_->locks->valid(*core_->grant); }
ms lock_lease::lease_left() const noexcept { return core_ ? core_->locks->left(*core_->grant) : ms::zero(); }
std::stop_token lock_lease::lost() const {
  if (core_) return core_->locks->lost(*core_->grant);
  std::stop_source none;
  none.request_stop();
  return none.get_token();
}
void lock_lease::release() noexcept {
  if (core_) core_->locks->release(*core_->grant);
}

cluster_semaphore::cluster_semaphore(std::shared_ptr<detail::lock_core> c, std::string name, std::uint32_t permits,
                                     lock_options o) noexcept
    : core_(std::move(c)), name_(std::move(name)), permits_(permits), options_(std::move(o)) {}
lock_lease cluster_semaphore::acquire() { return *or_throw(core_->take_permit(name_, permits_, options_, {})); }
lock_lease cluster_semaphore::acquire(std::error_code& ec) {
  auto lease = or_code(core_->take_permit(name_, permits_, options_, {}), ec);
  return lease ? std::move(*lease) : lock_lease();
}
std::optional<lock_lease> cluster_semaphore::try_acquire(ms wait) {
  return or_throw(core_->take_permit(name_, permits_, options_, std::max(wait, ms::zero())));
}
std::optional<lock_lease> cluster_semaphore::try_acquire(ms wait, std::error_code& ec) {
  return or_code(core_->take_permit(name_, permits_, options_, std::max(wait, ms::zero())), ec);
}

lock_service::lock_service(std::shared_ptr<detail::lock_core> c) noexcept : core_(std::move(c)) {}

namespace {
void check(std::string_view name, const lock_options& o, detail::lock_kind kind = {}) {
  or_throw(machine::check_name("lock", name));
  if (!o.label.empty()) or_throw(machine::check_name("label", o.label));
  if (kind.permits == 0 && o.lock_delay == ms::zero()) return;
  or_throw(machine::check(
      machine::lock_acquire{std::string(name), false, o.label, kind.shared, kind.permits, o.lock_delay}, {}));
}
}  // namespace

cluster_mutex lock_service::get(std::string_view name, lock_options o) {
  check(name, o);
  return detail::made<cluster_mutex>(core_, std::string(name), std::move(o));
}
cluster_semaphore lock_service::semaphore(std::string_view name, std::uint32_t permits, lock_options o) {
  check(name, o, {true, permits});
  if (permits == 0) or_throw(result<void>(fail(errc::bad_argument, "a semaphore must have at least one permit")));
  return detail::made<cluster_semaphore>(core_, std::string(name), permits, std::move(o));
}
void lock_service::break_lock(std::string_view name, std::uint64_t fence) {
  or_throw(core_->node()->calls.wait_for(detail::take_away(name, fence)));
}
void lock_service::break_lock(std::string_view name, std::uint64_t fence, std::error_code& ec) {
  or_code(core_->node()->calls.wait_for(detail::take_away(name, fence)), ec);
}
std::vector<lock_info> lock_service::list() const {
  return or_throw(core_->node()->calls.wait_for(detail::all_locks()));
}
std::vector<lock_info> lock_service::list(std::error_code& ec) const {
  return or_code(core_->node()->calls.wait_for(detail::all_locks()), ec);
}
stale<std::vector<lock_info>> lock_service::stale_list(std::optional<ms> max_age) const {
  return or_throw(core_->node()->calls.wait_for(detail::stale_locks(max_age)));
}
stale<std::vector<lock_info>> lock_service::stale_list(std::optional<ms> max_age, std::error_code& ec) const {
  return or_code(core_->node()->calls.wait_for(detail::stale_locks(max_age)), ec);
}
subscription lock_service::on_event(std::function<void(const lock_event&)> f, executor e) {
  return core_->on_event(std::move(f), std::move(e));
}

// ---- without a thread that waits ------------------------------------------------------------------------------------

async_call<lock_lease> cluster_mutex::async_lock() { return detail::lease_later(core_, name_, options_, {}); }
async_call<lock_lease> cluster_mutex::async_lock_shared() {
  return detail::lease_later(core_, name_, options_, {true});
}
async_call<std::optional<lock_lease>> cluster_mutex::async_try_lock(ms wait) {
  return detail::lease_within(core_, name_, options_, {}, wait);
}
async_call<std::optional<lock_lease>> cluster_mutex::async_try_lock_shared(ms wait) {
  return detail::lease_within(core_, name_, options_, {true}, wait);
}
async_call<std::optional<lock_info>> cluster_mutex::async_info() const {
  return not_waiting(core_->node(), detail::look_at_lock(name_));
}

async_call<lock_lease> cluster_semaphore::async_acquire() {
  return detail::lease_later(core_, name_, options_, {true, permits_});
}
async_call<std::optional<lock_lease>> cluster_semaphore::async_try_acquire(ms wait) {
  return detail::lease_within(core_, name_, options_, {true, permits_}, wait);
}

async_call<void> lock_service::async_break_lock(std::string_view name, std::uint64_t fence) {
  return not_waiting(core_->node(), detail::take_away(name, fence));
}
async_call<std::vector<lock_info>> lock_service::async_list() const {
  return not_waiting(core_->node(), detail::all_locks());
}
async_call<stale<std::vector<lock_info>>> lock_service::async_stale_list(std::optional<ms> max_age) const {
  return not_waiting(core_->node(), detail::stale_locks(max_age));
}

}  // namespace coterie
