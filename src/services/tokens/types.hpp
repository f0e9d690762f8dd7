// Tokens of the HTTP API as plain data (docs/how-to/use-the-http-api.md). The state has their hashes, never a token.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "machine/happening.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

/// Each may do what those before it may.
enum class role : std::uint8_t { read, write, operate };

struct token_record {
  std::string id;
  std::string hash;  ///< SHA-256 of the whole token, in hexadecimal digits
  role may = role::read;
  std::vector<std::string> names{};  ///< it reaches only what begins with one of these; empty = everything
  wall_time ends{};                  ///< zero = never
  wall_time added{};                 ///< When `ends` was set. Only the state sets this, from level 9 on.

  static constexpr std::string_view key_classes = "o";
  bytes storage_key() const { return name_key('o', id); }
};

using token_records = type_list<token_record>;
template <listed_in<token_records> T>
struct record_list<T> : token_records {};

/// Returns client_credential::token for the callers that present this token.
std::uint64_t credential_of(const token_record&);
/// Returns true if `after` lacks a role or a prefix that `before` has.
bool narrows(const token_record& before, const token_record& after);
inline bool has_expired(const token_record& t, wall_time now) { return t.ends != wall_time() && now >= t.ends; }
/// Counts the token's lifetime from `now` if its start is unknown or in the future. Returns true if it has changed.
bool start_lifetime(token_record&, wall_time now);

// ---- commands, from level 4 on -------------------------------------------------------------------------------------

/// The same hash again changes what the token may do. Another one under a known id is refused with errc::exists.
/// From level 9 on, an expired token is removed if it has the same id, or if the limit is reached.
struct token_add {
  token_record token;
  static constexpr command_traits traits() {
    return {level_with::tokens, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

struct token_remove {
  std::string id;
  static constexpr command_traits traits() {
    return {level_with::tokens, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

using token_commands = type_list<token_add, token_remove>;
template <listed_in<token_commands> T>
struct command_list<T> : token_commands {};
result<void> check(token_commands, const command_body&, const limits&);

// ---- happenings -----------------------------------------------------------------------------------------------------

struct token_changed {
  std::string id;
  bool removed = false;
};

using token_happenings = type_list<token_changed>;
template <listed_in<token_happenings> T>
struct happening_list<T> : token_happenings {};

}  // namespace coterie::machine
