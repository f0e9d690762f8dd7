// Describes the exceptions that the application's queue handlers and job runners throw.
#pragma once

#include <exception>
#include <vector>

#include "services/queues/types.hpp"

namespace coterie::detail {

inline constexpr const char* unknown_exception = "threw an object that is not a std::exception";

/// Describes an exception and the chain of exceptions that are nested in it.
std::vector<machine::failure_part> describe_exception(std::exception_ptr);

/// Returns true if the exception, or one that is nested in it, is a std::system_error with this code.
bool is_caused_by(std::exception_ptr, errc);

}  // namespace coterie::detail
