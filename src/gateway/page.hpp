// The dashboard at / of the API's listeners. It acts with the user's token, so only its own script may run.
#pragma once

#include "gateway/exchange.hpp"

namespace coterie::gateway {

void serve_page(exchange&);

}  // namespace coterie::gateway
