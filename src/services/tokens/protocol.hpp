// Requests and responses for API tokens. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <string>
#include <vector>

#include "services/tokens/types.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

struct token_list {
  std::vector<machine::token_record> tokens;

  static constexpr std::size_t payload_size() { return 0; }
};

/// The part of a token that the metrics show. The members are those of machine::token_record.
struct token_expiry {
  std::string id;
  wall_time added{}, ends{};
};

using token_responses = type_list<token_list>;
template <listed_in<token_responses> T>
struct response_list<T> : token_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Adds an API token, or changes its permissions.
struct add_token {
  machine::token_record token;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Revokes an API token.
struct remove_token {
  std::string id;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Lists the tokens. The read is linearizable.
struct list_tokens {
  using response_type = token_list;
  static constexpr operation traits() { return {access_mode::privileged_read, prerequisite::log, admitted::normally}; }
};

/// Streams this node's list of tokens, immediately and after each change.
struct follow_tokens {
  using response_type = token_list;
  static constexpr operation traits() {
    return {access_mode::privileged_read, prerequisite::formed_cluster, admitted::normally};
  }
};

using token_requests = type_list<add_token, remove_token, list_tokens, follow_tokens>;
template <listed_in<token_requests> T>
struct request_list<T> : token_requests {};

}  // namespace coterie::wire
