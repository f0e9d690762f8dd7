// What one cache of this process holds: entries by encoded key, their expiry, and the loads under way. Thread-safe and
// type-free. Knows nothing of other nodes; time comes in as an argument.
//
// Who finds a value holds nothing but a lane (read_lanes). Who changes something holds the mutex and all lanes.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <vector>

#include "base/result.hpp"
#include "local/cache_table.hpp"
#include "local/eviction.hpp"
#include "local/intrusive_queue.hpp"
#include "local/lane_counts.hpp"
#include "local/loans.hpp"
#include "local/read_lanes.hpp"

namespace coterie::local {

class cache_contents {
 public:
  using value = std::shared_ptr<const void>;
  using time = std::chrono::steady_clock::time_point;
  using span = std::chrono::steady_clock::duration;

  /// What an entry has of its own.
  struct terms {
    std::optional<span> lasts{};
    std::vector<std::string> marks{};
  };
  struct options {
    std::optional<std::size_t> max_entries{}, max_weight{};  // one of them at most
    bool exempts_expiring = false;  ///< Entries with their own TTL are not evicted, and do not count as entries.
    /// With max_weight. Called without a lock; none weighs less than 1.
    std::function<std::uint64_t(const std::string& key, const void* value)> weigh{};
    /// Called without a lock, as that is.
    std::function<terms(const std::string& key, const void* value)> terms_of{};
    std::optional<span> expire_after_access{}, expire_after_write{};
    /// An entry as old as that is still given, and `refresh` called with its key, once: have refresh() called soon.
    std::optional<span> refresh_after_write{};
    std::function<void(const std::string& key)> refresh{};
    /// Called when a part of very many entries was destroyed, on the thread that does it, without a lock.
    std::function<void()> freed_many{};
    /// Threads on different ones do not wait for each other when they read.
    read_lanes::processor processor = [] { return 0; };
    read_lanes::processor_place processor_at{};
    /// With it a thread that reads alone takes half of the time to enter, and values can be borrowed.
    read_lanes::barrier barrier = nullptr;
  };
  enum class change : int { added, updated, removed, evicted, expired, cleared };
  struct happening {
    change what;
    std::optional<std::string> key;
    bool remote = false;
  };
  /// Told of each change, under the cache's own mutex: it must be quick and must not call back.
  using on_change = std::function<void(happening)>;
  struct counts {
    std::uint64_t hits = 0, misses = 0, loads = 0, load_failures = 0, evictions = 0, stale_loads_dropped = 0;
  };

  cache_contents(options o, on_change f);

  /// The entry, as get() gives it. Null when there is none, and when somebody changes something: then get() knows.
  /// Null also from `until` on.
  value find(std::string_view key, time (*clock)(), time until);
  struct borrowed {
    const void* what = nullptr;
    loan* by = nullptr;
  };
  /// As find, without a reference: the value stays until `by` is ended, whatever becomes of its entry. Nothing also
  /// when too many are borrowed. The cache has to outlive the loan.
  borrowed borrow(std::string_view key, time now) noexcept;
  /// The entry, or what `load` gives (called without any lock held). One load for each key at a time: others that ask
  /// wait for it and get its value or its exception.
  ///
  /// No stale load (docs/services/caches.md): an invalidation between a load's beginning and its end takes the load out
  /// of the table. Its value then goes to those who waited for it already, and is not kept; whoever asks after the
  /// invalidation begins a new load. So the counter of the paper is the load itself: it is current exactly while it is
  /// in the table.
  ///
  /// errc::in_callback when the calling thread is loading this key already.
  result<value> get(const std::string& key, time now, const std::function<value()>& load,
                    const std::function<time()>& clock);
  /// The same for several. `load` is called once, with the places in `keys` of all that are absent and that nobody else
  /// loads, and gives as many values in the same order.
  using load_many = std::function<std::vector<value>(const std::vector<std::size_t>& places)>;
  result<std::vector<value>> get_all(const std::vector<std::string>& keys, time now, const load_many& load,
                                     const std::function<time()>& clock);
  /// Loads an entry again that is there. Until that has ended it is given as before; if it fails, for as long again.
  /// The exception of a failed load passes through.
  void refresh(const std::string& key, const std::function<value(const value& old)>& load,
               const std::function<time()>& clock);
  /// No load, no access. Null when it is absent.
  value peek(std::string_view key, time now);
  std::vector<std::string> keys(time now);
  std::size_t size(time now) { return keys(now).size(); }

  /// Called when a change is about to be made, under the cache's own mutex, as on_change. False: it is not made.
  using permit = std::function<bool()>;
  /// These invalidate loads of the key that are under way.
  void put(const std::string& key, value, time now, const permit& may = {}, bool remote = false);
  bool put_if_absent(const std::string& key, value, time now, const permit& may = {});
  bool replace_if(const std::string& key, const value& expected, value, time now, const permit& may = {});
  bool remove_if(const std::string& key, const value& expected, time now, const permit& may = {});
  /// True when there was an entry.
  bool remove(const std::string& key, time now, const permit& may = {});
  /// All with that mark. A load that is under way goes on. If its value has the mark, that is not kept, and who has
  /// come since loads again. Without terms_of any entry may be meant, so all go.
  void remove_marked(const std::string& mark);
  void clear();

  /// The same for a thread that may neither wait nor destroy anything. It is in force when this returns: whoever uses
  /// the cache from then on does it first. No key: all of them. True: have tidy() called soon, by a thread with time.
  bool forget(std::optional<std::string> key, bool remote, permit may = {});
  bool forget_marked(std::string mark, bool remote);
  /// Whether values are kept from now on. What is there is forgotten, as are loads under way; else as forget().
  bool keep(bool on, bool remote = false);
  bool keeps() const noexcept { return keeps_; }
  /// Does what forget() said, if nobody has used the cache since, and destroys what went by that.
  void tidy();
  /// Drops some of what has expired, and says when there may be more. Nobody else does it while nothing is written.
  time drop_expired(time now);

  counts stats() const;

 private:
  using entry = cache_entry;
  struct loading {
    std::thread::id by;
    std::optional<std::promise<value>> promise{};  // made by the first who waits
    std::shared_future<value> future{};
    std::vector<std::string> removed_marks{};  // since it began
  };

  using load_ptr = std::shared_ptr<loading>;
  /// Another's load, as a caller found it.
  struct joined {
    load_ptr load;
    std::vector<std::string> removed_marks;
  };
  /// All that a cache has, to be taken from it at once.
  struct all {
    cache_table entries;
    queue<entry, &entry::by_use> by_use;      // when they can expire by it
    queue<entry, &entry::by_write> by_write;  // the same
    std::unordered_map<std::string, load_ptr> loads;
    entry_marks marks;
  };
  struct weighed {
    value what;
    std::uint64_t weight = 1;
    terms own{};
  };
  struct order {
    std::optional<std::string> key;
    bool remote;
    permit may{};
    bool is_mark = false;  // `key` is one
  };

  /// Holds the mutex, with all that was to be forgotten forgotten. What was dropped meanwhile is destroyed after it is
  /// given up, for values run foreign code then, and many take their time.
  class guard {
   public:
    explicit guard(cache_contents&);
    ~guard() {
      dead_.swap(of_.dead_);
      cleared_.swap(of_.cleared_);
      of_.lanes_.reopen();
      lock_.unlock();
      if (cleared_) of_.destroy(*cleared_);
    }

   private:
    cache_contents& of_;
    std::vector<value> dead_;
    std::unique_ptr<all> cleared_;
    std::unique_lock<std::mutex> lock_;
  };

  value find(std::string_view key, time now);
  template <class Clock>
  entry* hit(read_lanes::reader&, std::uint64_t hash, std::string_view key, Clock, time until);
  template <class Clock>
  value find_by(std::string_view key, Clock, time until);
  [[gnu::noinline]] bool counts_apart(const entry&, read_lanes::reader&) noexcept;
  /// With others. False when there is something to forget first.
  bool may_look(read_lanes::reader& lane) { return (lane && !ordered_) || may_look_later(lane); }
  [[gnu::noinline]] bool may_look_later(read_lanes::reader&);
  bool expired(const entry&, time now) const;
  bool due(const entry& e, time now) const {
    return opt_.refresh_after_write && e.refresh_after > 0 &&
           now - e.written >= *opt_.refresh_after_write * e.refresh_after;
  }
  weighed weigh(const std::string& key, value) const;
  entry* current(std::string_view key, time now);  ///< drops it when it is expired; null when there is none
  void use(entry&, time now) const;
  void track_for_eviction(entry&, const weighed&);
  void set(const std::string& key, weighed, time now, entry*, bool remote = false);
  static bool granted(const permit& may) { return !may || may(); }
  /// In the table: somebody's of that key. Null: none, and the caller's is there now.
  load_ptr join_load(const std::string& key, load_ptr& mine);
  bool end_load(const std::string& key, const load_ptr& mine);
  result<value> get(const std::string& key, time now, const std::function<value()>& load,
                    const std::function<time()>& clock, bool has_waited);
  value wait_for(const std::string& key, const joined&) const;
  void refresh_again(const std::string& key);
  void keep_loaded(const std::string& key, const load_ptr& mine, const weighed&, const std::function<time()>& clock);
  void drop(entry&, change, bool remote = false);
  void drop_marked(const std::string& mark, bool remote);
  bool add_order(order);
  void sweep(time now, int most);
  std::uint64_t hits() const { return counts_.hits + lanes_.hits(); }
  std::unique_ptr<all> take_all(bool remote);
  void follow_orders();
  void destroy(all&) const;
  void tell(change c, std::optional<std::string> key, bool remote = false) {
    if (changed_) changed_({c, std::move(key), remote});
  }

  const options opt_;
  const on_change changed_;
  const bool ages_;  // there is an expiry, or refreshing
  read_lanes lanes_;
  loans loans_;
  const std::shared_ptr<lane_counts> lane_counts_;
  mutable std::mutex mutex_;
  all has_;
  std::optional<eviction> eviction_;    // with a limit
  counts counts_;                       // but for the hits of find()
  std::atomic<std::size_t> apart_ = 0;  // entries whose references lanes count apart, about
  std::vector<value> dead_;
  std::unique_ptr<all> cleared_;  // destroyed by who holds the mutex, afterwards
  std::unique_ptr<all> left_;     // for tidy()

  // Between who says what to forget and who does it. Held for moments only; taken after mutex_.
  std::mutex orders_mutex_;
  std::vector<order> orders_;
  std::atomic<bool> ordered_ = false;  // there are some
  std::atomic<bool> keeps_ = true;
  bool tidy_due_ = false;
};

}  // namespace coterie::local
