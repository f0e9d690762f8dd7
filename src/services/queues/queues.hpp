// All queues: which one a command is for, what they may hold, and which of them wait for the leader. Ids of entries
// come from one counter of the whole state.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "machine/machine.hpp"
#include "services/queues/queue.hpp"
#include "services/queues/queue_keys.hpp"
#include "services/queues/types.hpp"

namespace coterie::machine {

/// Returns the refusal for a fencing token that is not current.
answer stale_delivery(std::uint64_t id, std::uint64_t fence);

class queue_table final : public service_state {
 public:
  using commands = queue_commands;
  using records = queue_records;
  using happenings = queue_happenings;

  using map = std::map<std::string, queue, std::less<>>;
  const map& all() const { return queues_; }
  const queue* find(std::string_view name) const;

  answer apply(turn&, const queue_set&, const registry&);
  answer apply(turn&, const queue_drop&, const registry&);
  /// `last_id` is the counter.
  answer add(turn&, queue_add&&, const registry&, std::uint64_t& last_id);
  /// Returns the refusal unless all of these adds, each for a different queue, fit.
  std::optional<answer> no_room_for(const turn&, std::span<const queue_add>) const;
  /// Returns nullopt if all keys of the add are known. Otherwise, returns the highest index at which one of the others
  /// may have been stored.
  std::optional<log_index> forgotten_key(const turn&, const queue_add&) const;
  /// Adds entries after no_room_for() has accepted them.
  answer insert(turn&, queue_add&&, const registry&, std::uint64_t& last_id);
  /// Moves failure notices to their targets. It must follow insert() and complete(), which leave that to the caller so
  /// that no notice takes the room of a transaction's later add.
  void pass_notices(turn&, const registry&);
  answer set_worker(turn&, const queue_work&, std::string worker_name, const registry&);
  /// Names the workers that registered before level 5.
  void name_workers(const std::function<std::string(session_epoch)>&);
  /// The delivery must be current.
  void complete(turn&, delivery_guard&&, const registry&);
  answer apply(turn&, const queue_control&, const registry&);
  answer apply(turn&, const queue_tick&, const registry&);
  answer apply(turn&, const queue_confirm_stop&, const registry&);
  answer apply(turn&, const queue_set_delivery&, const registry&);
  answer apply(turn&, const queue_progress&, const registry&);
  answer apply(turn&, queue_change&&, const registry&);
  answer apply(const turn&, const queue_release_key&, const registry&);
  answer apply(turn&, queue_end&&, const registry&);
  answer apply(turn&, queue_load&&, const registry&);
  answer apply(turn&, const queue_order&, const registry&);
  answer apply(const turn&, const queue_forget_keys&, const registry&);
  /// The session takes work again.
  void on_active(turn&, session_epoch, const registry&);
  void end_session(turn&, session_epoch, bool expired, const registry&);
  /// The header's session has ended. Its `started` entries (all, if that is null) are lost, and the others handed back.
  void end_client(turn&, const std::vector<std::uint64_t>* started, const registry&);
  /// Forgets an automatic key whose client has confirmed the outcome, and will therefore never resend the write.
  void forget_request_key(const std::string& name, const std::string& key) { keys_.forget_request_key(name, key); }

  /// Queues with a line or a group that wants cards from the disk.
  const std::set<std::string, std::less<>>& wanting() const { return wanting_; }
  /// Queues that need a load or a tick at some time, with the earliest such time.
  const std::map<std::string, wall_time, std::less<>>& timed() const { return timed_; }
  /// Queues with scheduled entries, with the earliest stamp at which one may be due.
  const std::map<std::string, wall_time, std::less<>>& scheduled() const { return scheduled_; }
  /// It is another number after each change of those three, or of a queue that they name.
  std::uint64_t news() const { return news_; }
  std::optional<wall_time> next_forget() const { return keys_.next_forget(); }
  /// Returns true if an entry is delayed, or may expire after that time, or a queue needs a tick.
  bool waits_for_time(wall_time lived, const limits&) const;
  /// Returns the id of the entry that uses the idempotency key, or 0 if it is free.
  std::uint64_t entry_with_key(const turn& t, const std::string& name, const std::string& key) const {
    return keys_.find(name, key, t.lived);
  }
  std::size_t key_count(const std::string& name) const { return keys_.size(name); }
  /// Returns how many more idempotency keys the queue may add now.
  std::size_t key_room(const std::string& name, const limits&, feature_level) const;

  void restore(const queue_record& r) { queues_[r.name].restore(r); }
  void restore(const queue_group& r) { queues_[r.queue].restore(r); }
  void restore(const queue_removal& r) { queues_[r.queue].restore(r); }
  void restore(const queue_notice& r) { queues_[r.queue].restore(r); }
  void restore(const queue_key& r) { keys_.restore(r); }
  void restore(const filed_card&);
  /// After the last restore.
  void restored(const limits&);

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override;
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override;
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override;
  void on_activity(turn&, session_epoch, bool takes_work) override;
  void on_level_raised(turn&) override;
  void add_duties(const machine&, const outlook&, duty_plan&) const override;
  std::optional<wall_time> next_duty(const machine&, wall_time now) const override;

 private:
  std::optional<answer> no_room_for(const turn&, const std::string& name, std::size_t other_new_queues = 0) const;
  std::optional<answer> no_room_for(const turn&, const queue_add&) const;
  answer refuse_keys(const turn&, const std::string& name) const;
  void note_forgotten_key(const std::string& name, log_index stored);
  void release_key(const std::string& name, const std::string& key);
  queue& find_or_make(const turn&, const std::string& name);
  void settle(turn&, queue&, const registry&);
  void serve(turn&, queue&, const registry&);
  void note_wants(const queue&, const limits&);

  // queue_targets.cpp defines these.
  std::optional<answer> refuse_target(const turn&, const std::string& name, const std::string& target) const;
  std::optional<answer> refuse_drop_of_target(const std::string& target) const;

  map queues_;
  queue_key_table keys_;
  // Derived.
  std::set<std::string, std::less<>> wanting_;
  std::set<std::string, std::less<>> notifying_;  // queues with failure notices that wait
  std::map<std::string, wall_time, std::less<>> timed_, scheduled_;
  std::uint64_t news_ = 0;
  std::set<std::string, std::less<>> changed_;
};

inline const queue_table& queues_in(const machine& m) { return m.state<queue_table>(); }
inline std::size_t key_room(const machine& m, const std::string& queue) {
  return queues_in(m).key_room(queue, m.max(), m.globals().level);
}

}  // namespace coterie::machine
