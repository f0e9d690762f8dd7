// What a caller is told of its own command: the machine's answer in the words of clients. One rule for each kind of
// command; nothing is guessed from numbers.
#pragma once

#include <string>
#include <variant>

#include "engine/context.hpp"
#include "engine/requests/outbox.hpp"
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
struct expects_session {};
struct expects_release {};
struct expects_cursor {};
using expectation = std::variant<expects_done, expects_ids, expects_job, expects_count, expects_revision,
                                 expects_change, expects_step, expects_session, expects_release, expects_cursor>;

expectation expected_of(const machine::command_body&);
/// Makes the response for an answer that is ok. `m`: the state as of the entry that the command became, or later.
wire::response response_to(const expectation&, const machine::answer&, const machine::machine& m, const context&);

/// Tells a client session whether the response that follows is the committed outcome of its write. Returns false if the
/// session has ended, in which case the call is complete.
bool announce_client_outcome(context&, call_id, const outbox::answered&, log_index applied);
/// Returns how long a client may rely on a renewal. The margin gives its handlers time to stop.
wire::milliseconds client_validity(wire::milliseconds ttl, const options&);

}  // namespace coterie::engine
