// Caches behind the public API: this process's contents, tied to the invalidations of the cluster
// (docs/services/caches.md). Types are the headers' business.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "api/cache_copies.hpp"
#include "api/cache_invalidations.hpp"
#include "api/cache_platform.hpp"
#include "api/core/callback_owner.hpp"
#include "api/core/under_way.hpp"
#include "api/module_caches.hpp"
#include "base/hash.hpp"
#include "local/cache_contents.hpp"
#include "machine/check.hpp"
#include "threads/callback_gate.hpp"
#include "threads/lane_pool.hpp"

namespace coterie::detail {

namespace {
using local::cache_contents;
using cache_use = runtime::callback_gate::pass;
using clock_reading = cache_contents::time (*)();

constexpr std::size_t default_capacity = 10'000;

/// A cache whose entries do not expire, and that goes by nobody's word, needs no clock. One whose entries live for a
/// second or longer has the kernel's of a few milliseconds' steps: reading it takes a sixth of the time.
clock_reading clock_for(const cache_settings& s, bool has_terms) {
  constexpr ms long_life{1'000};
  const auto shortest = std::min({s.expire_after_access.value_or(ms::max()), s.expire_after_write.value_or(ms::max()),
                                  s.refresh_after_write.value_or(ms::max())});
  if (shortest < long_life) return std::chrono::steady_clock::now;
  if (shortest == ms::max() && !has_terms && (s.local || s.serve_unverified))
    return [] { return cache_contents::time{}; };
  return runtime::contact_page::now;
}

result<void> check(std::string_view name, const cache_types& t, const cache_settings& s) {
  for (const auto& span : {s.expire_after_access, s.expire_after_write, s.refresh_after_write})
    if (span.value_or(ms(0)) < ms(0))
      return fail(errc::bad_argument, fmt::format("cache {}: an expiry time must not be negative", name));
  if (auto ok = check_max_staleness(name, s.max_staleness); !ok && !s.local) return ok;
  if (s.max_weight && (s.max_entries || !t.weigh))
    return fail(errc::bad_argument,
                fmt::format("cache {}: max_weight requires a weigher and cannot be combined with max_entries", name));
  if (s.by_copy && !s.local && t.encode == nullptr)
    return fail(
        errc::bad_argument,
        fmt::format("cache {}: its values cannot be copied to other nodes because their type has no serializer", name));
  return {};
}

bool lacks_expiry(const cache_types& t, const cache_settings& s) {
  return !t.one_key && !s.expire_after_access && !s.expire_after_write;
}

bool has_default_capacity(const cache_types& t, const cache_settings& s) {
  return lacks_expiry(t, s) && !s.max_entries && !s.max_weight;
}

std::optional<std::size_t> entry_limit(const cache_settings& s) {
  return s.max_entries == cache_settings::unbounded ? std::nullopt : s.max_entries;
}

/// Compared between nodes: only what differs from the default counts, so that later versions can have more settings.
std::uint64_t digest_of(const cache_settings& s) {
  std::string text = "settings";
  const auto add = [&](const char* what, auto n) { text += fmt::format(" {}={}", what, n); };
  if (const auto limit = entry_limit(s)) add("max_entries", *limit);
  if (s.max_weight) add("max_weight", *s.max_weight);
  if (s.expire_after_access) add("expire_after_access", s.expire_after_access->count());
  if (s.expire_after_write) add("expire_after_write", s.expire_after_write->count());
  if (s.refresh_after_write) add("refresh_after_write", s.refresh_after_write->count());
  if (s.synchronous) add("synchronous", 1);
  if (s.by_copy) add("by_copy", 1);
  if (s.max_staleness != cache_settings{}.max_staleness) add("max_staleness", s.max_staleness.count());
  if (s.serve_unverified) add("serve_unverified", 1);
  return hash64(text);
}

cache_contents::options contents_options(const cache_settings& s) {
  const auto lifetime = [](const std::optional<ms>& t) -> std::optional<cache_contents::span> {
    return t ? std::optional<cache_contents::span>(saturated(*t)) : std::nullopt;
  };
  auto o = platform_cache_options();
  o.max_entries = entry_limit(s);
  o.max_weight = s.max_weight;
  o.expire_after_access = lifetime(s.expire_after_access);
  o.expire_after_write = lifetime(s.expire_after_write);
  o.refresh_after_write = lifetime(s.refresh_after_write);
  return o;
}

}  // namespace

/// All caches of a node share these threads, which start when they are needed.
struct cache_threads {
  std::shared_ptr<runtime::callback_thread> cleaner;  ///< drops what expired, and what the loop was told to forget
  std::shared_ptr<runtime::lane_pool> refresher;      ///< has one lane for each cache
};

struct cache_core::impl : std::enable_shared_from_this<cache_core::impl> {
  impl(std::shared_ptr<node_core> n, cache_threads t, std::string the_name, cache_types the_types,
       const cache_settings& s, terms_function the_terms, value_factory the_factory, std::optional<node_id> copies_as)
      : node(std::move(n)),
        threads(std::move(t)),
        name(std::move(the_name)),
        types(std::move(the_types)),
        settings(s),
        terms_of(std::move(the_terms)),
        factory(the_factory),
        now(clock_for(s, terms_of != nullptr)),
        activation(node->life.activations()),
        contents(options(), [this](local::cache_contents::happening h) {
          if (h.what == cache_contents::change::evicted && std::exchange(reports_eviction, false)) report_eviction();
          if (!events.empty()) events.emit({static_cast<int>(h.what), std::move(h.key), h.remote});
        }) {
    if (copies_as) copies.emplace(*copies_as, types, node->max_cached);
  }

  std::string subject() const { return fmt::format("cache '{}'", name); }
  std::function<void(const std::string&)> error_log() const { return node->host->error_log(subject()); }
  void report_eviction() const {
    node->host->report(log_level::warn,
                       fmt::format("{} has reached the default capacity of {} entries, and now evicts some: set "
                                   "max_entries, which may be cache_settings::unbounded, or an expiry",
                                   subject(), default_capacity));
  }

  value to_value(value_source s) const { return factory(s.object); }
  static value to_value(value v) { return v; }

  cache_contents::options options() {
    auto o = contents_options(settings);
    if (has_default_capacity(types, settings)) {
      o.max_entries = default_capacity;
      o.exempts_expiring = true;
    }
    o.weigh = [this](const std::string& key, const void* v) { return types.weigh(key, v); };
    if (terms_of)
      o.terms_of = [this](const std::string& key, const void* v) {
        auto given = terms_of(key, v);
        cache_contents::terms own{{}, std::move(given.marks)};
        if (given.expire_after) own.lasts = saturated(std::max(*given.expire_after, ms(0)));
        return own;
      };
    o.refresh = [this](const std::string& key) {
      const auto again = [self = shared_from_this(), key] {
        const cache_use use(self->gate);
        if (!use) return;
        try {
          self->contents.refresh(
              key, [&](const value& old) { return self->types.reload(key, old); }, self->now);
        } catch (...) {
          self->node->host->log_exception(self->subject(), "a background refresh");
        }
      };
      try {
        threads.refresher->post(this, again);
      } catch (const std::system_error&) {  // there are no more threads
        again();
      }
    };
    return o;
  }

  /// What another node, the command, or a repaired gap says. On the loop thread, which neither waits for the host's nor
  /// destroys what they put here.
  void on_invalidation(const wire::invalidation_out& i) {
    ++invalidations_in;
    if (copies           ? copies->hear(i, contents)
        : i.mark.empty() ? contents.forget(i.key, i.remote)
                         : contents.forget_marked(i.mark, i.remote))
      threads.cleaner->post([self = shared_from_this()] { self->tidy(); });
  }
  /// While nobody here would know of an invalidation, nothing is kept.
  void on_verified(bool is) {
    if (settings.serve_unverified || !contents.keep(is)) return;
    threads.cleaner->post([self = shared_from_this()] { self->tidy(); });
  }
  void tidy() {
    const cache_use use(gate);
    if (!use) return;
    const runtime::callback_scope scope(node->host.get());  // values are foreign code
    contents.tidy();
    if (copies) copies->apply(contents, now(), error_log());
  }

  /// Drops what has expired, now and from time to time.
  void drop_expired() {
    const cache_use use(gate);
    if (!use) return;
    const runtime::callback_scope scope(node->host.get());
    constexpr ms least_pause{1'000}, longest_pause = std::chrono::hours(24);
    const auto present = now();
    const auto next = contents.drop_expired(present);
    const auto pause =
        next <= present ? ms(0) : std::clamp(std::chrono::ceil<ms>(next - present), least_pause, longest_pause);
    threads.cleaner->post_after(pause, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->drop_expired();
    });
  }

  std::vector<std::shared_ptr<owned_callback>> live_listeners() {
    const std::scoped_lock lock(listeners_mutex);
    std::vector<std::shared_ptr<owned_callback>> live;
    for (const auto& weak : listeners)
      if (auto listener = weak.lock()) live.push_back(std::move(listener));
    return live;
  }
  /// Returns true if this thread is in a callback that close() would have to wait for.
  bool is_calling() {
    const auto live = live_listeners();
    return gate.is_inside() || std::any_of(live.begin(), live.end(), [](const auto& l) { return l->gate.is_inside(); });
  }
  /// Waits for the cache's users, and destroys everything that came from the application. Concurrent callers all wait
  /// for that. Handles and queued tasks keep the rest of this object.
  void close() {
    gate.close();
    const std::scoped_lock lock(closing);
    if (std::exchange(is_emptied, true)) return;
    if (modules) modules->remove(name, this);
    // Calls that were running needed the invalidations until now.
    node->calls.cancel_and_wait(call);
    for (const auto& listener : live_listeners()) listener->release();
    contents.clear();
    contents.tidy();
    terms_of = nullptr;
    types.weigh = nullptr;
    types.reload = nullptr;
    types.loader = nullptr;
  }

  bool is_over() const noexcept { return node->life.over() || gate.is_closed(); }
  result<void> check_not_removed() const {
    if (!gate.is_closed()) return {};
    return fail(errc::closed, fmt::format("cache {} was removed: get a new handle from node::caches()", name));
  }
  bool follows_node() const noexcept { return activation.load(std::memory_order_acquire) == node->life.activations(); }
  /// From when its node has heard nobody for too long. Its loop finds out, too, but after a pause of the process this
  /// thread may be quicker.
  cache_contents::time trusted_until() const noexcept {
    return needs_contact ? node->contact().last() + staleness : cache_contents::time::max();
  }
  /// What was loaded before the node became active again, or while it heard nobody, is forgotten by whoever asks first.
  void follow_node() {
    if (runtime::contact_page::now() >= trusted_until() && contents.keeps() && contents.forget({}, false))
      threads.cleaner->post([self = shared_from_this()] { self->tidy(); });
    if (follows_node()) return;
    const auto latest = node->life.activations();
    {
      const std::scoped_lock lock(forgetting);
      if (activation == latest) return;
      contents.forget({}, false);
      activation = latest;
    }
    contents.tidy();
  }

  result<void> usable(const std::string& key) const {
    if (auto ok = takes(key); !ok) return ok;
    return !settings.local && settings.synchronous ? node->calls.may_wait() : result<void>();
  }
  result<void> takes(const std::string& key) const {
    if (auto ok = check_not_removed(); !ok) return ok;
    if (node->life.over())
      return fail(errc::closed, "the node has stopped: its caches are not kept up to date any more");
    return settings.local ? result<void>() : check_cache_key(*node, key);
  }

  /// The others forget it too, or take the copy; this cache has done so already.
  result<void> tell(std::optional<std::string> key, bool wait, std::optional<wire::cache_copy> copy = {}) {
    if (settings.local) return {};
    return tell({name, std::move(key), wait, call.load().value, std::move(copy)});
  }
  result<void> tell(wire::invalidate_cache request) {
    if (request.wait) return node->calls.wait_for(until_told(std::move(request)));
    ++invalidations_out;
    if (request.copy && request.copy->value) {
      if (node->calls.tell(request)) return {};
      request.copy->value.reset();  // too much is on its way
    }
    return node->calls.tell(std::move(request));
  }
  detail::errand<void> until_told(wire::invalidate_cache request) {
    ++invalidations_out;
    return until_invalidated(node, std::move(request));
  }

  /// Does something here and tells the others if it changed anything. `source` is the key's new value, or null.
  template <class Source, class F>
  bool change(const std::string& key, Source source, F f) {
    const cache_use use(gate);
    runtime::or_throw(usable(key));
    const auto fresh = to_value(std::move(source));
    follow_node();
    std::optional<wire::cache_copy> copy;
    cache_contents::permit may;
    if (copies) {
      copy = copies->encode(fresh);
      may = [&] {
        copy->time = copies->stamp(key);
        return true;
      };
    }
    if (!f(fresh, may)) return false;
    runtime::or_throw(tell(key, settings.synchronous, std::move(copy)));
    return true;
  }
  void put(const std::string& key, value_source source) {
    change(key, source, [&](const value& v, const auto& may) {
      contents.put(key, v, now(), may);
      return true;
    });
  }
  bool put_if_absent(const std::string& key, value_source source) {
    return change(key, source,
                  [&](const value& v, const auto& may) { return contents.put_if_absent(key, v, now(), may); });
  }
  std::optional<wire::cache_copy> clear() {
    std::optional<wire::cache_copy> copy;
    if (copies) copy = wire::cache_copy{.time = copies->stamp_all()};
    contents.clear();
    if (modules)
      for (const auto& other : modules->others(name, this))
        if (const cache_use use(other->gate); use) other->contents.clear();
    return copy;
  }

  const std::shared_ptr<node_core> node;
  const cache_threads threads;
  const std::string name;
  /// A thread must hold a pass to call the functions in `types` and `terms_of`, and to store or destroy values.
  runtime::callback_gate gate;
  cache_types types;
  const cache_settings settings;
  terms_function terms_of;
  const value_factory factory;
  std::shared_ptr<module_caches> modules;  // It is null unless this is the cache of a coterie::config.
  const clock_reading now;
  const bool needs_contact = !settings.local && !settings.serve_unverified;  // others may invalidate what it has
  const cache_contents::span staleness = saturated(settings.max_staleness);
  std::mutex forgetting;
  std::atomic<std::uint64_t> activation;
  std::recursive_mutex closing;  // The destructor of a value or callback may remove the cache again.
  bool is_emptied = false;
  std::mutex listeners_mutex;
  std::vector<std::weak_ptr<owned_callback>> listeners;  // with their executors
  runtime::event_hub<happening> events;
  std::optional<cache_copies> copies;
  bool reports_eviction = has_default_capacity(types, settings);  // The mutex of `contents` protects it.
  local::cache_contents contents;
  std::atomic<engine::call_id> call{};
  std::atomic<std::uint64_t> invalidations_in = 0, invalidations_out = 0;
};

cache_core::cache_core(std::shared_ptr<impl> i) noexcept : impl_(std::move(i)) {}

cache_core::value cache_core::find(std::string_view key) const {
  auto& c = *impl_;
  if (c.is_over() || !c.follows_node()) return nullptr;
  return c.contents.find(key, c.now, c.trusted_until());
}

cache_core::borrowed cache_core::borrow(std::string_view key) const noexcept {
  auto& c = *impl_;
  // The usual clock needs no call.
  const auto now = c.now == runtime::contact_page::now ? runtime::contact_page::now() : c.now();
  if (c.is_over() || !c.follows_node() || now >= c.trusted_until()) [[unlikely]]
    return {};
  const auto [what, by] = c.contents.borrow(key, now);
  return {what, by};
}

void cache_core::give_back(void* loan) noexcept { static_cast<local::loan*>(loan)->end(); }

cache_core::value cache_core::get(const std::string& key, const std::function<value()>& load) {
  const cache_use use(impl_->gate);
  if (impl_->is_over()) runtime::or_throw(impl_->usable(key));
  impl_->follow_node();
  return runtime::or_throw(impl_->contents.get(key, impl_->now(), load, impl_->now));
}

std::vector<cache_core::value> cache_core::get_all(
    const std::vector<std::string>& keys,
    const std::function<std::vector<value>(const std::vector<std::size_t>&)>& load) {
  const cache_use use(impl_->gate);
  if (impl_->is_over()) runtime::or_throw(impl_->usable({}));
  impl_->follow_node();
  return runtime::or_throw(impl_->contents.get_all(keys, impl_->now(), load, impl_->now));
}

cache_core::value cache_core::peek(const std::string& key) const {
  // It takes no pass, so that readers do not contend. Its caller may receive a value, so must not race with an unload.
  runtime::or_throw(impl_->check_not_removed());
  impl_->follow_node();
  return impl_->contents.peek(key, impl_->now());
}

cache_core::value cache_core::construct(value_source s) const { return impl_->to_value(s); }

void cache_core::put(const std::string& key, value_source s) { impl_->put(key, s); }
bool cache_core::put_if_absent(const std::string& key, value_source s) { return impl_->put_if_absent(key, s); }
bool cache_core::replace_if(const std::string& key, const value& expected, value v) {
  return impl_->change(key, std::move(v), [&](const value& fresh, const auto& may) {
    return impl_->contents.replace_if(key, expected, fresh, impl_->now(), may);
  });
}
bool cache_core::remove_if(const std::string& key, const value& expected) {
  return impl_->change(key, nullptr, [&](const value&, const auto& may) {
    return impl_->contents.remove_if(key, expected, impl_->now(), may);
  });
}

bool cache_core::remove(const std::string& key) {
  bool was_here = false;
  impl_->change(key, nullptr, [&](const value&, const auto& may) {
    was_here = impl_->contents.remove(key, impl_->now(), may);
    return true;
  });
  return was_here;
}

void cache_core::remove_all() {
  const cache_use use(impl_->gate);
  runtime::or_throw(impl_->usable({}));
  auto copy = impl_->clear();
  runtime::or_throw(impl_->tell(std::nullopt, impl_->settings.synchronous, std::move(copy)));
}

// A copy that is on its way may have the mark, and only a removal of everything is put in order with those.
void cache_core::remove_tagged(std::string_view tag) {
  runtime::or_throw(machine::check_name("tag", tag));
  auto& c = *impl_;
  if (c.copies) return remove_all();
  const cache_use use(c.gate);
  runtime::or_throw(c.usable({}));
  const wire::invalidate_cache request{c.name, {}, c.settings.synchronous, c.call.load().value,
                                       {},     {}, std::string(tag)};
  c.contents.remove_marked(request.mark);
  if (!c.settings.local) runtime::or_throw(c.tell(request));
}

namespace {
/// Removes it here at once.
errand<void> remove_everywhere(cache_core::impl& i, const std::string& key) {
  const cache_use use(i.gate);
  if (auto ok = i.takes(key); !ok) return tl::unexpected(ok.error());
  std::optional<wire::cache_copy> copy;
  i.contents.remove(key, i.now(), [&] {
    if (i.copies) copy = wire::cache_copy{.time = i.copies->stamp(key)};
    return true;
  });
  if (i.settings.local) return errand<void>(result<void>());
  return i.until_told({i.name, key, true, i.call.load().value, std::move(copy)});
}

result<void> may_be_guarded(const cache_core::impl& i) {
  if (i.settings.local)
    return fail(errc::bad_argument,
                "a lock guard cannot be used with a local cache: use a shared cache, or omit the guard");
  return {};
}

/// First it is asked whether the lock is held. `then` removes it here.
errand<void> remove_with_lock(const std::shared_ptr<cache_core::impl>& i, const held_lock& by, const std::string& key,
                              void (*then)(cache_core::impl&, const std::string&)) {
  if (auto ok = may_be_guarded(*i).and_then([&] { return i->takes(key); }); !ok) return tl::unexpected(ok.error());
  std::optional<wire::cache_copy> copy;
  if (i->copies) copy = wire::cache_copy{.time = i->copies->stamp(key)};
  return reading<void>(wire::invalidate_cache{i->name, key, true, i->call.load().value, std::move(copy),
                                              machine::lock_guard{by.name, by.fence}},
                       [i, key, then](const result<wire::done>& r) -> result<void> {
                         // After another error, the other nodes may have the invalidation.
                         if (r || r.error().code != errc::lock_lost) then(*i, key);
                         if (!r) return tl::unexpected(r.error());
                         ++i->invalidations_out;
                         return {};
                       });
}

void remove_now(cache_core::impl& i, const std::string& key) {
  if (const cache_use use(i.gate); use) i.contents.remove(key, i.now());
}

/// The value is the host's, and is destroyed on another thread.
void forget_on_the_loop(cache_core::impl& i, const std::string& key) {
  if (i.contents.forget(key, false)) i.threads.cleaner->post([self = i.shared_from_this()] { self->tidy(); });
}

result<void> remove_and_wait(const std::shared_ptr<cache_core::impl>& i, const std::optional<held_lock>& by,
                             const std::string& key, ms timeout) {
  if (auto ok = by ? may_be_guarded(*i) : result<void>(); !ok) return ok;
  if (auto ok = i->takes(key); !ok) return ok;
  if (auto ok = i->node->calls.may_wait(); !ok) return ok;
  auto e = by ? remove_with_lock(i, *by, key, remove_now) : remove_everywhere(*i, key);
  return i->node->calls.wait_for(std::move(e).with_patience(timeout));
}
}  // namespace

void cache_core::invalidate_and_wait(const std::string& key, ms timeout) {
  runtime::or_throw(remove_and_wait(impl_, {}, key, timeout));
}
void cache_core::invalidate_and_wait(const std::string& key, ms timeout, std::error_code& ec) {
  runtime::or_code(remove_and_wait(impl_, {}, key, timeout), ec);
}

void cache_core::invalidate_and_wait(const held_lock& by, const std::string& key, ms timeout) {
  runtime::or_throw(remove_and_wait(impl_, by, key, timeout));
}
void cache_core::invalidate_and_wait(const held_lock& by, const std::string& key, ms timeout, std::error_code& ec) {
  runtime::or_code(remove_and_wait(impl_, by, key, timeout), ec);
}

async_call<void> cache_core::async_invalidate(std::optional<held_lock> by, std::string key, ms timeout) {
  return beginning_with<void>(
      *impl_->node, effect::some,
      [i = impl_, by = std::move(by), key = std::move(key), timeout](std::optional<ms>, finish<void> f) {
        auto e = by ? remove_with_lock(i, *by, key, forget_on_the_loop) : remove_everywhere(*i, key);
        return begin_errand(i->node, std::move(e).with_patience(timeout), {}, std::move(f));
      });
}

std::vector<std::string> cache_core::keys() const {
  const cache_use use(impl_->gate);
  runtime::or_throw(impl_->check_not_removed());
  impl_->follow_node();
  return impl_->contents.keys(impl_->now());
}
const std::string& cache_core::name() const noexcept { return impl_->name; }
const void* cache_core::loader() const noexcept { return impl_->types.loader.get(); }

cache_stats cache_core::stats() const {
  if (!impl_->settings.statistics) return {};
  const auto c = impl_->contents.stats();
  return {c.hits,
          c.misses,
          c.loads,
          c.load_failures,
          c.evictions,
          impl_->invalidations_in,
          impl_->invalidations_out,
          c.stale_loads_dropped};
}

subscription cache_core::on_event(std::function<void(const happening&)> f, executor e) {
  const cache_use use(impl_->gate);
  runtime::or_throw(impl_->check_not_removed());
  callback_owner owner(f, e);
  {
    const std::scoped_lock lock(impl_->listeners_mutex);
    std::erase_if(impl_->listeners, [](const auto& listener) { return listener.expired(); });
    impl_->listeners.insert(impl_->listeners.end(), owner.callbacks().begin(), owner.callbacks().end());
  }
  auto calls = impl_->node->host->make_strand(std::move(e), impl_->subject());
  const auto id = impl_->events.add(calls, std::move(f));
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(calls, [i = impl_, id] { i->events.remove(id); }));
}

}  // namespace coterie::detail

namespace coterie {

using cache_ptr = std::shared_ptr<detail::cache_core::impl>;

namespace {
constexpr std::size_t shared_refresh_slots = 4;  // in addition to one for each cache
constexpr ms refresh_idle_timeout{1'000}, refresh_stop_timeout{5'000};
}  // namespace

struct cache_manager::impl {
  explicit impl(std::shared_ptr<detail::node_core> n) : node(std::move(n)) {}

  result<cache_ptr> open(std::string_view name, detail::cache_types types, cache_settings s,
                         detail::terms_function terms, detail::value_factory factory) {
    s.local |= node->local_caches_only;
    if (auto ok = machine::check_name("cache", name); !ok) return tl::unexpected(ok.error());
    if (auto ok = detail::check(name, types, s); !ok) return tl::unexpected(ok.error());
    const std::scoped_lock lock(mutex);
    if (const auto it = caches.find(name); it != caches.end()) {
      if (it->second->types.type != types.type)
        return fail(errc::exists, fmt::format("cache {} already exists in this process with different key or value "
                                              "types: use the same types, or another cache name",
                                              name));
      if (it->second->settings != s || (terms && !it->second->terms_of))
        return fail(errc::exists, fmt::format("cache {} already exists in this process with different settings: use "
                                              "the same settings, or another cache name",
                                              name));
      return it->second;
    }
    std::optional<node_id> copies_as;
    if (s.by_copy && !s.local) {
      const auto status = node->calls.ask(wire::get_status{});
      if (!status) return tl::unexpected(status.error());
      copies_as = status->self;
    }
    const bool unbounded = !terms && detail::lacks_expiry(types, s) && s.max_entries == cache_settings::unbounded;
    const bool expires = terms || s.expire_after_access || s.expire_after_write;
    auto c = std::make_shared<detail::cache_core::impl>(node, threads_for(s, expires), std::string(name),
                                                        std::move(types), s, std::move(terms), factory, copies_as);
    if (c->copies) c->copies->start_after(last_removed_stamp);
    if (!s.local) {
      // A cache with serve_unverified must count as unverified early, because that postpones the clear for a crash.
      const auto staleness =
          s.serve_unverified ? std::min(s.max_staleness, cache_settings{}.max_staleness) : s.max_staleness;
      // Before the first load, so that no invalidation can be missed.
      auto stream = node->calls.open(
          wire::register_cache{
              .cache = c->name, .max_staleness = staleness, .settings = detail::digest_of(s), .unbounded = unbounded},
          [c](const wire::response& r, bool) {
            if (const auto* i = get_if<wire::invalidation_out>(&r)) c->on_invalidation(*i);
            if (const auto* v = get_if<wire::cache_verified>(&r)) c->on_verified(v->is);
          });
      if (!stream) {
        c->close();  // The event loop may still refer to it.
        return tl::unexpected(stream.error());
      }
      c->call = stream->id;
      // A node publishes its contact with a majority only while it has caches, and only at the end of a turn. Another
      // round trip waits for that, so that its first cache does not discard its first value.
      if (runtime::contact_page::now() >= c->trusted_until()) std::ignore = node->calls.ask(wire::get_status{});
    } else if (unbounded) {  // for the metric
      node->calls.submit(wire::register_cache{.cache = c->name, .unbounded = true, .local = true});
    }
    caches.emplace(c->name, c);
    if (expires) c->threads.cleaner->post([c] { c->drop_expired(); });
    return c;
  }

  result<cache_ptr> open_in_module(const void* module_id, const std::string& name, detail::cache_types types,
                                   detail::value_factory factory) {
    if (auto ok = machine::check_name("cache", name); !ok) return tl::unexpected(ok.error());
    const std::scoped_lock lock(mutex);
    for (const auto& other : modules->others(name, nullptr))
      if (const runtime::callback_gate::pass use(other->gate); use && other->types.type != types.type)
        return fail(errc::exists,
                    fmt::format("{} is already open with a different type: use the same type, or another name", name));
    if (auto handle = modules->find(name, module_id)) return handle;
    const auto c =
        std::make_shared<detail::cache_core::impl>(node, detail::cache_threads{}, name, std::move(types),
                                                   cache_settings{.local = true}, nullptr, factory, std::nullopt);
    const cache_ptr handle(c.get(), [c](const void*) {
      if (c->node->calls.here()) c->close();
    });
    c->modules = modules;
    modules->add(name, c, module_id, handle);
    return handle;
  }

  result<bool> remove(std::string_view name) {
    if (!node->calls.here()) return tl::unexpected(detail::node_closed(false));
    if (node->calls.on_loop_thread())
      return fail(errc::in_callback, "a cache cannot be removed on the node's event loop: call it on another thread");
    std::vector<cache_ptr> named;
    std::unique_lock lock(mutex);
    for (const auto& c : being_removed)
      if (c->name == name) named.push_back(c);
    const auto found = caches.find(name);
    const bool exists = found != caches.end();
    if (exists) named.push_back(found->second);
    if (std::any_of(named.begin(), named.end(), [](const cache_ptr& c) { return c->is_calling(); }))
      return fail(errc::in_callback, fmt::format("cache {} cannot be removed from one of its own callbacks: make the "
                                                 "call on another thread",
                                                 name));
    if (exists) {
      if (auto& copies = found->second->copies) last_removed_stamp = std::max(last_removed_stamp, copies->stamp_all());
      being_removed.push_back(found->second);
      caches.erase(found);
    }
    lock.unlock();
    for (const auto& c : named) c->close();
    lock.lock();
    if (exists) std::erase(being_removed, named.back());
    return exists;
  }

  detail::cache_threads threads_for(const cache_settings& s, bool expires) {
    if ((!s.local || expires) && !threads.cleaner) {
      threads.cleaner = std::make_shared<runtime::callback_thread>(node->host->signals, "coterie-caches");
      node->on_close([t = threads.cleaner] { t->stop(); });
    }
    if (s.refresh_after_write && !threads.refresher) {
      threads.refresher =
          std::make_shared<runtime::lane_pool>(node->host->signals, shared_refresh_slots, refresh_idle_timeout);
      node->on_close([t = threads.refresher] { t->stop(refresh_stop_timeout); });
    }
    return threads;
  }

  std::vector<cache_ptr> all() const {
    const std::scoped_lock lock(mutex);
    std::vector<cache_ptr> r;
    for (const auto& [name, c] : caches) r.push_back(c);
    return r;
  }

  const std::shared_ptr<detail::node_core> node;
  const std::shared_ptr<detail::module_caches> modules = std::make_shared<detail::module_caches>();
  mutable std::mutex mutex;
  std::map<std::string, cache_ptr, std::less<>> caches;
  std::vector<cache_ptr> being_removed;  // Their names are free, but another remove() must wait for them too.
  std::uint64_t last_removed_stamp = 0;  // A cache that is opened again continues the order of its copies.
  detail::cache_threads threads;
};

cache_manager::cache_manager(std::shared_ptr<impl> i) noexcept : impl_(std::move(i)) {}

detail::cache_core cache_manager::open(std::string_view name, detail::cache_types types, const cache_settings& s,
                                       detail::terms_function terms, detail::value_factory factory) {
  return detail::cache_core(runtime::or_throw(impl_->open(name, std::move(types), s, std::move(terms), factory)));
}
detail::cache_core cache_manager::open_in_module(const void* module_id, std::string_view name,
                                                 detail::cache_types types, detail::value_factory factory) {
  return detail::cache_core(
      runtime::or_throw(impl_->open_in_module(module_id, std::string(name), std::move(types), factory)));
}

bool cache_manager::remove(std::string_view name) { return runtime::or_throw(impl_->remove(name)); }
bool cache_manager::remove(std::string_view name, std::error_code& ec) {
  return runtime::or_code(impl_->remove(name), ec);
}

void cache_manager::flush_all() {
  auto all = impl_->all();
  for (auto& c : impl_->modules->all()) all.push_back(std::move(c));
  for (const auto& c : all)
    if (const runtime::callback_gate::pass use(c->gate); use && c->settings.flushable) c->contents.clear();
}

std::vector<std::string> cache_manager::names() const {
  std::vector<std::string> r;
  for (const auto& c : impl_->all()) r.push_back(c->name);
  return r;
}

cache_watch cache_manager::watch(std::string_view name, std::function<void(const cache_invalidation&)> f,
                                 any_duration max_staleness, executor e) {
  return detail::watch_cache(impl_->node, name, std::move(f), max_staleness, std::move(e));
}
void cache_manager::invalidate(std::string_view name, const cache_selection& entries) {
  runtime::or_throw(detail::invalidate_entries(*impl_->node, name, entries));
}
void cache_manager::invalidate(std::string_view name, const cache_selection& entries, std::error_code& ec) {
  runtime::or_code(detail::invalidate_entries(*impl_->node, name, entries), ec);
}
void cache_manager::invalidate_and_wait(std::string_view name, const cache_selection& entries, any_duration timeout) {
  runtime::or_throw(
      impl_->node->calls.wait_for(detail::invalidate_entries_within(impl_->node, name, entries, timeout)));
}
void cache_manager::invalidate_and_wait(std::string_view name, const cache_selection& entries, any_duration timeout,
                                        std::error_code& ec) {
  runtime::or_code(impl_->node->calls.wait_for(detail::invalidate_entries_within(impl_->node, name, entries, timeout)),
                   ec);
}
async_call<void> cache_manager::async_invalidate(std::string_view name, const cache_selection& entries,
                                                 any_duration timeout) {
  return not_waiting(impl_->node, detail::invalidate_entries_within(impl_->node, name, entries, timeout));
}

namespace detail {
std::shared_ptr<cache_manager::impl> make_cache_core(std::shared_ptr<node_core> n) {
  return std::make_shared<cache_manager::impl>(std::move(n));
}
}  // namespace detail

}  // namespace coterie
