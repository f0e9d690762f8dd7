// The page at /, as the API's doors serve it: here it can act, with a token, and so only its own script may run.
#pragma once

#include "gateway/exchange.hpp"

namespace coterie::gateway {

void serve_page(exchange&);

}  // namespace coterie::gateway
