// The codecs of all services, for those of the top-level unions.
#pragma once

#include "node/services.hpp"
#include "services/clients/codec.hpp"
#include "services/jobs/codec.hpp"
#include "services/journals/codec.hpp"
#include "services/kv/codec.hpp"
#include "services/locks/codec.hpp"
#include "services/queues/codec.hpp"
#include "services/tokens/codec.hpp"
#include "wire/codec.hpp"
