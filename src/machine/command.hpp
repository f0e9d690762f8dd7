// Commands of the replicated log, and what each of them must declare about itself. The kernel handles a command by its
// traits alone, and leaves the rest to the service whose list it is in.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/envelope.hpp"
#include "base/ids.hpp"
#include "base/level.hpp"
#include "base/result.hpp"
#include "base/time.hpp"

namespace coterie::machine {

using milliseconds = std::chrono::milliseconds;
struct limits;

enum class sender : std::uint8_t {
  any_node,
  leader_only,  ///< The leader refuses it when another node forwards it.
};

enum class effect : std::uint8_t {
  housekeeping,  ///< Every cluster has such commands, so they do not mark it as used.
  changes_data,
  adds_data,     ///< It is refused while the disk is nearly full.
  appends_data,  ///< The same, and the data never changes again, so nothing is gained by saving it late.
};

/// Says when the submitting node sends a command again after the answer errc::unavailable.
enum class resubmit : std::uint8_t {
  if_asked,  ///< Only if the answer's value is not 0. That value is the delay in milliseconds.
  always,    ///< The leader prepared it for a state that has changed since.
};

/// Commands wait for room in lanes, which take turns in the order of their groups and names. The lane with an empty
/// group is not subject to flow control.
struct command_lane {
  std::string_view group{}, name{};
};

struct command_cost {
  bool shares_entry;  ///< If false, it has a log entry to itself, so it may derive ids from the entry's index.
  std::size_t bytes;  ///< The size of its strings, if it shares an entry.
  std::size_t work;   ///< The CPU time to apply and save it. A small command or one queue entry is one unit.
  command_lane lane;

  bool is_data() const { return !lane.group.empty(); }
};
inline constexpr command_cost own_entry{false, 0, 1, {}};
constexpr command_cost shared_entry(std::size_t bytes, std::size_t work, command_lane lane) {
  return {true, bytes, work, lane};
}

/// Every command returns these from a member function traits(). None of them has a default.
struct command_traits {
  constexpr command_traits(feature_level l, sender s, effect e, resubmit r, command_cost c)
      : level(l), from(s), does(e), again(r), cost(c) {}

  /// The command may be in the log from this level on. An earlier version would apply it differently, or not at all.
  feature_level level;
  sender from;
  effect does;
  resubmit again;
  command_cost cost;

  bool grows_data() const { return does >= effect::adds_data; }
};

constexpr feature_level level_if(bool is_used, feature_level level) { return is_used ? level : first_level; }

/// Digests of what a client presents with each request.
struct client_credential {
  std::uint64_t key = 0;    ///< The secret that the client chose for this session.
  std::uint64_t token = 0;  ///< The API token, or 0 for a caller on a Unix socket.
};

/// Marks a request or a command as made on behalf of a client session.
struct client_header {
  session_epoch session{};  ///< Zero if the node acts for itself.
  client_credential credential{};
  request_seq seq{}, ack{};
  request_seq abandoned{};     ///< The automatic idempotency keys of writes up to this one last their full window.
  bool automatic_key = false;  ///< The client library generated the idempotency key of this add or append.
};

template <class T>
struct command_list {};
struct command_body;

struct command_descriptor : descriptor<command_list> {
  template <class T>
  constexpr explicit command_descriptor(std::type_identity<T> type)
      : descriptor(type),
        traits([](const void* c) -> command_traits { return static_cast<const T*>(c)->traits(); }),
        validate([](const command_body& c, const limits& max) { return check(list_of<T>(), c, max); }) {}

  command_traits (*traits)(const void*);
  result<void> (*validate)(const command_body&, const limits&);
};

struct command_body : envelope<command_descriptor> {
  using envelope::envelope;
  /// If this is set, the command acts for that session instead of the session of the node that submits it.
  client_header client{};
};

inline command_traits traits_of(const command_body& b) {
  auto traits = b.type().traits(b.data());
  if (b.client.session && traits.level < level_with::client_sessions) traits.level = level_with::client_sessions;
  return traits;
}
inline feature_level level_of(const command_body& b) { return traits_of(b).level; }
/// Validates the arguments without looking at the state. A node calls this before it sends a command, so that a wrong
/// argument costs no log entry, and again when it applies the command.
inline result<void> check(const command_body& b, const limits& max) { return b.type().validate(b, max); }

/// What the log is made of; see command_cost for those that share an entry. With a session it is executed at most once
/// per (session, seq); `ack` is the largest seq below which (inclusive) the client has all its answers. Without one
/// (zero) it comes from a leader's duty or opens a session; such commands are idempotent.
struct command {
  session_epoch session;
  request_seq seq, ack;
  wall_time stamp;  ///< the time of the log at proposal (docs/internals/consensus.md 1.11)
  command_body body;
};

/// What a command came to. code zero = done.
struct answer {
  errc code{};
  std::uint64_t value = 0, value2 = 0;
  std::string text;                  ///< it failed: what happened, and what to do
  std::vector<std::uint64_t> ids{};  ///< See queue_add, queue_change and step_kv.
  bool ok() const { return code == errc{}; }
  friend bool operator==(const answer&, const answer&) = default;
};

}  // namespace coterie::machine
