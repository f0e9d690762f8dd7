// Includes the whole C++ API except coterie/asio.hpp. See docs/reference/cpp.md for the conventions that it follows.
#pragma once

#include "coterie/async.hpp"          // IWYU pragma: export
#include "coterie/backup.hpp"         // IWYU pragma: export
#include "coterie/caches.hpp"         // IWYU pragma: export
#include "coterie/chrono.hpp"         // IWYU pragma: export
#include "coterie/common.hpp"         // IWYU pragma: export
#include "coterie/config.hpp"         // IWYU pragma: export
#include "coterie/election.hpp"       // IWYU pragma: export
#include "coterie/error.hpp"          // IWYU pragma: export
#include "coterie/files.hpp"          // IWYU pragma: export
#include "coterie/health.hpp"         // IWYU pragma: export
#include "coterie/index_feed.hpp"     // IWYU pragma: export
#include "coterie/instances.hpp"      // IWYU pragma: export
#include "coterie/jobs.hpp"           // IWYU pragma: export
#include "coterie/journal.hpp"        // IWYU pragma: export
#include "coterie/kv.hpp"             // IWYU pragma: export
#include "coterie/locks.hpp"          // IWYU pragma: export
#include "coterie/membership.hpp"     // IWYU pragma: export
#include "coterie/messages.hpp"       // IWYU pragma: export
#include "coterie/node.hpp"           // IWYU pragma: export
#include "coterie/node_settings.hpp"  // IWYU pragma: export
#include "coterie/queue.hpp"          // IWYU pragma: export
