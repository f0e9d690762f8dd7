// The simulated disk: what src/store does, in memory, deterministic and fast, and able to lose what was not synced.
// Knows base only; tests/contract holds it to the same behaviour as the real store.
//
// Contents are copy-on-write maps. What may still be lost is kept as a stack of ways back: a power loss undoes some of
// the newest batches, never a part of one, never one below the last sync; any crash some of the newest derived ones,
// whatever was synced. Derived batches share no key with others that are written meanwhile, so each can be undone by
// itself.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/bytes.hpp"
#include "base/disk.hpp"
#include "base/random.hpp"

namespace coterie::test {

/// Copying one is cheap and gives an independent disk with the same contents (a clone, a backup).
class memory_disk {
 public:
  /// Part of a range, in the asked order; `more`: the limit cut it, go on after the last key.
  struct page {
    std::vector<disk::item> items;
    bool more = false;
  };

  // ---- as the store ------------------------------------------------------------------------------------------------
  /// Batches in order, each atomic; with `sync` they and all before them are durable. False = the disk has failed.
  bool write(std::span<const disk::batch* const> batches, bool sync) {
    if (failed_) return false;
    for (const auto* b : batches) apply(*b);
    return !sync || this->sync();
  }
  bool write(const disk::batch& b, bool sync) {
    const disk::batch* one[] = {&b};
    return write(one, sync);
  }
  bool write_derived(const disk::batch& b) {
    if (failed_) return false;
    apply(b);
    undo_.back().derived = true;
    if (derived() > max_derived) flush_oldest(max_derived / 2);
    return true;
  }
  /// Makes everything durable that was written so far and is not derived. False = the disk has failed, or this sync
  /// does; nothing is durable by it.
  bool sync() {
    if (syncs_until_failure_ && (*syncs_until_failure_)-- == 0) failed_ = true;
    if (failed_) return false;
    std::erase_if(undo_, [](const step& s) { return !s.derived; });
    ++syncs_;
    return true;
  }

  /// Takes anything with the fields of engine::read or store::query. An unknown view is a programmer's error.
  template <class Query>
  page range(const Query& q) const {
    const map& m = q.view == 0 ? *spaces_[at(q.in)] : view_of(q.view, q.in);
    auto first = m.lower_bound(q.from);
    auto last = q.to.empty() ? m.end() : m.lower_bound(q.to);
    page r;
    if (!q.to.empty() && q.to <= q.from) return r;
    std::size_t used = 0;
    const auto take = [&](const map::value_type& kv) {
      used += kv.first.size() + kv.second.size();
      if (!r.items.empty() && (r.items.size() >= q.max_items || used > q.max_bytes)) return !(r.more = true);
      r.items.emplace_back(kv.first, copy(kv.second.view()));
      return true;
    };
    if (q.reverse) {
      while (first != last && take(*--last)) {
      }
    } else {
      while (first != last && take(*first)) ++first;
    }
    return r;
  }

  /// Freezes all spaces as of now under a new number.
  void open_view(std::uint64_t id) {
    const bool fresh = id != 0 && views_.emplace(id, spaces_).second;
    COTERIE_ASSERT(fresh);
  }
  void close_view(std::uint64_t id) { views_.erase(id); }

  /// Drops what an unfinished install left; chunks collect beside the present state.
  void install_begin() { incoming_.emplace(); }
  /// False = the disk has failed.
  bool install_chunk(std::span<const disk::item> items) {
    if (failed_) return false;
    COTERIE_ASSERT(incoming_);
    for (const auto& [k, v] : items) (*incoming_)[k] = shared_bytes(v);
    return true;
  }
  /// The state becomes the chunks and `what` is applied, as one batch; with `sync` (as the store does) durably.
  bool install_commit(const disk::batch& what, bool sync = true) {
    if (failed_) return false;
    auto incoming = std::exchange(incoming_, {});
    COTERIE_ASSERT(incoming);
    flush();
    step back;
    back.log_rotten = std::exchange(log_rotten_, false);
    back.state = std::exchange(spaces_[at(disk::space::state)], std::make_shared<map>(std::move(*incoming)));
    back.state_rotten = std::exchange(state_rotten_, false);
    for (const auto& o : what) apply(o, back);
    undo_.push_back(std::move(back));
    return !sync || this->sync();
  }

  /// meta, log and local whole, and of the state the keys in [state_begin, state_end); an empty end = all.
  disk::image load(const bytes& state_begin, const bytes& state_end) const {
    disk::image r;
    struct whole {
      disk::space in;
      bytes from, to;
      std::size_t max_items = SIZE_MAX, max_bytes = SIZE_MAX;
      bool reverse = false;
      std::uint64_t view = 0;
    };
    r.meta = range(whole{disk::space::meta, {}, {}}).items;
    r.log = range(whole{disk::space::log, {}, {}}).items;
    r.local = range(whole{disk::space::local, {}, {}}).items;
    if (log_rotten_) r.log_damage = "a record of the log fails its checksum";
    if (state_rotten_) {
      r.state_damage = "a block of the state fails its checksum";
      return r;
    }
    r.state = range(whole{disk::space::state, state_begin, state_end}).items;
    return r;
  }

  /// The store's tables are flushed: what is derived stays, and all that was written before it.
  void flush() { flush_oldest(derived()); }

  // ---- faults ------------------------------------------------------------------------------------------------------
  /// The process dies, the machine goes on: what is lost are derived batches, views and an unfinished install.
  void kill() { end(false, 0, derived()); }
  void kill(rng& random) { end(false, 0, random.below(derived() + 1)); }
  /// The power goes: as kill, and a random number of the newest un-synced batches never happened. Returns how many.
  std::size_t crash(rng& random) {
    const auto lost = random.below(unsynced() + 1);
    end(true, lost, random.below(derived() + 1));
    return lost;
  }
  /// The power goes and takes just these: at most `unsynced()` batches, and all that are derived.
  void lose(std::size_t batches) { lose(batches, derived()); }
  void lose(std::size_t batches, std::size_t derived_ones) { end(true, batches, derived_ones); }
  /// Batches that a power loss may take beside the derived ones.
  std::size_t unsynced() const { return undo_.size() - derived(); }
  /// Batches that any crash may take.
  std::size_t derived() const { return static_cast<std::size_t>(std::ranges::count_if(undo_, &step::derived)); }
  /// From now on every write and sync fails, until kill or crash.
  void fail() { failed_ = true; }
  /// `good` more syncs succeed, the next one fails, and everything after it.
  void fail_sync_after(std::optional<std::size_t> good) { syncs_until_failure_ = good; }
  bool failed() const { return failed_; }
  /// Bit rot: flips one bit of one value in this space; false when there is no value to damage. In `state`, which has
  /// no checksums of its own, load notices it, as the store's blocks do. In `log` a record is lost by it, and with it
  /// the rows of those before.
  bool corrupt(rng& random, disk::space in) {
    map& m = own(in);
    if (m.empty()) return false;
    auto it = std::next(m.begin(), static_cast<std::ptrdiff_t>(random.below(m.size())));
    if (in == disk::space::log) {
      m.erase(m.begin(), std::next(it));
      return log_rotten_ = true;
    }
    if (it->second.empty()) return false;
    bytes b = copy(it->second.view());
    b[random.below(b.size())] ^= std::byte{1} << static_cast<int>(random.below(8));
    it->second = shared_bytes(std::move(b));
    state_rotten_ |= in == disk::space::state;
    return true;
  }

  // ---- looking -----------------------------------------------------------------------------------------------------
  /// What a power loss now would leave at most once everything un-synced is gone; none = absent. Not of `state` while
  /// an install is un-synced.
  std::optional<shared_bytes> durable(disk::space in, const bytes& key) const {
    for (const auto& back : undo_)
      for (const auto& c : back.changes)
        if (c.in == in && c.key == key) return c.was;
    const auto& m = *spaces_[at(in)];
    const auto it = m.find(key);
    return it == m.end() ? std::nullopt : std::optional(it->second);
  }
  /// What is there now, durable or not.
  bool contains(disk::space in, const bytes& key) const { return spaces_[at(in)]->contains(key); }
  std::size_t size(disk::space in) const { return spaces_[at(in)]->size(); }
  std::uint64_t syncs() const { return syncs_; }
  std::size_t open_views() const { return views_.size(); }

 private:
  using map = std::map<bytes, shared_bytes>;
  using spaces = std::array<std::shared_ptr<map>, disk::spaces>;
  /// The way back over one batch: what each key was before it (none = absent), newest change last.
  struct step {
    bool derived = false;
    struct change {
      disk::space in;
      bytes key;
      std::optional<shared_bytes> was;
    };
    std::vector<change> changes;
    std::shared_ptr<map> state;                     ///< of an install: the whole space as it was
    bool log_rotten = false, state_rotten = false;  ///< and it put an end to that
  };

  static constexpr std::size_t max_derived = 64;

  /// The oldest of the derived batches have reached the medium, and all that was written before them.
  void flush_oldest(std::size_t count) {
    auto to = undo_.begin();
    for (auto s = to; count > 0; ++s)
      if (s->derived) --count, to = std::next(s);
    undo_.erase(undo_.begin(), to);
  }
  /// The newest of each kind go. What is derived goes with anything that was written before it; where some of it stays,
  /// so does all before it.
  void end(bool power, std::size_t unsynced_lost, std::size_t derived_lost) {
    COTERIE_ASSERT(unsynced_lost <= unsynced() && derived_lost <= derived());
    views_.clear();
    incoming_.reset();
    failed_ = false;
    syncs_until_failure_.reset();
    std::vector<step> in_memory;  // of the kernel
    for (bool flushed = power; !undo_.empty(); undo_.pop_back()) {
      auto& left = undo_.back().derived ? derived_lost : unsynced_lost;
      const bool lost = left > 0 || (undo_.back().derived && unsynced_lost > 0);
      left -= left > 0;
      if (lost) {
        revert(std::move(undo_.back()));
      } else {
        flushed |= undo_.back().derived;
        if (!flushed) in_memory.push_back(std::move(undo_.back()));
      }
    }
    undo_.assign(std::make_move_iterator(in_memory.rbegin()), std::make_move_iterator(in_memory.rend()));
  }

  static std::size_t at(disk::space in) { return static_cast<std::size_t>(in); }

  /// The space, no longer shared with a view or a copy of this disk.
  map& own(disk::space in) {
    auto& p = spaces_[at(in)];
    if (p.use_count() > 1) p = std::make_shared<map>(*p);
    return *p;
  }

  const map& view_of(std::uint64_t id, disk::space in) const {
    const auto it = views_.find(id);
    COTERIE_ASSERT(it != views_.end());
    return *it->second[at(in)];
  }

  void apply(const disk::batch& b) {
    step back;
    for (const auto& o : b) apply(o, back);
    undo_.push_back(std::move(back));
  }

  void apply(const disk::op& o, step& back) {
    map& m = own(o.in);
    switch (o.what) {
      case disk::op::kind::need_format:
        break;  // there is one version of this disk
      case disk::op::kind::put: {
        auto [it, fresh] = m.try_emplace(o.key, o.value);
        back.changes.push_back({o.in, o.key, fresh ? std::nullopt : std::optional(it->second)});
        if (!fresh) it->second = o.value;
        break;
      }
      case disk::op::kind::erase:
        if (const auto it = m.find(o.key); it != m.end()) {
          back.changes.push_back({o.in, it->first, std::move(it->second)});
          m.erase(it);
        }
        break;
      case disk::op::kind::erase_range:
        if (o.key.empty() && o.end.empty()) {
          if (o.in == disk::space::state) back.state_rotten |= std::exchange(state_rotten_, false);
          if (o.in == disk::space::log) back.log_rotten |= std::exchange(log_rotten_, false);
        }
        for (auto it = m.lower_bound(o.key); it != m.end() && (o.end.empty() || it->first < o.end); it = m.erase(it))
          back.changes.push_back({o.in, it->first, std::move(it->second)});
        break;
    }
  }

  void revert(step&& back) {
    for (auto c = back.changes.rbegin(); c != back.changes.rend(); ++c) {
      if (c->was) {
        own(c->in)[std::move(c->key)] = std::move(*c->was);
      } else {
        own(c->in).erase(c->key);
      }
    }
    if (back.state) spaces_[at(disk::space::state)] = std::move(back.state);
    log_rotten_ |= back.log_rotten;
    state_rotten_ |= back.state_rotten;
  }

  static spaces empty_spaces() {
    spaces r;
    for (auto& s : r) s = std::make_shared<map>();
    return r;
  }

  spaces spaces_ = empty_spaces();
  std::map<std::uint64_t, spaces> views_;
  std::optional<map> incoming_;
  std::vector<step> undo_;  ///< one for each batch that may be lost, in order
  bool failed_ = false, log_rotten_ = false, state_rotten_ = false;
  std::optional<std::size_t> syncs_until_failure_;
  std::uint64_t syncs_ = 0;
};

}  // namespace coterie::test
