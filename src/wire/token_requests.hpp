// Requests and responses for API tokens. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <string>
#include <vector>

#include "machine/token_types.hpp"
#include "wire/operation.hpp"

namespace coterie::wire {

struct token_list {
  std::vector<machine::token_record> tokens;
};

using token_responses = type_list<token_list>;

// ---- requests ------------------------------------------------------------------------------------------------------

/// Adds an API token, or changes its permissions.
struct add_token {
  machine::token_record token;

  using response_type = done;
  static constexpr operation traits() { return {.access = access_mode::write, .level = level_with::tokens}; }
};

/// Revokes an API token.
struct remove_token {
  std::string id;

  using response_type = done;
  static constexpr operation traits() { return {.access = access_mode::write, .level = level_with::tokens}; }
};

/// Lists the tokens. The read is linearizable.
struct list_tokens {
  using response_type = token_list;
  static constexpr operation traits() { return {.access = access_mode::privileged_read}; }
};

/// Streams this node's list of tokens, immediately and after each change.
struct follow_tokens {
  using response_type = token_list;
  static constexpr operation traits() {
    return {.access = access_mode::privileged_read, .needs = prerequisite::formed_cluster};
  }
};

using token_requests = type_list<add_token, remove_token, list_tokens, follow_tokens>;

}  // namespace coterie::wire
