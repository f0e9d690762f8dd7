// Tokens of the HTTP API as text: cot_ID_SECRET. Knows how one looks, not what it may do.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.hpp"

namespace coterie::secure {

bytes sha_256_of(byte_view);

/// With 256 random bits.
std::string new_token(std::string_view id);
/// Nothing when it is no token, or when its secret is too short to be one.
std::optional<std::string_view> id_in_token(std::string_view token);
/// SHA-256, in hexadecimal digits. A secret is random, so nothing slower is needed.
std::string hash_of_token(std::string_view token);
/// As a Content-Security-Policy names a script: sha256-BASE64.
std::string hash_of_script(std::string_view script);

}  // namespace coterie::secure
