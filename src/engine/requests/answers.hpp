// What a caller is told of its own command: the machine's answer in the words of clients. One rule for each kind of
// command; nothing is guessed from numbers.
#pragma once

#include <string>
#include <variant>

#include "machine/machine.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

/// How the answer to a command is to be read.
struct expects_done {};
struct expects_ids {  ///< one caller's share of the entries that were appended, or added to a queue
  std::uint64_t first = 0, count = ~0ull;
};
struct expects_job {
  std::string id;
};
struct expects_count {};
struct expects_revision {};
struct expects_change {};
struct expects_step {};
using expectation =
    std::variant<expects_done, expects_ids, expects_job, expects_count, expects_revision, expects_change, expects_step>;

expectation expected_of(const machine::command_body&);
/// Makes the response for an answer that is ok. `m`: the state as of the entry that the command became, or later.
wire::response response_to(const expectation&, const machine::answer&, const machine::machine& m,
                           const calendar::zone_set*);

}  // namespace coterie::engine
