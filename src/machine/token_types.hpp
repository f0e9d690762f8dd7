// Tokens of the HTTP API as plain data (docs/how-to/use-the-http-api.md). The state has their hashes, never a token.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.hpp"
#include "machine/command_traits.hpp"

namespace coterie::machine {

/// Each may do what those before it may.
enum class role : std::uint8_t { read, write, operate };

struct token_record {
  std::string id;
  std::string hash;  ///< SHA-256 of the whole token, in hexadecimal digits
  role may = role::read;
  std::vector<std::string> names{};  ///< it reaches only what begins with one of these; empty = everything
  wall_time ends{};                  ///< zero = never
};

/// Returns true if `after` lacks a role or a prefix that `before` has.
bool narrows(const token_record& before, const token_record& after);
inline bool has_expired(const token_record& t, wall_time now) { return t.ends != wall_time() && now >= t.ends; }

// ---- commands, from level 4 on -------------------------------------------------------------------------------------

/// The same hash again changes what the token may do. Another one under a known id is refused with errc::exists.
struct token_add {
  token_record token;
  static constexpr command_traits traits() { return {.level = level_with::tokens}; }
};

struct token_remove {
  std::string id;
  static constexpr command_traits traits() { return {.level = level_with::tokens}; }
};

using token_commands = type_list<token_add, token_remove>;

}  // namespace coterie::machine
