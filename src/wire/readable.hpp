// Decides whether every node can read a command, and provides the stand-in that enters the log in place of one that
// fails (docs/internals/consensus.md 1.12). Like the codec of commands, these functions are defined in src/node.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "machine/command.hpp"

namespace coterie::wire {

/// The encoded size of the commands in one log entry. The largest batch takes less than 26 MiB. The rest of a frame is
/// left for the message around the entry, and for what a record gains later, such as the runs of a job.
inline constexpr std::size_t max_entry_bytes = 30u << 20;

/// Decodes the payload of a new log entry, or returns the error for the caller. Existing entries have no size limit.
result<std::vector<machine::command>> decode_proposal(byte_view payload);
/// Returns the error that decode_proposal() would return for an entry with only this command.
result<void> check_readable(const machine::command&);

/// Returns a command with the same sessions and sequence numbers, which every version refuses when it applies it.
machine::command stand_in_for(const machine::command&);
/// Does the same for an encoded command. It fails if not even the header can be read.
result<machine::command> stand_in_for(byte_view);
/// Returns the reason why the command was replaced, if this answer to it is that of a stand-in.
result<void> check_not_replaced(const machine::command_body&, const machine::answer&, const machine::limits&);

/// Returns the name of the command's type, such as queue_end.
std::string_view type_name_of(const machine::command_body&);

}  // namespace coterie::wire
