// What a command's arguments may be. Asked before a request is sent, so that a wrong argument costs no log entry; apply
// asks again. Names of caches and labels follow the same rule although the machine has no caches.
#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"
#include "machine/limits.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

result<void> check_name(std::string_view what, std::string_view name);  ///< 1-255 bytes of printable UTF-8
/// 1-255 of [a-z0-9_.]; those of consumers are alike.
result<void> check_journal(std::string_view name, std::string_view what = "journal");
/// Accepts 1 to 255 characters from [a-z0-9_.-]. The name may also need a feature level; see queue_level().
result<void> check_queue(std::string_view name);
/// Refuses a backoff, other than the default, that its maximum would cut. Only the node that receives the request
/// checks this, because earlier versions have committed such options.
result<void> check_backoff(const queue_options&);
result<void> check(const command_body&, const limits&);
/// Shortens the message and the backoff of a worker's outcome, which must never be refused.
void fit_to_limits(entry_end&, const limits&);
/// At most so many bytes of it, and no part of a character.
std::string cut_text(const std::string&, std::size_t size);

}  // namespace coterie::machine
