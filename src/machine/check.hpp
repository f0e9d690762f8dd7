// Validation that several services share.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "machine/command.hpp"
#include "machine/limits.hpp"

namespace coterie::machine {

/// Accepts 1 to 255 bytes of printable UTF-8. `what` names the kind of thing in the error message.
result<void> check_name(std::string_view what, std::string_view name);
/// Accepts 1 to 255 characters from [a-z0-9_.], and optionally hyphens.
result<void> check_identifier(std::string_view name, std::string_view what, bool allows_hyphens);
/// Accepts UTF-8 of at most `most` characters.
result<void> check_points(std::string_view what, std::string_view text, std::size_t most);
result<void> check_tags(std::string_view whose, const std::map<std::string, std::string>&, const limits&);
/// Returns the refusal for a resent write that has no idempotency key.
result<void> resent_without_key();
/// Returns at most `size` bytes of the text, without splitting a character.
std::string cut_text(const std::string&, std::size_t size);

}  // namespace coterie::machine
