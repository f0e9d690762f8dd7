// The commands and records of the cluster itself: members, sessions, the feature level and the time of the log.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/big_endian.hpp"
#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/level.hpp"
#include "base/notary.hpp"
#include "base/result.hpp"
#include "base/time.hpp"
#include "machine/command.hpp"
#include "machine/record.hpp"

namespace coterie::machine {

/// Fence of a grant or of a job claim: log index of the granting entry * 2^20 + sequence (docs/internals/consensus.md
/// 2).
constexpr std::uint64_t fence_of(log_index granted, std::uint64_t seq = 0) {
  return granted.value << fence_sequence_bits | seq;
}
/// A grant's number is the index of its entry; what its owner sees is a fence.
constexpr std::uint64_t fence_of(grant_id g) { return fence_of(log_index(g.value)); }
constexpr grant_id grant_of(std::uint64_t fence) { return grant_id(fence >> fence_sequence_bits); }

// ---- commands ------------------------------------------------------------------------------------------------------

/// Runs that a node begins at once, unless it says otherwise.
inline constexpr std::uint32_t usual_places = 16;

// Registry. view_id counts the entries that changed it.
/// Joins, or changes what is known of a member.
struct add_member {
  node_id id;
  std::string name;
  address at;
  feature_level level = first_level;  ///< the highest that it supports
  public_key key{};                   ///< that it signs with; not set = not known yet
  log_index grants{};  ///< from level 4 on: of a cluster that it comes from; later grants here have larger numbers
  command_traits traits() const {
    return {level_if(bool(grants), level_with::carried_fences), sender::any_node, effect::housekeeping,
            resubmit::if_asked, own_entry};
  }
};

/// Left (by_itself) or removed by an operator; the id never returns.
struct remove_member {
  node_id id;
  bool by_itself = false;
  /// From level 4 on: by the leader, since the member was silent for long. Should it return, it takes another id by
  /// itself.
  bool forgotten = false;
  command_traits traits() const {
    return {level_if(forgotten, level_with::forgotten_members), sender::any_node, effect::changes_data,
            resubmit::if_asked, own_entry};
  }
};

/// What gossip found, agreed by all: one change of the view, however many it names (docs/internals/membership.md 1).
struct change_view {
  std::vector<node_id> failed;  ///< unreachable; who stopped in order has not failed
  std::vector<node_id> back;    ///< answer again
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

/// Leaders may answer reads alone for so long (docs/internals/consensus.md 1.8); zero = never. The Raft configuration
/// follows.
struct set_read_lease {
  milliseconds lease{0};
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Leaders come from this zone while a voter there is fit (docs/how-to/multi-region.md); empty = from any. From level 4
/// on.
struct set_lead_zone {
  std::string zone;
  static constexpr command_traits traits() {
    return {level_with::lead_by_distance, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// All members support it: from here on the state goes by the rules of that level (docs/how-to/upgrade.md). Its entry
/// is one that older versions can't read, so none of them goes past it.
struct raise_level {
  feature_level level = first_level;
  milliseconds leap{0};  ///< as in set_time: of the time before that was known, which nothing told
  static constexpr command_traits traits() {
    return {first_level, sender::leader_only, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

/// By the leader: the last stamp is not what the voters' clocks say, and the time of the log goes on from here
/// (docs/internals/consensus.md 1.11).
struct set_time {
  wall_time now;
  milliseconds leap{0};  ///< by how much the time was set, of what is no passing of time; negative: back
  /// The cluster was down for this much of this leap, or of an earlier one that could not say so at its level.
  milliseconds downtime{0};
  milliseconds max_lag{0};  ///< The new value of global_record::max_lag.
  command_traits traits() const {
    const bool concerns_keys = downtime != milliseconds(0) || max_lag != milliseconds(0);
    const auto level = concerns_keys ? level_with::counted_downtime : level_with::time_corrections;
    return {level, sender::leader_only, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

// Sessions (docs/internals/consensus.md 1.9).
struct open_session {
  node_id node;
  boot_epoch boot;
  std::uint64_t nonce = 0;
  milliseconds ttl{5'000};
  bool active = true;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

/// Void unless proposer is the entry's term.
struct expire_session {
  session_epoch epoch;
  term_number proposer;
  static constexpr command_traits traits() {
    return {first_level, sender::leader_only, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

/// clean: locks are free at once, and runs are `lost` (before level 2 `aborted`).
struct close_session {
  session_epoch epoch;
  /// From level 2 on: its runs that had begun, by fence, as its node says. The others never begin, and are handed back.
  std::optional<std::vector<std::uint64_t>> begun{};
  command_traits traits() const {
    return {level_if(bool(begun), level_with::owed_runs), sender::any_node, effect::housekeeping, resubmit::if_asked,
            own_entry};
  }
};

/// The header's session takes work from now on, or none.
struct set_activity {
  bool active = true;
  bool stopping = false;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

using kernel_commands = type_list<add_member, remove_member, change_view, set_read_lease, set_lead_zone, raise_level,
                                  set_time, open_session, expire_session, close_session, set_activity>;
template <listed_in<kernel_commands> T>
struct command_list<T> : kernel_commands {};
result<void> check(kernel_commands, const command_body&, const limits&);

// ---- records --------------------------------------------------------------------------------------------------------

/// Ids that follow one another.
struct id_range {
  std::uint64_t first = 0, last = 0;
};

/// What remains of all removed journals and queues. Each new one inherits it, because it may have the same name.
struct removed_names {
  std::uint64_t last_journal_id = 0;
  log_index forgotten_key{};
  friend bool operator==(const removed_names&, const removed_names&) = default;
};

struct global_record {
  std::uint64_t view = 0;
  std::uint64_t last_journal_id = 0;
  wall_time last_stamp;
  milliseconds read_lease{0};
  feature_level level = first_level;
  milliseconds leapt{0};     ///< how much of last_stamp no time passed for: sum of all set_time::leap
  std::string correct_from;  ///< jobs from this id on may have next times of before the time was set back; empty = none
  std::uint64_t revision = 0;  ///< the number of the last change of a value by key
  /// Ids of journals that this cluster never gives: the one that it was restored from may have, after the snapshot. In
  /// order; from level 4 on.
  std::vector<id_range> other_ids{};
  std::uint64_t grants_ahead = 0;   ///< so much larger is a grant's number than the index of its entry; from level 4 on
  std::uint64_t last_entry_id = 0;  ///< of all queues
  std::string lead_zone{};
  /// The index at which the cluster reached level 6 or was restored. Keys from before may have been lost without a
  /// trace.
  log_index keys_tracked_since{};
  removed_names removed{};
  milliseconds downtime{0};  ///< The part of `leapt` in which the cluster was down: the sum of all set_time::downtime.
  /// Log time may be this far behind, because the voters' clocks have disagreed since an outage. That part of the next
  /// leap is no downtime.
  milliseconds max_lag{0};

  static constexpr std::string_view key_classes = "g";
  bytes storage_key() const { return class_key('g'); }
};

struct member_record {
  node_id id;
  std::string name;
  address at;
  std::uint64_t view_joined = 0;
  bool removed = false, left = false;
  bool stopped = false;               ///< it closed its last session: away in order, and expected back
  bool failed = false;                ///< by the last view that names it; it keeps its place
  feature_level level = first_level;  ///< the highest that it supports
  public_key key{};                   ///< that it signs with, bound to its id for good; not set = none yet
  wall_time away{};        ///< since when it stopped or failed, by turn::lived, and from level 4 on; zero = it did not
  bool forgotten = false;  ///< as of remove_member
  std::uint64_t view_removed = 0;  ///< It is zero for a removal below level 9.

  static constexpr std::string_view key_classes = "m";
  bytes storage_key() const {
    auto out = number_key('m', id.hi);
    put_big_endian(out, id.lo);
    return out;
  }
};

/// The slots of a job runner.
struct runner_slots {
  std::uint32_t own = 0;   ///< If this is 0, the runner has no slots besides those of its session.
  std::uint32_t hung = 0;  ///< The handlers that occupy those slots although their runs are no longer active.
  friend bool operator==(const runner_slots&, const runner_slots&) = default;
};

struct session_record {
  session_epoch epoch;
  node_id node;
  boot_epoch boot;
  std::uint64_t nonce = 0;
  milliseconds ttl{0};
  bool active = true, stopping = false;
  std::vector<std::string> runners;    ///< sorted
  request_seq acked;                   ///< all seq <= this are done and forgotten, never executed again
  std::map<request_seq, answer> used;  ///< executed, answer kept until acknowledged
  // As of set_places.
  std::uint32_t places = usual_places;
  std::vector<std::string> apart{};
  /// A client session also has a client_record. `node` is only the node through which it was opened.
  bool is_client = false;
  std::map<std::string, std::string> tags{};  ///< Only a client session has tags here.
  std::uint32_t hung = 0;                     ///< See set_places.
  /// The runners that were registered with other slots than the default.
  std::map<std::string, runner_slots, std::less<>> slots{};
  wall_time first_offer{};  ///< When it first stated a runner or its slots at level 8 or later.

  static constexpr std::string_view key_classes = "s";
  bytes storage_key() const { return number_key('s', epoch.value); }
};

using kernel_records = type_list<global_record, member_record, session_record>;
template <listed_in<kernel_records> T>
struct record_list<T> : kernel_records {};

}  // namespace coterie::machine
