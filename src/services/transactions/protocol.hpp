// The request and response for transactions. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <cstdint>
#include <vector>

#include "services/transactions/types.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

struct kv_stepped {
  bool done = false;
  std::uint64_t revision = 0;        ///< done: the store's then. Else that of the key whose condition failed
  std::int64_t gives = 0;            ///< done: what the last op gives. Else the place of that condition
  bool more = false;                 ///< a remove_some has left keys
  std::vector<std::uint64_t> ids{};  ///< Those of the queue entries, and then those of the journal entries.

  static constexpr std::size_t payload_size() { return 0; }
};

using transaction_responses = type_list<kv_stepped>;
template <listed_in<transaction_responses> T>
struct response_list<T> : transaction_responses {};

/// Executes a transaction.
struct step_kv {
  machine::step_kv step;

  using response_type = kv_stepped;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
  std::size_t payload_size() const {
    return step.size() + step.conditions.size() * sizeof(machine::kv_condition) +
           step.ops.size() * sizeof(machine::kv_op) + step.additions() * sizeof(machine::transaction_entry);
  }
};

using transaction_requests = type_list<step_kv>;
template <listed_in<transaction_requests> T>
struct request_list<T> : transaction_requests {};

}  // namespace coterie::wire
