// The kv store: values by key (docs/services/key-value.md). Each change has a revision, the next number of one counter.
// A value may end with the session that put it there, or at a time. From level 4 on only short values are in memory.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "machine/machine.hpp"
#include "services/kv/types.hpp"

namespace coterie::machine {

class kv_table final : public service_state {
  /// What the disk is still to be told of a key's long value: nothing, one to keep, or the size of one that goes.
  using unsaved_text = std::variant<std::monostate, std::string, std::uint32_t>;
  struct row : kv_value {
    unsaved_text* unsaved = nullptr;  // its place in changed_, which saves a search; null = not known
  };

 public:
  using commands = kv_commands;
  using records = kv_records;
  using happenings = kv_happenings;

  using map = std::map<std::string, row, std::less<>>;
  /// With those that are over.
  const map& all() const { return values_; }
  /// Null when there is none, or when it is over. All times here are on the scale of turn::key_time().
  const kv_value* find(std::string_view key, wall_time now) const;
  /// Of all values, without their keys.
  std::uint64_t bytes() const { return value_bytes_; }
  /// Returns the size that counts against limits::kv_memory_bytes.
  std::uint64_t memory_bytes() const;
  kv_quotas quotas(const limits& max) const { return quotas_.value_or(kv_quotas{max.kv_keys, max.kv_bytes}); }

  /// `revision` is the counter.
  answer change(turn&, change_kv&&, std::uint64_t& revision);
  /// Returns the answer for the first condition that is not met.
  std::optional<answer> unmet(const turn&, const std::vector<kv_condition>&) const;
  /// Applies all operations or none.
  answer step(turn&, std::vector<kv_op>&&, std::uint64_t& revision);

  /// Removes values that are over, up to ended_at_once.
  answer end(turn&, std::uint64_t& revision);
  static constexpr std::size_t ended_at_once = 500;
  /// How many values are over, counted up to `most`.
  std::size_t count_over(wall_time now, std::size_t most) const;

  /// Removes what ends with the session, at most so many; to be called until it owns nothing.
  void end_session(turn&, session_epoch, std::size_t most, std::uint64_t& revision);
  bool owns(session_epoch) const override;
  std::vector<session_epoch> owners() const;

  void restore(const kv_record&);

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override;
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size() + unsaved_texts_ + (have_quotas_changed_ ? 1 : 0); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool expired) override;
  void recall_work(turn&, const session_end&) override {}
  void add_duties(const machine&, const outlook&, duty_plan&) const override;
  std::optional<wall_time> next_duty(const machine&, wall_time now) const override;
  std::optional<wall_time> expiry_after(wall_time now) const override;
  std::optional<command_body> expiry_command() const override { return end_kv{}; }

 private:
  friend class kv_draft;
  answer set_quotas(const turn&, const set_kv_quotas&);
  /// No answer: there is room for so many keys more, and so many bytes of them and of values.
  std::optional<answer> lacks_room(const turn&, std::int64_t keys, std::int64_t key_bytes,
                                   std::int64_t value_bytes) const;
  /// The value is whole, whatever its length. `near`: the key's lower bound.
  void set(turn&, map::iterator near, const std::string& key, kv_value);
  unsaved_text& mark(map::iterator);
  void mark(map::iterator, unsaved_text);
  void move_end(map::iterator, wall_time ends);
  void remove(turn&, map::iterator, bool ended, std::uint64_t revision);
  void link(map::const_iterator);
  void unlink(map::const_iterator);

  map values_;
  std::optional<kv_quotas> quotas_;
  bool have_quotas_changed_ = false;  // since they were collected
  // Derived; the views are keys of values_.
  std::uint64_t key_bytes_ = 0, value_bytes_ = 0;
  std::set<std::pair<session_epoch, std::string_view>> owned_;  // what ends with a session
  std::set<std::pair<wall_time, std::string_view>> timed_;      // what ends at a time
  std::map<std::string, unsaved_text> changed_;                 // since they were collected
  std::size_t unsaved_texts_ = 0;                               // those of them with something to tell
};

inline const kv_table& kv_in(const machine& m) { return m.state<kv_table>(); }

void add_fields(digest_builder&, const kv_value&);

}  // namespace coterie::machine
