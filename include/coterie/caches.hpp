// Caches: values computed and kept by each node for itself, and forgotten on all nodes when one of them says so.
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

/// How long a cache keeps what. Give it an expiry or a limit: a cache with neither grows with its keys, which is a
/// warning in the log, and counted in the metrics. Other nodes should give it the same, else that is an event.
struct cache_settings {
  std::optional<std::size_t> max_entries{};  ///< above it one goes that is seldom asked for
  std::optional<ms> expire_after_access{};   ///< since the last get or put
  std::optional<ms> expire_after_write{};    ///< since it was loaded or put
  bool local = false;                        ///< the cache is this node's alone: nothing is sent or received
  bool synchronous = false;  ///< put, remove, ... wait until every live node has applied them; see invalidate_and_wait
  /// A node that has heard no majority for so long, or lacks an invalidation, may miss what others invalidate. Until
  /// that is over its cache keeps nothing, and each get loads. At least 500 ms.
  ms max_staleness{2'000};
  bool serve_unverified = false;  ///< then it goes on with what it has
  /// A get of a value as old as that gives it, and has it loaded again by a thread of the node.
  std::optional<ms> refresh_after_write{};
  std::optional<std::uint64_t> max_weight{};  ///< total weight of all values, by the weigher; instead of max_entries
  bool flushable = true;                      ///< false: cache_manager::flush_all leaves it alone
  bool statistics = true;                     ///< false: stats() are all zero
  /// What is put goes to the other nodes, which keep it too; what a node loads stays there. Of several puts at once the
  /// latest stays, on all nodes. For small values that are seldom changed: of those above 64 KiB, or of another
  /// schema_version than a node has, that node only forgets what it had.
  bool by_copy = false;
  friend bool operator==(const cache_settings&, const cache_settings&) = default;
};

struct entry_terms;
/// What one entry has of its own. A function of the host says it of each value that is loaded, put or copied.
using entry_options = entry_terms;
/// Older name of entry_options.
struct entry_terms {
  /// Since it was loaded or put. What cache_settings says holds, too: the first end counts.
  std::optional<ms> expire_after{};
  std::vector<std::string> marks{};  ///< for cache::remove_marked, as "space 42"
};

/// What happened in a cache of this node since it was created.
struct cache_stats {
  std::uint64_t hits = 0, misses = 0;
  std::uint64_t loads = 0, load_failures = 0;
  std::uint64_t evictions = 0;  ///< by max_entries
  std::uint64_t invalidations_in = 0, invalidations_out = 0;
  std::uint64_t stale_loads_dropped = 0;  ///< loaded values not kept, because of an invalidation in between
};

/// A change of this node's contents.
template <class K>
struct cache_event {
  /// What can happen.
  enum class kind { added, updated, removed, evicted, expired, cleared };
  kind what = kind::added;
  std::optional<K> key;  ///< nothing for cleared
  bool remote = false;   ///< another node asked for it
};

namespace detail {

/// A cache without its types: keys are encoded, values are opaque. What is behind cache<K, V>.
class [[gnu::visibility("default")]] cache_core {
 public:
  using value = std::shared_ptr<const void>;
  struct happening {
    int what = 0;  ///< cache_event::kind
    std::optional<std::string> key;
    bool remote = false;
  };
  struct impl;
  explicit cache_core(std::shared_ptr<impl>) noexcept;

  /// As get, of a value that is there. Null: get knows.
  value find(std::string_view key) const;
  struct borrowed {
    const void* what = nullptr;
    void* loan = nullptr;
  };
  /// As find, without a reference. What is not null stays until its loan is given back.
  borrowed borrow(std::string_view key) const noexcept;
  static void give_back(void* loan) noexcept;
  value get(const std::string& key, const std::function<value()>& load);
  /// `load` gets the places in `keys` of those that are absent.
  std::vector<value> get_all(const std::vector<std::string>& keys,
                             const std::function<std::vector<value>(const std::vector<std::size_t>&)>& load);
  value peek(const std::string& key) const;
  void put(const std::string& key, value);
  bool put_if_absent(const std::string& key, value);
  /// Only while the value is this very object.
  bool replace_if(const std::string& key, const value& expected, value);
  bool remove_if(const std::string& key, const value& expected);
  bool remove(const std::string& key);
  void remove_all();
  void remove_marked(std::string_view mark);
  void invalidate_and_wait(const std::string& key, ms timeout);
  void invalidate_and_wait(const std::string& key, ms timeout, std::error_code&);
  void invalidate_and_wait(const held_lock&, const std::string& key, ms timeout);
  void invalidate_and_wait(const held_lock&, const std::string& key, ms timeout, std::error_code&);
  async_call<void> async_invalidate(std::optional<held_lock> by, std::string key, ms timeout);
  std::vector<std::string> keys() const;
  cache_stats stats() const;
  const std::string& name() const noexcept;
  subscription on_event(std::function<void(const happening&)>, executor);
  /// The loader of whoever created the cache first, of the type that the handle knows.
  const void* loader() const noexcept;

 private:
  std::shared_ptr<impl> impl_;
};

/// A borrowed value, until the end of a scope.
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

/// What only the headers know of a cache.
struct cache_types {
  std::type_index type;
  std::shared_ptr<const void> loader;
  std::function<cache_core::value(const std::string& key, const cache_core::value& old)> reload;
  std::function<std::uint64_t(const std::string& key, const void* value)> weigh{};
  bool one_key = false;
  // Only values with a serializer use these.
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
/// f(what encode_key gives). Strings and integers need no memory for that.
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

/// A cache that loads what it lacks. A handle: copies, and others got by the same name, are the same cache.
/// Thread-safe. Values are immutable and shared. Everything here works on this node's contents; removing and putting
/// also make the other nodes forget the key. Only with cache_settings::synchronous do put and remove wait. Without it
/// they are never refused for being too many: the others then forget the whole cache instead of its keys.
///
/// A get that begins after a remove has returned (here), or was applied (on another node), never gives a value whose
/// load began before it. Fails with closed once the node has stopped.
template <class K, class V>
class cache {
 public:
  /// The value; loads it when it is absent, once for all callers at a time. What the loader throws is thrown to all of
  /// them and nothing is kept. A loader that gets its own key again fails with in_callback.
  std::shared_ptr<const V> get(const K& key) {
    if (auto v = detail::with_key(key, [&](std::string_view k) { return core_.find(k); })) return cast(std::move(v));
    return cast(core_.get(detail::encode_key(key), [&]() -> detail::cache_core::value {
      return std::make_shared<const V>((*static_cast<const std::function<V(const K&)>*>(core_.loader()))(key));
    }));
  }
  /// As `f(*get(key))`, but quicker, for no reference is counted. The value stays until `f` returns or throws, whatever
  /// becomes of its entry; a reference that `f` returns is copied. `f` runs on this thread and holds no lock: it may
  /// wait, and use any cache. This handle has to outlive the call.
  template <std::invocable<const V&> F>
  auto visit(const K& key, F&& f) {
    const detail::cache_loan<V> loan(detail::with_key(key, [&](std::string_view k) { return core_.borrow(k); }));
    if (const auto* v = loan.get()) [[likely]]
      return std::invoke(std::forward<F>(f), *v);
    return std::invoke(std::forward<F>(f), *get(key));
  }
  /// Those of several keys, in their order. What is absent is loaded by one call of `load`, which gives a value for
  /// each key that it gets, in the same order; else it fails with bad_argument.
  std::vector<std::shared_ptr<const V>> get_all(const std::vector<K>& keys,
                                                const std::function<std::vector<V>(const std::vector<K>&)>& load) {
    std::vector<std::string> encoded;
    for (const auto& k : keys) encoded.push_back(detail::encode_key<K>(k));
    const auto found = core_.get_all(encoded, [&](const std::vector<std::size_t>& places) {
      std::vector<K> absent;
      for (const auto i : places) absent.push_back(keys[i]);
      auto loaded = load(absent);
      if (loaded.size() != absent.size())
        throw error(make_error_code(errc::bad_argument), "a loader gave another number of values than it got keys");
      std::vector<detail::cache_core::value> values;
      for (std::size_t i = 0; i < loaded.size(); ++i) values.push_back(std::make_shared<const V>(std::move(loaded[i])));
      return values;
    });
    std::vector<std::shared_ptr<const V>> r;
    for (const auto& v : found) r.push_back(cast(v));
    return r;
  }
  /// The value if it is there. Does not load, and does not count as access.
  std::shared_ptr<const V> peek(const K& key) const { return cast(core_.peek(detail::encode_key(key))); }
  bool contains(const K& key) const { return peek(key) != nullptr; }

  /// Sets it here; the others forget theirs.
  void put(const K& key, V v) { core_.put(detail::encode_key(key), std::make_shared<const V>(std::move(v))); }
  /// Only if it is absent here; true when it was set.
  bool put_if_absent(const K& key, V v) {
    return core_.put_if_absent(detail::encode_key(key), std::make_shared<const V>(std::move(v)));
  }
  /// Only if this value is here; true when it was replaced.
  bool replace(const K& key, const V& expected, V v) requires std::equality_comparable<V> {
    const auto encoded = detail::encode_key(key);
    const auto fresh = std::make_shared<const V>(std::move(v));
    for (;;) {
      const auto now = core_.peek(encoded);
      if (!now || !(*cast(now) == expected)) return false;
      if (core_.replace_if(encoded, now, fresh)) return true;
    }
  }

  /// Forgets the key here before it returns, and on all other nodes soon after (one message; a lost one is found and
  /// repaired within about 2 s of contact). True when it was here. Remove after the change is committed, never before.
  bool remove(const K& key) { return core_.remove(detail::encode_key(key)); }
  /// Only if this value is here.
  bool remove(const K& key, const V& expected) requires std::equality_comparable<V> {
    const auto encoded = detail::encode_key(key);
    for (;;) {
      const auto now = core_.peek(encoded);
      if (!now || !(*cast(now) == expected)) return false;
      if (core_.remove_if(encoded, now)) return true;
    }
  }
  /// Forgets everything, everywhere.
  void remove_all() { core_.remove_all(); }
  /// As remove, for all entries with that mark (entry_options), which has 1 to 255 bytes of printable UTF-8 (bad_name).
  /// A cache by_copy forgets everything, and so does a node whose cache knows no marks.
  void remove_tagged(std::string_view tag) { core_.remove_marked(tag); }
  /// Older name of remove_tagged().
  void remove_marked(std::string_view tag) { remove_tagged(tag); }
  /// remove, and returns once every live node has applied it. Fails with indeterminate when that takes longer, and with
  /// limit when 65 536 calls wait for this node already (both go on by themselves), in_callback.
  void invalidate_and_wait(const K& key, ms timeout = ms(5'000)) {
    core_.invalidate_and_wait(detail::encode_key(key), timeout);
  }
  void invalidate_and_wait(const K& key, ms timeout, std::error_code& ec) {
    core_.invalidate_and_wait(detail::encode_key(key), timeout, ec);
  }
  /// The same, but only when a lock is held by that fence, else lock_lost and nothing is removed. Waits for a majority.
  void invalidate_and_wait(const held_lock& by, const K& key, ms timeout = ms(5'000)) {
    core_.invalidate_and_wait(by, detail::encode_key(key), timeout);
  }
  void invalidate_and_wait(const held_lock& by, const K& key, ms timeout, std::error_code& ec) {
    core_.invalidate_and_wait(by, detail::encode_key(key), timeout, ec);
  }
  /// These two without a thread that waits (coterie/async.hpp), and with a completion token (coterie/asio.hpp).
  async_call<void> async_invalidate(const K& key, ms timeout) {
    return core_.async_invalidate({}, detail::encode_key(key), timeout);
  }
  async_call<void> async_invalidate(const held_lock& by, const K& key, ms timeout) {
    return core_.async_invalidate(by, detail::encode_key(key), timeout);
  }
  auto async_invalidate(const K& key, ms timeout, auto token) {
    return async_invalidate(key, timeout)(std::move(token));
  }
  auto async_invalidate(const held_lock& by, const K& key, ms timeout, auto token) {
    return async_invalidate(by, key, timeout)(std::move(token));
  }

  /// What is here now, in no order.
  std::vector<K> keys() const {
    std::vector<K> r;
    for (const auto& k : core_.keys()) r.push_back(detail::decode_key<K>(k));
    return r;
  }
  /// Counts since the cache was created.
  cache_stats stats() const { return core_.stats(); }
  const std::string& name() const noexcept { return core_.name(); }

  /// Every change of this node's contents. An entry that expires is told when it is noticed.
  subscription on_event(std::function<void(const cache_event<K>&)> f, executor on = {}) {
    return core_.on_event(
        [f = std::move(f)](const detail::cache_core::happening& h) {
          cache_event<K> e{static_cast<typename cache_event<K>::kind>(h.what), std::nullopt, h.remote};
          if (h.key) e.key = detail::decode_key<K>(*h.key);
          f(e);
        },
        std::move(on));
  }

 private:
  friend class cache_manager;
  explicit cache(detail::cache_core core) : core_(std::move(core)) {}
  static std::shared_ptr<const V> cast(detail::cache_core::value v) {
    return std::static_pointer_cast<const V>(std::move(v));
  }
  detail::cache_core core_;
};

/// What a local_cache takes as keys.
template <class K>
concept hashable = std::equality_comparable<K> && requires(const K& key) {
  { std::hash<K>()(key) } -> std::convertible_to<std::size_t>;
};

/// A cache of this node alone, whose keys need std::hash and == instead of a serializer. Otherwise as cache. Of keys
/// with the same hash only one is kept at a time.
template <hashable K, class V>
class local_cache {
 public:
  std::shared_ptr<const V> get(const K& key) {
    const place at(key);
    for (;;) {
      auto e = core_.find(at.text());
      if (!e)
        e = core_.get(std::string(at.text()), [&]() -> detail::cache_core::value {
          return std::make_shared<const entry>(
              entry{key, (*static_cast<const std::function<V(const K&)>*>(core_.loader()))(key)});
        });
      if (auto v = value_of(e, key)) return v;
      core_.remove_if(std::string(at.text()), e);  // another key of that hash
    }
  }
  template <std::invocable<const V&> F>
  auto visit(const K& key, F&& f) {
    if (const detail::cache_loan<entry> loan(core_.borrow(place(key).text())); loan.get() && loan.get()->key == key)
      return std::invoke(std::forward<F>(f), loan.get()->value);
    return std::invoke(std::forward<F>(f), *get(key));
  }
  std::shared_ptr<const V> peek(const K& key) const {
    return value_of(core_.peek(std::string(place(key).text())), key);
  }
  bool contains(const K& key) const { return peek(key) != nullptr; }
  void put(const K& key, V v) {
    core_.put(std::string(place(key).text()), std::make_shared<const entry>(entry{key, std::move(v)}));
  }
  bool remove(const K& key) {
    const bool was_here = contains(key);
    core_.remove(std::string(place(key).text()));
    return was_here;
  }
  void remove_all() { core_.remove_all(); }
  void remove_tagged(std::string_view tag) { core_.remove_marked(tag); }
  /// Older name of remove_tagged().
  void remove_marked(std::string_view tag) { remove_tagged(tag); }
  std::vector<K> keys() const {
    std::vector<K> r;
    for (const auto& at : core_.keys())
      if (const auto e = core_.peek(at)) r.push_back(static_cast<const entry*>(e.get())->key);
    return r;
  }
  cache_stats stats() const { return core_.stats(); }
  const std::string& name() const noexcept { return core_.name(); }

 private:
  friend class cache_manager;
  explicit local_cache(detail::cache_core core) : core_(std::move(core)) {}
  struct entry {
    K key;
    V value;
  };
  /// The key of the core: the hash.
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

/// One value, loaded when it is needed, forgotten on all nodes by reset(). Otherwise as a cache with one key.
template <class V>
class cached_reference {
 public:
  /// As cache.
  std::shared_ptr<const V> get() {
    if (auto v = core_.find({})) return cast(std::move(v));
    return cast(core_.get({}, [&]() -> detail::cache_core::value {
      return std::make_shared<const V>((*static_cast<const std::function<V()>*>(core_.loader()))());
    }));
  }
  template <std::invocable<const V&> F>
  auto visit(F&& f) {
    const detail::cache_loan<V> loan(core_.borrow({}));
    if (const auto* v = loan.get()) [[likely]]
      return std::invoke(std::forward<F>(f), *v);
    return std::invoke(std::forward<F>(f), *get());
  }
  /// The value if it is there; does not load it.
  std::shared_ptr<const V> peek() const { return cast(core_.peek({})); }
  /// Forgets the value here before it returns, and on all other nodes soon after, as cache::remove.
  void reset() { core_.remove_all(); }

 private:
  friend class cache_manager;
  explicit cached_reference(detail::cache_core core) : core_(std::move(core)) {}
  static std::shared_ptr<const V> cast(detail::cache_core::value v) {
    return std::static_pointer_cast<const V>(std::move(v));
  }
  detail::cache_core core_;
};

/// The caches of a node. Thread-safe.
class [[gnu::visibility("default")]] cache_manager {
 public:
  struct impl;

  /// The cache of that name, created on the first call; later calls give the same one and keep its first loader. The
  /// loader runs on the thread that gets, several at a time for different keys, and may wait. Unless it is local the
  /// name is the same cache on every node. Fails with exists when it is there with other types or settings, bad_name,
  /// limit (1 024 caches), closed, in_callback. `weigher`: for cache_settings::max_weight; a value weighs 1 at least.
  /// `per_entry` gives each entry an expiry of its own, or marks. `S`: for cache_settings::by_copy.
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
    return cache<K, V>(open(name, std::move(t), settings, std::move(of_entry)));
  }
  /// One of this node alone, for keys without a serializer; cache_settings::local is set.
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
    return local_cache<K, V>(open(name, std::move(t), settings, std::move(of_entry)));
  }
  /// The same as get for a single value.
  template <class V>
  cached_reference<V> reference(std::string_view name, std::function<V()> supplier, cache_settings settings = {}) {
    const auto load = std::make_shared<const std::function<V()>>(std::move(supplier));
    detail::cache_types t{
        typeid(cached_reference<V>), load,
        [load](const std::string&, const detail::cache_core::value&) { return std::make_shared<const V>((*load)()); }};
    t.one_key = true;
    return cached_reference<V>(open(name, std::move(t), settings));
  }

  /// Forgets all contents of all caches here that are flushable, on this node alone.
  void flush_all();
  /// Names of the caches of this node.
  std::vector<std::string> names() const;

 private:
  friend struct detail::maker;
  explicit cache_manager(std::shared_ptr<impl>) noexcept;
  detail::cache_core open(std::string_view name, detail::cache_types, const cache_settings&);
  detail::cache_core open(std::string_view name, detail::cache_types, const cache_settings&, detail::terms_function);
  std::shared_ptr<impl> impl_;
};

}  // namespace coterie
