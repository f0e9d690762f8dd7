// The dashboard at /. At the API's listeners it can act with a token, so only its own script may run.
#pragma once

#include "gateway/exchange.hpp"

namespace coterie::gateway {

void serve_page(exchange&);

}  // namespace coterie::gateway
