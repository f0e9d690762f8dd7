// All requests that a node serves, and their responses. The C++ API, the HTTP API and the CLI use the same ones.
#pragma once

#include "base/result.hpp"
#include "wire/client_requests.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/job_requests.hpp"
#include "wire/journal_requests.hpp"
#include "wire/kv_requests.hpp"
#include "wire/lock_requests.hpp"
#include "wire/message_requests.hpp"
#include "wire/queue_requests.hpp"
#include "wire/token_requests.hpp"

namespace coterie::wire {

struct request : joined_variant<cluster_requests, lock_requests, job_requests, journal_requests, kv_requests,
                                queue_requests, message_requests, token_requests, session_requests, instance_requests> {
  using compiled_once::compiled_once;
  /// Only the HTTP API sets this, after it has authenticated the caller. It is never encoded.
  machine::client_header client{};
};

struct response : joined_variant<type_list<failure, done, appended>, cluster_responses, lock_responses, job_responses,
                                 journal_responses, kv_responses, queue_responses, message_responses, token_responses,
                                 client_responses> {
  using compiled_once::compiled_once;
};

/// These return what the request declares. A size that it does not declare is 0.
operation traits_of(const request&);
std::size_t payload_size(const request&);
std::size_t response_limit(const request&);

}  // namespace coterie::wire
