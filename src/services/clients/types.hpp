// The commands and records of client sessions and instances (docs/services/client-sessions.md), as plain data.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "machine/happening.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

struct instance_id {
  std::string application, name;
  friend auto operator<=>(const instance_id&, const instance_id&) = default;
};

// ---- commands ------------------------------------------------------------------------------------------------------

/// Opens a session, unless one with this key is open. The answer's value is its epoch.
struct open_client {
  client_credential credential{};
  instance_id instance{};
  bool named = false;  ///< The user chose the instance's name, so its state outlives the session.
  std::string endpoint{};
  std::map<std::string, std::string> tags{};
  std::chrono::milliseconds ttl{15'000};
  std::uint32_t job_concurrency = 0;
  bool paused = false;
  node_id node{};  ///< The node that received the request.
  static constexpr command_traits traits() {
    return {level_with::client_sessions, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Ends the header's client session. Started deliveries count as lost, and the others are handed back.
struct close_client {
  std::vector<std::uint64_t> started{};  ///< Fencing tokens, in ascending order.
  bool exited = false;                   ///< The process is gone, so all deliveries count as started.
  bool lapsed = false;                   ///< The client has lost its lease, so its locks are reported as lost.
  command_traits traits() const {
    return {lapsed ? level_with::lapsed_closes : level_with::client_sessions, sender::any_node, effect::changes_data,
            resubmit::if_asked, own_entry};
  }
};

/// Changes the state of the header's client session, or of its instance.
struct update_client {
  std::optional<bool> passive{}, paused{};
  static constexpr command_traits traits() {
    return {level_with::client_sessions, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Stops the renewals of a session. What it holds is freed only when it expires, because the client may still use it.
struct revoke_client {
  session_epoch epoch;
  static constexpr command_traits traits() {
    return {level_with::client_sessions, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

struct passivate_instance {
  instance_id instance;
  bool passive = true;
  static constexpr command_traits traits() {
    return {level_with::client_sessions, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Takes a cursor of the header's instance or, with a position, moves it. The answer's values are its position and the
/// last trimmed id of the journal.
struct use_cursor {
  std::string journal, consumer;
  std::optional<std::uint64_t> position{};  ///< A position beyond the journal's end means its end.
  bool release = false;
  static constexpr command_traits traits() {
    return {level_with::client_sessions, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

enum class cursor_edit : std::uint8_t { remove, skip_gap };

/// An operator's change of an instance's cursor. It is refused while a session holds the cursor.
struct edit_cursor {
  instance_id instance;
  std::string journal, consumer;
  cursor_edit what = cursor_edit::remove;
  static constexpr command_traits traits() {
    return {level_with::edited_cursors, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Drops the cursors of the named instances that have no session, and have not used any cursor for some time. The
/// answer's value is the number of those instances.
struct prune_instances {
  std::string application;  ///< If it is empty, all applications are pruned.
  milliseconds unused_for{};
  static constexpr command_traits traits() {
    return {level_with::pruned_instances, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

using client_commands = type_list<open_client, close_client, update_client, revoke_client, passivate_instance,
                                  use_cursor, prune_instances, edit_cursor>;
template <listed_in<client_commands> T>
struct command_list<T> : client_commands {};
result<void> check(client_commands, const command_body&, const limits&);

// ---- records -------------------------------------------------------------------------------------------------------

/// The idempotency key of an add whose response the client has not confirmed yet. A batch has the keys KEY/0, KEY/1...
struct unconfirmed_key {
  request_seq seq;
  std::string queue, key;
};

/// What a client session has in addition to its session_record.
struct client_record {
  session_epoch epoch;
  client_credential credential{};
  instance_id instance{};
  std::string endpoint{};
  wall_time opened{};
  bool named = false, passive = false, paused = false, revoked = false;
  std::vector<unconfirmed_key> keys{};

  static constexpr std::string_view key_classes = "c";
  bytes storage_key() const { return number_key('c', epoch.value); }
};

struct instance_cursor {
  std::string journal, consumer;
  std::uint64_t position = 0;
  session_epoch holder{};  ///< The cursor is free if this session has ended.
  wall_time used{};        ///< In the time of turn::lived.
};

/// The state of a named instance that is passive or has cursors.
struct instance_record {
  instance_id id;
  bool passive = false;
  std::vector<instance_cursor> cursors{};

  static constexpr std::string_view key_classes = "i";
  bytes storage_key() const { return name_key('i', id.application, id.name); }
};

using client_records = type_list<client_record, instance_record>;
template <listed_in<client_records> T>
struct record_list<T> : client_records {};

// ---- happenings -----------------------------------------------------------------------------------------------------

enum class client_change : std::uint8_t { opened, activated, passivated, revoked, closed, exited, expired };

const char* to_string(client_change);

struct client_changed {
  session_epoch epoch;
  instance_id instance;
  client_change what{};
  bool has_ended() const { return what >= client_change::closed; }
};

using client_happenings = type_list<client_changed>;
template <listed_in<client_happenings> T>
struct happening_list<T> : client_happenings {};

}  // namespace coterie::machine
