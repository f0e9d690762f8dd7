// What changes in the kv store, for this node's watchers. The last changes are remembered, for who saw the state of a
// moment ago (docs/services/key-value.md). Watchers are told a part in each turn, however many there are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "kernel/context.hpp"
#include "machine/machine.hpp"
#include "services/kv/protocol.hpp"

namespace coterie::engine {

class kv_watches {
 public:
  explicit kv_watches(context& c) : ctx_(c) {}

  /// After a read barrier: nothing that anybody was told is later than the state here.
  void watch(call_id, const wire::watch_kv&, const machine::machine&);
  /// Changes of one revision come in the order of their keys, and before the next tell().
  void on_changed(const machine::kv_changed&);
  /// The state came from another node: what led to it is not known here.
  void on_installed(const machine::machine&);
  bool cancel(call_id);
  /// Tells watchers what they do not know yet; to be called at the end of each turn.
  void tell();
  /// When there is more to tell.
  instant next_wake() const;

 private:
  /// Counts the changes that came here. A revision may have several.
  using place = std::uint64_t;
  struct watcher {
    std::string key;
    bool prefix = false;
    place next = 0;  // it knows all changes before this one that concern it
    bool is_concerned(const wire::kv_out& c) const { return prefix ? c.key.starts_with(key) : c.key == key; }
  };
  using callers = std::map<std::string, std::map<call_id, watcher*>, std::less<>>;
  /// Calls f(call, watcher) for those who watch the key, until it says false. Whether it never did.
  template <class F>
  bool each_watcher(const std::string& key, F f) const;
  place end_place() const { return first_ + last_changes_.size(); }
  const wire::kv_out& at(place p) const { return last_changes_[p - first_]; }
  bool pass_on(call_id, watcher&, place, std::size_t& work);
  bool catch_up(call_id, std::size_t& work);
  void forget_oldest();
  void end(call_id);

  context& ctx_;
  std::deque<wire::kv_out> last_changes_;
  place first_ = 0;              // of last_changes_
  place untold_ = 0;             // all watchers but the late ones know the changes before it
  std::uint64_t forgotten_ = 0;  // the last revision that last_changes_ lacks something of, unless that is empty
  std::size_t bytes_ = 0;        // bytes of the keys and values in last_changes_
  std::uint64_t seen_ = 0;       // the last revision whose change came here
  std::map<call_id, watcher> watchers_;
  std::set<call_id> late_;  // who began further back
  callers of_key_, of_prefix_;
};

}  // namespace coterie::engine
