#include "api/trial_start.hpp"

#include <utility>

#include "api/core/options.hpp"
#include "runtime/trial_start.hpp"

namespace coterie::detail {

result<void> trial_start(const settings::values& o) {
  auto options = driver_options_of(o);
  if (!options) return tl::unexpected(options.error());
  return runtime::trial_start(std::move(*options), address::parse(o.http).value_or(address()));
}

}  // namespace coterie::detail
