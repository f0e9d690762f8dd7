// What a client asks, once HTTP's syntax is off. Plain data.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ascii.hpp"

namespace coterie::gateway {

using namespace std::string_view_literals;

struct request {
  std::string method, target;
  bool is_old = false;  ///< HTTP/1.0, which knows no chunks
  bool keep_alive = true, chunked = false, expects_continue = false;
  std::uint64_t length = 0;  ///< of the body, unless it is chunked
  /// The headers that count here. All others are dropped.
  std::optional<std::string> host, origin, authorization, if_match, if_none_match, idempotency_key, session, sequence;
  std::optional<std::string> require_quorum, if_duplicate, gaps, continuation;
  bool prefers_minimal = false;         ///< It has `Prefer: return=minimal` (RFC 7240).
  std::string traceparent, tracestate;  ///< Repeated headers are joined with commas.
  std::string body;

  std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
};

}  // namespace coterie::gateway
