// Describes unexpected exceptions, and marks the failure of a call that has caused one. Depends on no other layer.
#pragma once

#include <cstdint>
#include <exception>
#include <string>
#include <utility>

#include "base/result.hpp"

namespace coterie {

/// Returns the text of an exception, which is valid for as long as `thrown` is.
inline const char* exception_text(const std::exception_ptr& thrown) noexcept {
  try {
    std::rethrow_exception(thrown);
  } catch (const std::exception& e) {
    return e.what();
  } catch (...) {
    return "an exception that is not a std::exception";
  }
}

/// The value of failure::second that marks an internal_failure().
inline constexpr std::uint64_t internal_error_mark = UINT64_MAX;

/// Returns the failure of a call that has stopped its node, and that must not be retried because it would stop the next
/// node too. It has a code that released programs know, and that tells them whether anything may have changed.
inline failure internal_failure(bool is_write, std::string message) {
  return {is_write ? errc::indeterminate : errc::bad_argument, std::move(message), 0, internal_error_mark};
}

inline bool is_internal_failure(const failure& f) {
  return (f.code == errc::indeterminate || f.code == errc::bad_argument) && f.second == internal_error_mark;
}

}  // namespace coterie
