// The routes of each service. Each list is defined below its handlers, and routes() joins the lists.
#pragma once

#include <cstddef>
#include <span>

#include "gateway/arguments.hpp"
#include "gateway/routes.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::machine {
struct queue_item;
}

namespace coterie::wire {
struct cursor_position;
}

namespace coterie::gateway {

/// The body size limit of the routes that accept a batch.
inline constexpr std::size_t most_batch_bytes = 24u << 20;

/// Returns the lock request that the path and the query describe.
wire::acquire_lock lock_request_in(const exchange&);
/// Returns the queue entry that a JSON object describes.
machine::queue_item queue_item_in(const exchange&, const arguments&);
/// Returns a list of entries. It refuses too many at once, because each one gets a copy of the trace context headers.
std::vector<arguments> queue_entries_in(const arguments& body, const char* name, std::string_view shape);
/// Returns the parameter `resent_after`, or 0 if it is absent.
log_index resent_after_in(const arguments&);
/// Responds with an instance's cursor.
void reply_cursor(exchange&, const wire::cursor_position&);

std::span<const route> lock_routes();
std::span<const route> value_routes();
std::span<const route> queue_routes();
std::span<const route> entry_routes();
std::span<const route> journal_routes();
std::span<const route> message_routes();
std::span<const route> job_routes();
std::span<const route> worker_routes();
std::span<const route> result_routes();
std::span<const route> session_routes();
std::span<const route> instance_routes();
std::span<const route> cluster_routes();
std::span<const route> batch_routes();

/// Returns the parameter `instance` of a message or a request, or an empty string.
std::string sending_instance(const exchange&);

}  // namespace coterie::gateway
