// What clients ask a node for.
#include "node/codecs.hpp"
#include "wire/frame_building.hpp"
// This comes last, because it names the types of all services.
#include "client.codec.h"

namespace coterie::wire {
namespace schema {

void put_alternative(Request::Builder b, const get_members& v) {
  v.places ? b.setGetMembers() : b.setGetMembersWithoutPlaces();
}

request get_custom(Request::Reader r) {
  require(r.isGetMembers() || r.isGetMembersWithoutPlaces(), "unknown request");
  return get_members{r.isGetMembers()};
}

namespace {

/// Some members of requests are encoded outside the union.
template <class T>
void put_outer_fields(Request::Builder b, const T& v) {
  if constexpr (requires { v.stale->max_age; }) {
    b.setStale(v.stale.has_value());
    if (v.stale) put(b.initMaxAge(), v.stale->max_age);
  }
  if constexpr (requires { v.stale.max_age; }) put(b.initMaxAge(), v.stale.max_age);
  if constexpr (requires { v.consumer; })
    if (!v.consumer.empty()) b.setConsumer(text(v.consumer));
  if constexpr (std::same_as<T, add_job>) b.setLocal(v.local);
  if constexpr (std::same_as<T, work_queue>) b.setWindow(v.window);
}

template <class T>
void get_outer_fields(Request::Reader r, T& v) {
  if constexpr (requires { v.stale->max_age; })
    if (r.getStale()) get(r.getMaxAge(), v.stale.emplace().max_age);
  if constexpr (requires { v.stale.max_age; }) get(r.getMaxAge(), v.stale.max_age);
  if constexpr (requires { v.consumer; }) v.consumer = get_name(r.getConsumer());
  if constexpr (std::same_as<T, add_job>) v.local = r.getLocal();
  if constexpr (std::same_as<T, work_queue>) v.window = r.getWindow();
}

}  // namespace
}  // namespace schema

namespace {
constexpr std::int64_t longest_timeout_ms = 365ll * 24 * 3'600'000;
}

bytes encode(std::uint64_t call, const request& v, std::optional<milliseconds> timeout) {
  return build_frame<schema::Request>(frame_kind::request, 512 + payload_size(v), [&](schema::Request::Builder b) {
    b.setCall(call);
    if (timeout) b.setTimeoutMs(std::max<std::int64_t>(timeout->count(), 0));
    visit_in(engine::all_requests(), v, [&](const auto& x) {
      put_alternative(b, x);
      schema::put_outer_fields(b, x);
    });
  });
}

result<decoded_request> decode_request(byte_view body) {
  if (auto fits = check_length(body, frame_kind::request); !fits) return tl::unexpected(std::move(fits.error()));
  std::uint64_t call = 0;
  auto decoded = decode<schema::Request>(body, [&call](schema::Request::Reader r) {
    call = r.getCall();
    decoded_request d{call, schema::get_alternative<request>(r), {}};
    visit_in(engine::all_requests(), d.what, [&](auto& x) { schema::get_outer_fields(r, x); });
    if (const auto t = r.getTimeoutMs(); t >= 0)
      d.timeout = milliseconds(std::min<std::int64_t>(t, longest_timeout_ms));
    return d;
  });
  if (!decoded && decoded.error().code == errc::bad_name) decoded.error().first = call;
  return decoded;
}

bytes encode_cancel(std::uint64_t call) {
  return build_frame<schema::Cancel>(frame_kind::cancel, 0, [&](schema::Cancel::Builder b) { b.setCall(call); });
}

result<std::uint64_t> decode_cancel(byte_view body) {
  if (auto fits = check_length(body, frame_kind::cancel); !fits) return tl::unexpected(std::move(fits.error()));
  return decode<schema::Cancel>(body, [](schema::Cancel::Reader r) { return r.getCall(); });
}

}  // namespace coterie::wire
