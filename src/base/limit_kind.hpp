// Distinguishes the failures with errc::limit by what the caller can do about them. The kind travels in
// failure::second.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/result.hpp"

namespace coterie {

enum class limit_kind : std::uint8_t {
  temporary,           ///< the same request may succeed later; this is the default
  request_too_large,   ///< the request can never succeed
  stored_data,         ///< the request fails until somebody changes or removes stored data
  response_too_large,  ///< the response would exceed the request's max_bytes
};

inline failure limit_failure(limit_kind kind, std::string message) {
  return {errc::limit, std::move(message), 0, static_cast<std::uint64_t>(kind)};
}

inline tl::unexpected<failure> fail_too_large(std::string message) {
  return tl::unexpected(limit_failure(limit_kind::request_too_large, std::move(message)));
}

inline bool is_limit(const failure& f, limit_kind kind) {
  return f.code == errc::limit && f.second == static_cast<std::uint64_t>(kind);
}

}  // namespace coterie
