// Whether each setting is what its row allows. What goes with what is checked at the start (runtime/start.cpp).
#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"
#include "settings/table.hpp"

namespace coterie::settings {

/// bad_argument names the first that is not, and what it may be.
result<void> check(const values&);
/// Checks one setting. The error calls it `called`.
result<void> check(const setting&, const values&, std::string_view called);
/// Returns the mistakes in the settings that do not prevent a start.
texts all_warnings(const values&);
/// For people: "1 to 120 s", "text or json"; empty when it may be anything.
std::string allowed(const setting&);

}  // namespace coterie::settings
