// In-process caches with cluster-wide invalidation. Each node loads and stores its own values. See
// docs/services/caches.md.
#pragma once

#include <array>
#include <charconv>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeindex>
#include <typeinfo>
#include <utility>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"
#include "coterie/serializer.hpp"

namespace coterie {

/// The expiry, eviction and consistency settings of a cache. A cache without a capacity keeps at most 10,000 entries
/// that have no expiry, and logs its first eviction. Use the same settings on all nodes; a mismatch raises the event
/// `cache.settings_differ`.
struct cache_settings {
  /// Set max_entries to this value for a cache that never evicts.
  static constexpr std::size_t unbounded = static_cast<std::size_t>(-2);  // SIZE_MAX is an ordinary capacity.

  std::optional<std::size_t> max_entries{};  ///< Above this many entries, rarely used ones are evicted.
  std::optional<ms> expire_after_access{};   ///< An entry expires this long after its last get or put.
  std::optional<ms> expire_after_write{};    ///< An entry expires this long after it was loaded or put.
  bool local = false;                        ///< If true, the cache neither sends nor receives invalidations.
  /// If true, writes and removals wait like cache::invalidate_and_wait(), for up to the node's call timeout. Without a
  /// quorum, they therefore throw errc::indeterminate, although they take effect.
  bool synchronous = false;
  /// How long this node keeps serving cached values after it loses contact with a quorum or detects a missed
  /// invalidation. After this time, every get() bypasses the cache and calls the loader until the node recovers. The
  /// minimum is 500 ms.
  ms max_staleness{2'000};
  /// If true, the cache ignores max_staleness and keeps serving values even when it may have missed invalidations.
  bool serve_unverified = false;
  /// Enables refresh-ahead: when get() finds a value older than this, it returns the value and reloads it in the
  /// background. If that load throws, the exception is logged and the old value stays.
  std::optional<ms> refresh_after_write{};
  /// The cache's capacity as a total weight, such as a size in bytes. The `weigher` function passed to
  /// cache_manager::get() computes each value's weight. Do not set both max_weight and max_entries.
  std::optional<std::uint64_t> max_weight{};
  bool flushable = true;   ///< If false, cache_manager::flush_all() skips this cache.
  bool statistics = true;  ///< If false, cache::stats() returns zeros.
  /// If true, put() sends the new value to the other nodes instead of only invalidating their copies, and the last
  /// writer wins. Values that the loader returns are never sent. Use this mode for small values that rarely change. A
  /// receiving node falls back to invalidating the key if the value exceeds 64 KiB or the two nodes' serializers differ
  /// in schema_version. To check at compile time that the values have a serializer, pass coterie::by_copy to
  /// cache_manager::get() instead of setting this member.
  bool by_copy = false;
  friend bool operator==(const cache_settings&, const cache_settings&) = default;
};

/// The type of coterie::by_copy.
struct by_copy_t {
  explicit by_copy_t() = default;
};
/// Selects the overload of cache_manager::get() that copies values to other nodes and requires a serializer for them.
inline constexpr by_copy_t by_copy{};

/// The TTL and tags of one cache entry. To set them, pass a `per_entry` callback to cache_manager::get(). The cache
/// calls it for each value that is loaded, put or received from another node.
struct entry_options {
  /// This entry's TTL, counted from when the value was loaded or put. If cache_settings also sets an expiry, the entry
  /// expires at whichever time comes first.
  std::optional<ms> expire_after{};
  /// The entry's tags, such as "tenant 42". cache::remove_tagged() invalidates all entries that have a given tag.
  std::vector<std::string> marks{};
};

/// The statistics of one cache on this node, counted since the cache was created.
struct cache_stats {
  std::uint64_t hits = 0, misses = 0;
  std::uint64_t loads = 0, load_failures = 0;
  std::uint64_t evictions = 0;  ///< The number of entries evicted because the cache was full.
  /// The numbers of invalidations received from and sent to other nodes.
  std::uint64_t invalidations_in = 0, invalidations_out = 0;
  /// The number of loaded values that were not cached because the key was invalidated during the load.
  std::uint64_t stale_loads_dropped = 0;
};

/// Describes a change to a cache's contents on this node.
template <class K>
struct cache_event {
  /// The type of the change.
  enum class kind { added, updated, removed, evicted, expired, cleared };
  kind what = kind::added;
  std::optional<K> key;  ///< The affected key, or nullopt if the whole cache was cleared.
  bool remote = false;   ///< True if another node caused the change.
};

/// The entries of a cache that an invalidation applies to.
struct cache_selection {
  /// How the entries are selected.
  enum class kind { all, key, tag };
  kind what = kind::all;
  std::string name{};  ///< The serialized key or the tag. It is ignored if all entries are selected.
  /// Selects all entries.
  static cache_selection all() { return {}; }
  /// Selects one key, which may contain any bytes.
  static cache_selection key(std::string serialized) { return {kind::key, std::move(serialized)}; }
  /// Selects the entries that have the tag, which must be 1 to 255 bytes of printable UTF-8.
  static cache_selection tag(std::string tag) { return {kind::tag, std::move(tag)}; }
};

/// An event of cache_manager::watch().
struct cache_invalidation {
  /// Discard these entries, and do not store the result of any load of them that is in progress. If you do not track
  /// tags, treat a tag as all entries.
  cache_selection entries{};
  /// If false, invalidations may be missing, and cache_watch::is_fresh() is false too. Every event that changes this
  /// member selects all entries. It starts as true, so it does not imply that the node has a quorum.
  bool verified = false;
};

/// The subscription of cache_manager::watch(). Its destructor unregisters the callback, and blocks until a running call
/// has returned, unless the callback itself is the caller. Move-only. It may outlive its node.
class [[gnu::visibility("default"), nodiscard("discarding the watch cancels it")]] cache_watch {
 public:
  struct impl;
  /// Creates an empty watch, which is never fresh.
  cache_watch() noexcept = default;
  cache_watch(cache_watch &&) noexcept = default;
  cache_watch& operator=(cache_watch&&) noexcept = default;

  /// Returns true if the application may use its stored values. Call it before each lookup, and bypass the cache if it
  /// returns false. It is true only if the node is running and verified, has had contact with a quorum within
  /// `max_staleness`, and the callback has returned from every event that preceded that contact and from every change
  /// of `verified`. This also holds after a pause of the process and while the callback is blocked. Thread-safe. It
  /// reads a clock and takes no lock.
  [[nodiscard("false means that the values may be stale")]] bool is_fresh() const noexcept;

 private:
  friend struct detail::maker;
  explicit cache_watch(std::shared_ptr<impl> i) noexcept : impl_(std::move(i)) {}
  std::shared_ptr<impl> impl_;
};

namespace detail {

/// Moves the object at `source` into a shared value. The value's deleter is code of the *module*, the program or shared
/// library, that contains this function. A cache therefore uses its creator's factory, so that others can be unloaded.
using value_factory = std::shared_ptr<const void> (*)(const void* source);

template <class V>
std::shared_ptr<const void> make_value(const void* source) {
  return std::make_shared<const V>(std::move(*const_cast<V*>(static_cast<const V*>(source))));
}

/// Refers to an object that a cache may move from.
struct value_source {
  const void* object;
};

template <class V>
value_source source_of(std::type_identity_t<V>&& v) noexcept {
  return {std::addressof(v)};
}

struct config_cache;

/// The type-erased implementation of cache<K, V>, with serialized keys and opaque values.
class [[gnu::visibility("default")]] cache_core {
 public:
  using value = std::shared_ptr<const void>;
  struct happening {
    int what = 0;  ///< A value of cache_event::kind.
    std::optional<std::string> key;
    bool remote = false;
  };
  struct impl;
  explicit cache_core(std::shared_ptr<impl>) noexcept;

  /// The fast path of get(). Returns the cached value, or null if the caller must fall back to get().
  value find(std::string_view key) const;
  struct borrowed {
    const void* what = nullptr;
    void* loan = nullptr;
  };
  /// Looks up a cached value without incrementing its reference count. If the result's `what` is not null, it points to
  /// the value and stays valid until you pass the result's `loan` to give_back().
  borrowed borrow(std::string_view key) const noexcept;
  static void give_back(void* loan) noexcept;
  value get(const std::string& key, const std::function<value()>& load);
  /// Returns one value for each element of `keys`. To load the uncached keys, it calls `load` with their positions in
  /// `keys`.
  std::vector<value> get_all(const std::vector<std::string>& keys,
                             const std::function<std::vector<value>(const std::vector<std::size_t>&)>& load);
  value peek(const std::string& key) const;
  /// Constructs a value with the code of the cache's creator. Call it only during a load, or while holding a value.
  value construct(value_source) const;
  void put(const std::string& key, value_source);
  bool put_if_absent(const std::string& key, value_source);
  /// Replaces the key's value only if the cached value is still the same object as `expected`. Returns true if it did.
  bool replace_if(const std::string& key, const value& expected, value);
  /// Removes the key only if its cached value is still the same object as `expected`. Returns true if it did.
  bool remove_if(const std::string& key, const value& expected);
  bool remove(const std::string& key);
  void remove_all();
  void remove_tagged(std::string_view tag);
  void invalidate_and_wait(const std::string& key, ms timeout);
  void invalidate_and_wait(const std::string& key, ms timeout, std::error_code&);
  void invalidate_and_wait(const held_lock&, const std::string& key, ms timeout);
  void invalidate_and_wait(const held_lock&, const std::string& key, ms timeout, std::error_code&);
  async_call<void> async_invalidate(std::optional<held_lock> by, std::string key, ms timeout);
  std::vector<std::string> keys() const;
  cache_stats stats() const;
  const std::string& name() const noexcept;
  subscription on_event(std::function<void(const happening&)>, executor);
  /// Returns a type-erased pointer to the cache's loader function. cache<K, V> casts it back to its std::function type.
  const void* loader() const noexcept;

 private:
  std::shared_ptr<impl> impl_;
};

/// A scope guard that keeps a borrowed cache value alive.
template <class V>
class cache_loan {
 public:
  explicit cache_loan(cache_core::borrowed b) noexcept : borrowed_(b) {}
  ~cache_loan() {
    if (borrowed_.what != nullptr) cache_core::give_back(borrowed_.loan);
  }
  cache_loan(const cache_loan&) = delete;
  cache_loan& operator=(const cache_loan&) = delete;
  const V* get() const noexcept { return static_cast<const V*>(borrowed_.what); }

 private:
  cache_core::borrowed borrowed_;
};

/// Type-erased callbacks that let the compiled library load, weigh and serialize the values of a cache<K, V>.
struct cache_types {
  std::type_index type;
  std::shared_ptr<const void> loader;
  std::function<cache_core::value(const std::string& key, const cache_core::value& old)> reload;
  std::function<std::uint64_t(const std::string& key, const void* value)> weigh{};
  bool one_key = false;
  // The following members are set only if the value type has a serializer.
  std::uint32_t schema = 0;
  void (*encode)(const void* value, bytes& out) = nullptr;
  cache_core::value (*decode)(std::span<const std::byte>) = nullptr;
};

using terms_function = std::function<entry_options(const std::string& key, const void* value)>;

template <class K>
std::string encode_key(const K& key) {
  if constexpr (std::same_as<K, std::string>) {
    return key;
  } else {
    bytes out;
    default_serializer<K>{}.encode(key, out);
    return std::string(text_of(out));
  }
}
/// Calls `f` with the serialized key. Does not allocate for string and integer keys.
template <class K, class F>
auto with_key(const K& key, F f) {
  if constexpr (std::same_as<K, std::string>) {
    return f(std::string_view(key));
  } else if constexpr (std::integral<K> && !std::same_as<K, bool>) {
    std::array<char, 24> text;
    using wide = std::conditional_t<std::is_signed_v<K>, std::int64_t, std::uint64_t>;
    const auto end = std::to_chars(text.data(), text.data() + text.size(), static_cast<wide>(key)).ptr;
    return f(std::string_view(text.data(), static_cast<std::size_t>(end - text.data())));
  } else {
    return f(std::string_view(encode_key(key)));
  }
}
template <class K>
K decode_key(const std::string& key) {
  return default_serializer<K>{}.decode(std::as_bytes(std::span(key.data(), key.size())));
}

}  // namespace detail

/// A handle to a read-through cache. All handles with the same name refer to the same cache. Values are immutable and
/// shared. Thread-safe. Calls that can load, store or invalidate values fail with errc::closed after the node has
/// stopped, and after cache_manager::remove().
///
/// A write or removal that returns without an error takes effect on the other nodes, even if this node is stopping or
/// leaving. Shortly before the node ends, these calls start to fail with errc::closed, and the other nodes may then
/// keep the old value. Where you cannot throw, use the std::error_code overload of cache_manager::invalidate().
///
/// Each node stores its own entries. Writes and removals also invalidate the key on the other nodes, but wait for those
/// nodes only if cache_settings::synchronous is set. If too many invalidations are waiting to be sent, the other nodes
/// clear their whole cache instead of individual keys. Calls still succeed in that case.
///
/// After a key has been invalidated on a node, a new get() on that node never returns the result of a load that began
/// before the invalidation.
template <class K, class V>
class cache {
 public:
  /// Returns the key's value, calling the loader on a miss. Concurrent callers share one load. If the loader throws,
  /// all of them receive the exception and nothing is cached. If the loader calls get() for the key that it is loading,
  /// that call fails with errc::in_callback.
  std::shared_ptr<const V> get(const K& key) {
    if (auto v = detail::with_key(key, [&](std::string_view k) { return core_.find(k); })) return cast(std::move(v));
    return cast(core_.get(detail::encode_key(key), [&]() -> detail::cache_core::value {
      return core_.construct(
          detail::source_of<V>((*static_cast<const std::function<V(const K&)>*>(core_.loader()))(key)));
    }));
  }
  /// Calls `f` with the key's value, loading it on a miss, and returns the result of `f`. This is faster than get()
  /// because it avoids reference counting. The value stays valid until `f` returns or throws, even if the entry is
  /// removed. If `f` returns a reference, the result is copied. `f` runs on this thread with no lock held, so it may
  /// block and use any cache. This handle must outlive the call.
  template <std::invocable<const V&> F>
  auto visit(const K& key, F&& f) {
    const detail::cache_loan<V> loan(detail::with_key(key, [&](std::string_view k) { return core_.borrow(k); }));
    if (const auto* v = loan.get()) [[likely]]
      return std::invoke(std::forward<F>(f), *v);
    return std::invoke(std::forward<F>(f), *get(key));
  }
  /// Returns the values of several keys, in the same order. All missing keys are passed to a single call of `load`,
  /// which must return one value per key, in order. Fails with errc::bad_argument if it returns a different number.
  std::vector<std::shared_ptr<const V>> get_all(const std::vector<K>& keys,
                                                const std::function<std::vector<V>(const std::vector<K>&)>& load) {
    std::vector<std::shared_ptr<const V>> r;
    for (const auto& v : find_or_load(keys, load)) r.push_back(cast(v));
    return r;
  }
  /// Returns the cached value, or null on a miss. Does not call the loader or count as an access.
  std::shared_ptr<const V> peek(const K& key) const { return cast(core_.peek(detail::encode_key(key))); }
  /// Returns true if the key is cached on this node.
  bool contains(const K& key) const { return peek(key) != nullptr; }

  /// Stores the value on this node and invalidates the key on the other nodes. If cache_settings::by_copy is set, the
  /// other nodes receive the value instead.
  void put(const K& key, V v) { core_.put(detail::encode_key(key), detail::source_of<V>(std::move(v))); }
  /// Stores the value as put() does, unless the key is already cached on this node. Returns true if it was stored.
  bool put_if_absent(const K& key, V v) {
    return core_.put_if_absent(detail::encode_key(key), detail::source_of<V>(std::move(v)));
  }
  /// Stores `v` as put() does, but only if this node's cached value equals `expected`. Returns true if `v` was stored.
  bool replace(const K& key, const V& expected, V v) requires std::equality_comparable<V> {
    const auto encoded = detail::encode_key(key);
    auto now = core_.peek(encoded);
    if (!now) return false;
    const auto fresh = core_.construct(detail::source_of<V>(std::move(v)));
    for (; now && *cast(now) == expected; now = core_.peek(encoded))
      if (core_.replace_if(encoded, now, fresh)) return true;
    return false;
  }

  /// Invalidates the key on this node immediately and on the other nodes asynchronously. A node that misses the
  /// invalidation catches up within about 2 s of being reachable again. Returns true if the key was cached on this
  /// node. Commit the change to your database before you call this function; otherwise a concurrent load could cache
  /// the old value again.
  bool remove(const K& key) { return core_.remove(detail::encode_key(key)); }
  /// Invalidates the key only if this node's cached value equals `expected`. Returns true if the key was invalidated.
  bool remove(const K& key, const V& expected) requires std::equality_comparable<V> {
    const auto encoded = detail::encode_key(key);
    for (;;) {
      const auto now = core_.peek(encoded);
      if (!now || !(*cast(now) == expected)) return false;
      if (core_.remove_if(encoded, now)) return true;
    }
  }
  /// Invalidates all entries of this cache on all nodes.
  void remove_all() { core_.remove_all(); }
  /// Invalidates all entries that have the tag (see entry_options) on all nodes. If cache_settings::by_copy is set, or
  /// no `per_entry` callback was passed to cache_manager::get(), the cache does not track tags and this call clears all
  /// of its entries. Fails with errc::bad_name unless the tag is 1 to 255 bytes of printable UTF-8.
  void remove_tagged(std::string_view tag) { core_.remove_tagged(tag); }
  /// Invalidates the key and blocks until every working member has applied the invalidation, which needs a quorum (see
  /// docs/services/caches.md). Fails with errc::indeterminate after `timeout`, and with errc::limit if 65,536 calls are
  /// already pending on this node; in both cases the invalidation takes effect on this node, and reaches the others
  /// later. Fails with errc::closed if the node ends before all have confirmed it, and with errc::in_callback on the
  /// node's callback thread.
  void invalidate_and_wait(const K& key, ms timeout = ms(5'000)) {
    core_.invalidate_and_wait(detail::encode_key(key), timeout);
  }
  void invalidate_and_wait(const K& key, ms timeout, std::error_code& ec) {
    core_.invalidate_and_wait(detail::encode_key(key), timeout, ec);
  }
  /// Invalidates the key and waits like the overloads above. `by` is a lock that the caller must still hold. If that
  /// lock has been released or lost, the call fails with errc::lock_lost and invalidates nothing. Without a quorum, it
  /// cannot check the lock, so it invalidates the key only on this node.
  void invalidate_and_wait(const held_lock& by, const K& key, ms timeout = ms(5'000)) {
    core_.invalidate_and_wait(by, detail::encode_key(key), timeout);
  }
  void invalidate_and_wait(const held_lock& by, const K& key, ms timeout, std::error_code& ec) {
    core_.invalidate_and_wait(by, detail::encode_key(key), timeout, ec);
  }
  /// Invalidates the key asynchronously, and completes when every working member has applied it. Fails with
  /// errc::indeterminate if `timeout` elapses first. See invalidate_and_wait() for other errors. The overloads that
  /// take a completion token require coterie/asio.hpp.
  async_call<void> async_invalidate(const K& key, ms timeout) {
    return core_.async_invalidate({}, detail::encode_key(key), timeout);
  }
  async_call<void> async_invalidate(const held_lock& by, const K& key, ms timeout) {
    return core_.async_invalidate(by, detail::encode_key(key), timeout);
  }
  auto async_invalidate(const K& key, any_duration timeout, auto token) {
    return async_invalidate(key, timeout)(std::move(token));
  }
  auto async_invalidate(const held_lock& by, const K& key, any_duration timeout, auto token) {
    return async_invalidate(by, key, timeout)(std::move(token));
  }

  /// Returns the keys that are cached on this node, in no particular order.
  std::vector<K> keys() const {
    std::vector<K> r;
    for (const auto& k : core_.keys()) r.push_back(detail::decode_key<K>(k));
    return r;
  }
  /// Returns the cache's statistics on this node, such as hits and misses, counted since the cache was created.
  cache_stats stats() const { return core_.stats(); }
  /// Returns the name of the cache.
  const std::string& name() const noexcept { return core_.name(); }

  /// Calls `f` for every change to the cache's contents on this node. An expiry is reported when the cache detects it,
  /// which can be after the expiry time.
  subscription on_event(std::function<void(const cache_event<K>&)> f, executor on = {}) {
    return core_.on_event(
        [f = std::move(f)](const detail::cache_core::happening& h) {
          cache_event<K> e{static_cast<typename cache_event<K>::kind>(h.what), std::nullopt, h.remote};
          if (h.key) e.key = detail::decode_key<K>(*h.key);
          f(e);
        },
        std::move(on));
  }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  void invalidate_and_wait(const K& key, detail::inexact_duration timeout) {
    invalidate_and_wait(key, timeout.rounded);
  }
  void invalidate_and_wait(const K& key, detail::inexact_duration timeout, std::error_code& ec) {
    invalidate_and_wait(key, timeout.rounded, ec);
  }
  void invalidate_and_wait(const held_lock& by, const K& key, detail::inexact_duration timeout) {
    invalidate_and_wait(by, key, timeout.rounded);
  }
  void invalidate_and_wait(const held_lock& by, const K& key, detail::inexact_duration timeout, std::error_code& ec) {
    invalidate_and_wait(by, key, timeout.rounded, ec);
  }
  async_call<void> async_invalidate(const K& key, detail::inexact_duration timeout) {
    return async_invalidate(key, timeout.rounded);
  }
  async_call<void> async_invalidate(const held_lock& by, const K& key, detail::inexact_duration timeout) {
    return async_invalidate(by, key, timeout.rounded);
  }

 private:
  friend class cache_manager;
  explicit cache(detail::cache_core core) : core_(std::move(core)) {}
  std::vector<detail::cache_core::value> find_or_load(
      const std::vector<K>& keys, const std::function<std::vector<V>(const std::vector<K>&)>& load) {
    std::vector<std::string> encoded;
    for (const auto& k : keys) encoded.push_back(detail::encode_key<K>(k));
    return core_.get_all(encoded, [&](const std::vector<std::size_t>& places) {
      std::vector<K> absent;
      for (const auto i : places) absent.push_back(keys[i]);
      auto loaded = load(absent);
      if (loaded.size() != absent.size())
        throw error(make_error_code(errc::bad_argument), "the get_all loader must return exactly one value per key");
      std::vector<detail::cache_core::value> values;
      for (std::size_t i = 0; i < loaded.size(); ++i)
        values.push_back(core_.construct(detail::source_of<V>(std::move(loaded[i]))));
      return values;
    });
  }
  static std::shared_ptr<const V> cast(detail::cache_core::value v) {
    return std::static_pointer_cast<const V>(std::move(v));
  }
  detail::cache_core core_;
};

/// The requirements for a local_cache key: operator== and std::hash.
template <class K>
concept hashable = std::equality_comparable<K> && requires(const K& key) {
  { std::hash<K>()(key) } -> std::convertible_to<std::size_t>;
};

/// A read-through cache that is private to this node. It works like coterie::cache<K, V>, but its keys need std::hash
/// and operator== instead of a serializer. Keys with the same hash evict each other. Thread-safe.
template <hashable K, class V>
class local_cache {
 public:
  /// Returns the key's value, calling the loader on a miss. See cache::get().
  std::shared_ptr<const V> get(const K& key) {
    const place at(key);
    for (;;) {
      auto e = core_.find(at.text());
      if (!e)
        e = core_.get(std::string(at.text()), [&]() -> detail::cache_core::value {
          entry loaded{key, (*static_cast<const std::function<V(const K&)>*>(core_.loader()))(key)};
          return core_.construct(detail::source_of<entry>(std::move(loaded)));
        });
      if (auto v = value_of(e, key)) return v;
      core_.remove_if(std::string(at.text()), e);  // The entry belongs to a different key with the same hash.
    }
  }
  /// Calls `f` with the key's value, loading it on a miss, and returns the result of `f`. This is faster than get()
  /// because it avoids reference counting. The value stays valid until `f` returns.
  template <std::invocable<const V&> F>
  auto visit(const K& key, F&& f) {
    if (const detail::cache_loan<entry> loan(core_.borrow(place(key).text())); loan.get() && loan.get()->key == key)
      return std::invoke(std::forward<F>(f), loan.get()->value);
    return std::invoke(std::forward<F>(f), *get(key));
  }
  /// Returns the cached value, or null on a miss. Does not call the loader.
  std::shared_ptr<const V> peek(const K& key) const {
    return value_of(core_.peek(std::string(place(key).text())), key);
  }
  /// Returns true if the key is cached.
  bool contains(const K& key) const { return peek(key) != nullptr; }
  /// Stores the value, replacing any cached value of the key.
  void put(const K& key, V v) {
    core_.put(std::string(place(key).text()), detail::source_of<entry>(entry{key, std::move(v)}));
  }
  /// Invalidates the key. Returns true if it was cached.
  bool remove(const K& key) {
    const bool was_here = contains(key);
    core_.remove(std::string(place(key).text()));
    return was_here;
  }
  /// Invalidates all entries.
  void remove_all() { core_.remove_all(); }
  /// Invalidates all entries that have the tag. See cache::remove_tagged().
  void remove_tagged(std::string_view tag) { core_.remove_tagged(tag); }
  /// Returns the cached keys, in no particular order.
  std::vector<K> keys() const {
    std::vector<K> r;
    for (const auto& at : core_.keys())
      if (const auto e = core_.peek(at)) r.push_back(static_cast<const entry*>(e.get())->key);
    return r;
  }
  /// Returns the cache's statistics, such as hits and misses, counted since the cache was created.
  cache_stats stats() const { return core_.stats(); }
  /// Returns the name of the cache.
  const std::string& name() const noexcept { return core_.name(); }

 private:
  friend class cache_manager;
  explicit local_cache(detail::cache_core core) : core_(std::move(core)) {}
  struct entry {
    K key;
    V value;
  };
  /// The hash of a key, which serves as the key in the underlying cache_core.
  class place {
   public:
    explicit place(const K& key) : hash_(std::hash<K>()(key)) {}
    std::string_view text() const noexcept { return {reinterpret_cast<const char*>(&hash_), sizeof hash_}; }

   private:
    std::size_t hash_;
  };
  static std::shared_ptr<const V> value_of(const detail::cache_core::value& v, const K& key) {
    const auto* e = static_cast<const entry*>(v.get());
    return e != nullptr && e->key == key ? std::shared_ptr<const V>(v, &e->value) : nullptr;
  }
  detail::cache_core core_;
};

/// A cache for a single value. Each node loads the value on first use, and reset() invalidates it on all nodes.
/// Thread-safe.
template <class V>
class cached_reference {
 public:
  /// Returns the value, loading it if it is not cached. See cache::get().
  std::shared_ptr<const V> get() {
    if (auto v = core_.find({})) return cast(std::move(v));
    return cast(core_.get({}, [&]() -> detail::cache_core::value {
      return core_.construct(detail::source_of<V>((*static_cast<const std::function<V()>*>(core_.loader()))()));
    }));
  }
  /// Calls `f` with the value, loading it if necessary, and returns the result of `f`. This is faster than get()
  /// because it avoids reference counting. The value stays valid until `f` returns.
  template <std::invocable<const V&> F>
  auto visit(F&& f) {
    const detail::cache_loan<V> loan(core_.borrow({}));
    if (const auto* v = loan.get()) [[likely]]
      return std::invoke(std::forward<F>(f), *v);
    return std::invoke(std::forward<F>(f), *get());
  }
  /// Returns the cached value, or null if there is none. Does not load it.
  std::shared_ptr<const V> peek() const { return cast(core_.peek({})); }
  /// Invalidates the value on this node immediately and on the other nodes asynchronously, like cache::remove().
  void reset() { core_.remove_all(); }

 private:
  friend class cache_manager;
  friend struct detail::config_cache;
  explicit cached_reference(detail::cache_core core) : core_(std::move(core)) {}
  static std::shared_ptr<const V> cast(detail::cache_core::value v) {
    return std::static_pointer_cast<const V>(std::move(v));
  }
  detail::cache_core core_;
};

/// Creates and manages the caches of a node. Obtain it from node::caches(). Thread-safe.
class [[gnu::visibility("default")]] cache_manager {
 public:
  struct impl;

  /// Returns the named cache, creating it on the first call. The cache keeps the callbacks of that call until remove(),
  /// and later calls ignore theirs. Invalidations reach the caches with the same name on all other nodes, unless
  /// cache_settings::local is set.
  ///
  /// `loader` runs on the thread that calls cache::get(). It may block and may run concurrently for different keys.
  /// `weigher` returns a value's weight (counted as at least 1) for cache_settings::max_weight. `per_entry` returns an
  /// entry's TTL and tags. `S` serializes values for cache_settings::by_copy.
  ///
  /// Fails with errc::exists if the cache was created with other types or settings, errc::limit if the node has 1,024
  /// non-local caches, and errc::bad_argument for invalid settings. It can also fail with errc::bad_name, errc::closed
  /// or errc::in_callback.
  template <class K, class V, class S = default_serializer<V>>
  requires serializer_for<default_serializer<K>, K> cache<K, V> get(
      std::string_view name, std::function<V(const K&)> loader, cache_settings settings = {},
      std::function<std::uint64_t(const K&, const V&)> weigher = {},
      std::function<entry_options(const K&, const V&)> per_entry = {}) {
    const auto load = std::make_shared<const std::function<V(const K&)>>(std::move(loader));
    detail::cache_types t{typeid(cache<K, V>), load, [load](const std::string& key, const detail::cache_core::value&) {
                            return std::make_shared<const V>((*load)(detail::decode_key<K>(key)));
                          }};
    if (weigher)
      t.weigh = [w = std::move(weigher)](const std::string& key, const void* v) {
        return w(detail::decode_key<K>(key), *static_cast<const V*>(v));
      };
    if constexpr (serializer_for<S, V>) {
      t.schema = S::schema_version;
      t.encode = [](const void* v, bytes& out) { S().encode(*static_cast<const V*>(v), out); };
      t.decode = [](std::span<const std::byte> in) -> detail::cache_core::value {
        return std::make_shared<const V>(S().decode(in));
      };
    }
    detail::terms_function of_entry;
    if (per_entry)
      of_entry = [f = std::move(per_entry)](const std::string& key, const void* v) {
        return f(detail::decode_key<K>(key), *static_cast<const V*>(v));
      };
    return cache<K, V>(open(name, std::move(t), settings, std::move(of_entry), &detail::make_value<V>));
  }
  /// Returns the named cache with cache_settings::by_copy enabled. The call does not compile unless `S` is a serializer
  /// for `V`, whereas the overload above reports that mistake at run time with errc::bad_argument.
  template <class K, class V, class S = default_serializer<V>>
  requires serializer_for<default_serializer<K>, K> && serializer_for<S, V> cache<K, V> get(
      by_copy_t, std::string_view name, std::function<V(const K&)> loader, cache_settings settings = {},
      std::function<std::uint64_t(const K&, const V&)> weigher = {},
      std::function<entry_options(const K&, const V&)> per_entry = {}) {
    settings.by_copy = true;
    return get<K, V, S>(name, std::move(loader), settings, std::move(weigher), std::move(per_entry));
  }
  /// Returns the named node-local cache, creating it on the first call. The cache never sends or receives
  /// invalidations, regardless of `settings.local`, so its keys need no serializer. See get() for the parameters and
  /// errors.
  template <hashable K, class V>
  local_cache<K, V> local(std::string_view name, std::function<V(const K&)> loader, cache_settings settings = {},
                          std::function<std::uint64_t(const K&, const V&)> weigher = {},
                          std::function<entry_options(const K&, const V&)> per_entry = {}) {
    using entry = typename local_cache<K, V>::entry;
    const auto load = std::make_shared<const std::function<V(const K&)>>(std::move(loader));
    detail::cache_types t{typeid(local_cache<K, V>), load,
                          [load](const std::string&, const detail::cache_core::value& old) {
                            const auto& key = static_cast<const entry*>(old.get())->key;
                            return std::make_shared<const entry>(entry{key, (*load)(key)});
                          }};
    if (weigher)
      t.weigh = [w = std::move(weigher)](const std::string&, const void* v) {
        const auto& e = *static_cast<const entry*>(v);
        return w(e.key, e.value);
      };
    settings.local = true;
    detail::terms_function of_entry;
    if (per_entry)
      of_entry = [f = std::move(per_entry)](const std::string&, const void* v) {
        const auto& e = *static_cast<const entry*>(v);
        return f(e.key, e.value);
      };
    return local_cache<K, V>(open(name, std::move(t), settings, std::move(of_entry), &detail::make_value<entry>));
  }
  /// Returns the named single-value cache, creating it on the first call. The cache calls `supplier` to load the value
  /// whenever it is needed and not cached. See get() for errors.
  template <class V>
  cached_reference<V> reference(std::string_view name, std::function<V()> supplier, cache_settings settings = {}) {
    return cached_reference<V>(
        open(name, reference_types<V>(std::move(supplier)), settings, {}, &detail::make_value<V>));
  }

  /// Removes the named cache from this node, and returns false if there is none. Call it before you destroy anything
  /// that the cache's callbacks use, or unload their code. Other nodes are not affected.
  ///
  /// The call blocks until running loads, refreshes and listeners have returned. It then destroys the cache's
  /// callbacks, listeners and values, except for values that the application still holds. Existing handles fail with
  /// errc::closed, and the name can be used for a new cache. Fails with errc::in_callback if called from one of this
  /// cache's own callbacks. It also works after the node has stopped.
  bool remove(std::string_view name);
  bool remove(std::string_view name, std::error_code&);
  /// Clears all caches on this node, except those with cache_settings::flushable set to false. Other nodes are not
  /// affected.
  void flush_all();
  /// Returns the names of this node's caches.
  std::vector<std::string> names() const;

  /// Calls `f` with every invalidation of the named cache, including this node's own, for an application that stores
  /// the values itself and checks cache_watch::is_fresh() before it reads them. No invalidation waits for `f`. The
  /// first event selects all entries. So does the next one after `f` has thrown an exception, or has fallen 1,024
  /// invalidations or 256 KiB behind.
  ///
  /// The cache becomes unverified after `max_staleness` (see cache_settings::max_staleness), and when the node ends.
  /// Needs no quorum, and may be called from a callback. Fails with errc::bad_name, errc::bad_argument or errc::closed,
  /// or with errc::limit if the node has 1,024 non-local caches.
  cache_watch watch(std::string_view name, std::function<void(const cache_invalidation&)> f,
                    any_duration max_staleness = ms(2'000), executor = {});
  /// Invalidates entries of the named cache on all nodes, without blocking. The cache need not be open on this node.
  /// Unlike cache::remove(), the call is asynchronous on this node too. Fails with errc::bad_name, with errc::limit if
  /// the key is too long, and with errc::closed from the last step of the node's stop or leave on. Until then, the
  /// invalidation takes effect.
  void invalidate(std::string_view name, const cache_selection&);
  void invalidate(std::string_view name, const cache_selection&, std::error_code&);
  /// Invalidates entries as invalidate() does, and blocks until every working member has applied it. See
  /// cache::invalidate_and_wait() for further errors.
  void invalidate_and_wait(std::string_view name, const cache_selection&, any_duration timeout = ms(5'000));
  void invalidate_and_wait(std::string_view name, const cache_selection&, any_duration timeout, std::error_code&);
  /// The asynchronous form of invalidate_and_wait(). The overload that takes a completion token requires
  /// coterie/asio.hpp.
  async_call<void> async_invalidate(std::string_view name, const cache_selection&, any_duration timeout);
  auto async_invalidate(std::string_view name, const cache_selection& entries, any_duration timeout, auto token) {
    return async_invalidate(name, entries, timeout)(std::move(token));
  }

 private:
  friend struct detail::maker;
  friend struct detail::config_cache;
  explicit cache_manager(std::shared_ptr<impl>) noexcept;
  template <class V>
  static detail::cache_types reference_types(std::function<V()> supplier) {
    const auto load = std::make_shared<const std::function<V()>>(std::move(supplier));
    detail::cache_types t{
        typeid(cached_reference<V>), load,
        [load](const std::string&, const detail::cache_core::value&) { return std::make_shared<const V>((*load)()); }};
    t.one_key = true;
    return t;
  }
  detail::cache_core open(std::string_view name, detail::cache_types, const cache_settings&, detail::terms_function,
                          detail::value_factory);
  /// Returns a local cache that only callers with the same `module_id` share. It is removed with its last handle.
  detail::cache_core open_in_module(const void* module_id, std::string_view name, detail::cache_types,
                                    detail::value_factory);
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie
