// The interface of a service's replicated state. It must be deterministic: the same commands give the same state,
// answers and writes on every node. An implementation also names its lists of `commands`, `records` and `happenings`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "machine/digest.hpp"
#include "machine/duties.hpp"
#include "machine/turn.hpp"

namespace coterie::machine {

struct session_end {
  session_epoch epoch;
  bool expired = true;
  bool is_client = false;
  /// The fencing tokens of the work that the session had started, or null if they are unknown.
  const std::vector<std::uint64_t>* started = nullptr;
};

class service_state {
 public:
  service_state() = default;
  service_state(const service_state&) = delete;
  virtual ~service_state() = default;

  /// Applies one of the service's commands, which has passed allows(). A refusal must change nothing.
  virtual answer execute(turn&, command_body&) = 0;

  // ---- storage ----
  /// Takes one of the service's stored records. Only the machine's globals are sure to be restored already.
  virtual void load(const machine&, const record&) = 0;
  /// Is called after the last record, to rebuild what is derived from them.
  virtual void loaded(machine&) = 0;
  /// Appends the writes for all changes since the last call, with the keys of each class in ascending order.
  virtual void collect(std::vector<write>&) = 0;
  /// Returns approximately how many writes collect() would append.
  virtual std::size_t unsaved() const = 0;
  /// Hashes the whole state, so that tests notice when replicas diverge.
  virtual void add_to(digest_builder&) const = 0;

  // ---- the end of a session ----
  /// Releases what the ended session owns, up to released_at_once items. The leader repeats this while owns() is true.
  virtual void release(turn&, session_epoch, bool expired) = 0;
  virtual bool owns(session_epoch) const = 0;
  /// Takes back the work that was assigned to the session. It is called once, after the first release().
  virtual void recall_work(turn&, const session_end&) = 0;
  static constexpr std::size_t released_at_once = 500;

  // All remaining functions are optional.

  /// Validates a command like check(), for a service whose limits depend on its state.
  virtual result<void> allows(const command_body& c, const limits& max) const { return check(c, max); }
  /// Returns how many of the unsaved records are large, although small commands change them. These are saved sooner.
  virtual std::size_t unsaved_large() const { return 0; }
  /// Returns the time zones other than UTC that the state depends on.
  virtual std::vector<std::string_view> time_zones() const { return {}; }

  // ---- changes of the cluster ----
  virtual void on_activity(turn&, session_epoch, bool /*takes_work*/) {}
  /// The session's node has opened a newer one, or was removed. The session itself lives on until it expires.
  virtual void on_superseded(turn&, session_epoch) {}
  virtual void on_level_raised(turn&) {}
  virtual void on_time_set_back(turn&, wall_time /*now*/) {}

  // ---- on the leader only ----
  /// Completes one of the service's commands with what execute() cannot compute, such as times in a time zone.
  virtual void prepare(const machine&, command&, const outlook&) const {}
  /// Adds the commands that are due. Proposing one of them twice must be harmless.
  virtual void add_duties(const machine&, const outlook&, duty_plan&) const {}
  /// Returns the earliest time after `now` at which a duty may become due without a further command.
  virtual std::optional<wall_time> next_duty(const machine&, wall_time /*now*/) const { return std::nullopt; }
  /// While a command that removes a name is on its way, the leader holds back the duties that concern that name.
  virtual std::optional<std::string_view> removed_by(const command_body&) const { return std::nullopt; }
  virtual std::vector<std::string_view> subjects_of(const command_body& /*duty*/) const { return {}; }
  /// Readers go by the time of the last applied command. If data has expired since then, the leader appends
  /// expiry_command() before it confirms a read. Times are on the scale of turn::key_time().
  virtual std::optional<wall_time> expiry_after(wall_time) const { return std::nullopt; }
  virtual std::optional<command_body> expiry_command() const { return std::nullopt; }
  /// Returns the shortest TTL that the command gives to such data.
  virtual std::optional<milliseconds> shortest_ttl(const command_body&) const { return std::nullopt; }
};

/// The state of the one service that opens sessions for clients also implements this. The registry has the sessions
/// themselves, and this knows who may use them.
class client_authority {
 public:
  /// Authenticates a command that has a client_header, and executes it at most once.
  virtual answer execute_for_client(turn&, command_body&) = 0;
  virtual void expire(turn&, session_epoch) = 0;
  /// Revokes the sessions that have this client_credential::token.
  virtual void revoke_credential(turn&, std::uint64_t token) = 0;
  virtual bool is_revoked(session_epoch) const = 0;
  /// Returns APPLICATION/INSTANCE.
  virtual std::string name_of(session_epoch) const = 0;
  /// Returns at most `max` commands that revoke the sessions of expired tokens.
  virtual std::vector<command_body> revocations_due(const machine&, wall_time now, std::size_t max) const = 0;

 protected:
  ~client_authority() = default;
};

/// Returns the earlier of two times, either of which may be absent.
inline std::optional<wall_time> earlier_of(std::optional<wall_time> a, std::optional<wall_time> b) {
  return !a || (b && *b < *a) ? b : a;
}

}  // namespace coterie::machine
