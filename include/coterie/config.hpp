// A typed, durable value that all nodes share, such as application settings. It is stored in a journal, and each node
// caches the latest version in memory. See docs/services/journals.md.
#pragma once

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/caches.hpp"
#include "coterie/common.hpp"
#include "coterie/journal.hpp"
#include "coterie/node.hpp"
#include "coterie/serializer.hpp"

namespace coterie {

namespace detail {

/// Encodes a coterie::config value for storage in a journal. Journal entries hold only text, so the value is
/// hex-encoded and split into parts, one per entry. Each entry's `type` field holds three numbers: the schema version,
/// the part number and the total number of parts.
class config_entries {
 public:
  using items = std::vector<std::pair<std::string, std::string>>;
  static constexpr std::size_t part_size = 1'000, max_size = 65'536;

  static items split(std::span<const std::byte> value, std::uint32_t schema) {
    if (value.size() > max_size)
      throw error(make_error_code(errc::limit),
                  "the value has " + std::to_string(value.size()) + " bytes, but the limit is 65536");
    const auto parts = value.empty() ? 1 : (value.size() + part_size - 1) / part_size;
    items r;
    for (std::size_t i = 0; i < parts; ++i) {
      const auto part = value.subspan(i * part_size, std::min(part_size, value.size() - i * part_size));
      r.emplace_back(std::to_string(schema) + ' ' + std::to_string(i + 1) + ' ' + std::to_string(parts), hex(part));
    }
    return r;
  }

  /// Returns the latest complete value in the list that has this schema version.
  static std::optional<bytes> newest(std::span<const journal_entry> list, std::uint32_t schema) {
    for (std::size_t end = list.size(); end > 0; --end) {
      const auto last = head_of(list[end - 1].type);
      if (!last || last->schema != schema || last->part != last->of || last->of > end) continue;
      const auto at = end - last->of;
      bytes value;
      bool whole = true;
      for (std::size_t i = 0; i < last->of && whole; ++i) {
        const auto h = head_of(list[at + i].type);
        whole =
            h && h->schema == schema && h->part == i + 1 && h->of == last->of && append(list[at + i].message, value);
      }
      if (whole) return value;
    }
    return std::nullopt;
  }

 private:
  struct head {
    std::uint32_t schema = 0;
    std::size_t part = 0, of = 0;
  };
  static std::optional<head> head_of(std::string_view type) {
    head h;
    const auto* const end = type.data() + type.size();
    const auto schema = std::from_chars(type.data(), end, h.schema);
    if (schema.ec != std::errc{} || schema.ptr == end) return std::nullopt;
    const auto part = std::from_chars(schema.ptr + 1, end, h.part);
    if (part.ec != std::errc{} || part.ptr == end) return std::nullopt;
    const auto of = std::from_chars(part.ptr + 1, end, h.of);
    if (of.ec != std::errc{} || of.ptr != end || h.of == 0) return std::nullopt;
    return h;
  }
  static std::string hex(std::span<const std::byte> in) {
    constexpr std::string_view digits = "0123456789abcdef";
    std::string r;
    for (const auto b : in) {
      r += digits[std::to_integer<std::size_t>(b >> 4)];
      r += digits[std::to_integer<std::size_t>(b & std::byte{15})];
    }
    return r;
  }
  static bool append(std::string_view text, bytes& to) {
    for (std::size_t i = 0; i + 1 < text.size(); i += 2) {
      unsigned b = 0;
      const auto* const end = text.data() + i + 2;
      if (const auto r = std::from_chars(text.data() + i, end, b, 16); r.ec != std::errc{} || r.ptr != end)
        return false;
      to.push_back(static_cast<std::byte>(b));
    }
    return text.size() % 2 == 0;
  }
};

/// Its address identifies the program or shared library, because each of them has its own copy.
[[gnu::visibility("hidden")]] inline char this_module = 0;

/// Opens the cache of a coterie::config. Each module has its own, so that none depends on the code of another.
struct config_cache {
  template <class V>
  static cached_reference<V> open(cache_manager& caches, const void* module_id, std::string_view name,
                                  std::function<V()> read) {
    return cached_reference<V>(
        caches.open_in_module(module_id, name, cache_manager::reference_types<V>(std::move(read)), &make_value<V>));
  }
};

/// Reads the journal of a coterie::config. It uses no cursor, so no operator can change the value by moving one.
struct config_journal {
  static subscription on_change(const journal& j, std::function<void()> f) { return j.on_config_change(std::move(f)); }

  /// Returns the latest value that has this schema version. It searches backwards from the end of the journal, in
  /// ranges of ids that grow quickly.
  static std::optional<bytes> newest(const journal& j, std::uint32_t schema) {
    constexpr std::uint64_t max_parts = config_entries::max_size / config_entries::part_size + 1;
    auto after = j.read(journal::from_now).next;
    for (auto ids = max_parts;; ids *= 16) {
      const auto until = after + max_parts;
      after -= std::min(after, ids);
      std::optional<bytes> value;
      std::vector<journal_entry> recent;
      for (journal_page page{{}, after, 1}; page.behind > 0 && page.next < until;) {
        page = j.read(page.next);
        // The last entries stay, because a value may continue on this page.
        recent.erase(recent.begin(), recent.end() - std::min<std::ptrdiff_t>(std::ssize(recent), max_parts));
        std::ranges::move(page.entries, std::back_inserter(recent));
        if (auto found = config_entries::newest(recent, schema)) value = std::move(found);
      }
      if (value || after == 0) return value;
    }
  }
};

}  // namespace detail

/// A handle to a named configuration value of type `T` that is replicated to all nodes. All handles with the same name
/// refer to the same value. Thread-safe.
///
/// `S` is the serializer. If nodes use different values of S::schema_version, for example during an upgrade, each node
/// sees only the latest value that was written with its own schema version.
template <class T, class S = default_serializer<T>>
requires serializer_for<S, T>
class config {
 public:
  /// Opens the replicated configuration value called `name`. The value is stored in a journal of that name, so `name`
  /// must be a valid journal name of up to 240 characters that is not used for anything else. get() returns `initial`
  /// until a value is set. Fails with the same errors as node::open_journal(), and with errc::in_callback if called on
  /// the node's callback thread.
  config(node& n, std::string_view name, T initial = {})
      : journal_(n.open_journal(name)),
        initial_(std::make_shared<const T>(std::move(initial))),
        newest_(detail::config_cache::open<content>(
            n.caches(), &detail::this_module, "config/" + std::to_string(S::schema_version) + '/' + std::string(name),
            [j = journal_] { return read(j); })),
        changed_(std::make_shared<const subscription>(
            detail::config_journal::on_change(journal_, [r = newest_]() mutable { r.reset(); }))) {}

  /// Returns the latest value that this node has received. A set() on another node usually becomes visible within
  /// milliseconds. Needs no quorum.
  ///
  /// The first get() after a change reads from disk. That read fails with errc::in_callback if it is made on the node's
  /// callback thread, and with errc::unavailable if the node has not received the replicated log yet.
  std::shared_ptr<const T> get() {
    check_open();
    auto c = newest_.get();
    return c->value ? std::shared_ptr<const T>(c, &*c->value) : initial_;
  }
  /// Stores a value of up to 64 KiB, and blocks until it is durable on a quorum. The value is retained for ten years.
  /// If two calls race, the last writer wins. Has the same errors as journal::append().
  void set(const T& value) {
    check_open();
    bytes out;
    S().encode(value, out);
    std::vector<journal_item> items;
    for (auto& [type, message] : detail::config_entries::split(out, S::schema_version))
      items.push_back({std::move(type), std::move(message)});
    journal_.set_retention(std::chrono::days(3'650));
    journal_.append(items);
    newest_.reset();
  }
  /// Closes this handle, so that its get() and set() fail with errc::closed. Other handles, including copies of this
  /// one, and the stored value are not affected. Closing a handle again does nothing.
  ///
  /// The destructor also closes the handle, and like it, this function must not run while another thread uses the same
  /// object. A plugin can be unloaded once the handles that it opened, and their copies, are closed.
  void close() noexcept { [[maybe_unused]] const config closed(std::move(*this)); }

 private:
  void check_open() const {
    if (!initial_)
      throw error(make_error_code(errc::closed), std::string("the config handle is closed: open a new one") + '\0');
  }

  struct content {
    std::optional<T> value;
  };
  static content read(const journal& j) {
    content c;
    if (const auto stored = detail::config_journal::newest(j, S::schema_version)) c.value = S().decode(*stored);
    return c;
  }

  journal journal_;
  std::shared_ptr<const T> initial_;
  cached_reference<content> newest_;
  std::shared_ptr<const subscription> changed_;
};

}  // namespace coterie
