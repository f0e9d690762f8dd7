// The JSON fields of the queue structs. Released keys must not change.
#pragma once

#include "render/fields.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::render {

inline constexpr field<machine::queue_options> queue_option_fields[] = {
    {"attempts", &machine::queue_options::attempts, "the number of attempts before an entry is dead-lettered"},
    {"pause_ms", &machine::queue_options::pause, "the initial retry backoff"},
    {"longest_pause_ms", &machine::queue_options::longest_pause,
     "the maximum retry backoff; the default is 1 hour, or `pause_ms` if that is longer"},
    {"key_window_ms", &machine::queue_options::key_window, "the deduplication window"},
    {"most_entries", &machine::queue_options::most_entries, "the maximum number of entries"},
    {"most_bytes", &machine::queue_options::most_bytes, "the maximum total size of the entries"},
    {"warn_length", &machine::queue_options::warn_length, "the queue length above which the node warns"},
    {"warn_age_ms", &machine::queue_options::warn_age, "how long a ready entry may wait before the node warns"},
};

inline constexpr field<machine::queue_controls> queue_control_fields[] = {
    {"paused", &machine::queue_controls::paused, "whether deliveries are paused"},
    {"max_concurrency", &machine::queue_controls::max_concurrency,
     "the maximum number of active entries in the cluster"},
    {"rate_limit", &machine::queue_controls::rate_limit, "the maximum number of deliveries in any rate period"},
    {"rate_period_ms", &machine::queue_controls::rate_period, "the period of the rate limit"},
    {"handler_timeout_ms", &machine::queue_controls::handler_timeout, "how long a handler may process an entry"},
    {"result_ttl_ms", &machine::queue_controls::result_ttl, "how long finished entries and their results are kept"},
    {"on_failure", &machine::queue_controls::on_failure,
     "the queue that receives a notice when an entry is dead-lettered or expires, or empty for none"},
};

/// An entry as a client adds it. A delivered entry has different fields (items.cpp).
inline constexpr field<machine::queue_item> queue_item_fields[] = {
    {.key = "message", .member = &machine::queue_item::message, .help = "the payload", .required = true},
    {"type", &machine::queue_item::type, "defined by the application"},
    {"key", &machine::queue_item::key, "the idempotency key: a duplicate within the deduplication window is not added"},
    {"group", &machine::queue_item::group, "a group whose entries are processed one at a time"},
    {.key = "priority",
     .member = &machine::queue_item::priority,
     .help = "from 0 (lowest) to 9 (highest)",
     .max = machine::priorities - 1},
    {"delay_ms", &machine::queue_item::delay, "the delay before the entry becomes ready"},
    {"not_before", &machine::queue_item::not_before,
     "the time at which the entry becomes ready, instead of `delay_ms`"},
    {"expires_ms", &machine::queue_item::expires, "the time after which an undelivered entry is dropped"},
    {"handler_timeout_ms", &machine::queue_item::handler_timeout,
     "the entry's handler timeout, instead of the queue's"},
    {"attempts", &machine::queue_item::attempts, "the entry's number of attempts, instead of the queue's"},
    {"traceparent", &machine::queue_item::traceparent, "the W3C trace context, instead of the request's"},
    {"tracestate", &machine::queue_item::tracestate, "the vendor-specific part of the W3C trace context"},
    {"binary", &machine::queue_item::binary, "whether `message` holds arbitrary bytes as hexadecimal digits"},
};

}  // namespace coterie::render
