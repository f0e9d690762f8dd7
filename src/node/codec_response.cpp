// What a node answers its clients.
#include "node/codecs.hpp"
#include "wire/frame_building.hpp"
// This comes last, because it names the types of all services.
#include "client.codec.h"

namespace coterie::wire {
namespace schema {

response get_custom(Response::Reader) { refuse("unknown response"); }

namespace {

constexpr int response_nesting = 10;  // a list of jobs, each with lists of parameters that are lists

/// Responses to reads that may be stale have their `as_of`, and their `more` if any, outside the union.
template <class T>
void put_outer_fields(Response::Builder b, const T& v) {
  if constexpr (requires { v.as_of; }) {
    put(b.initAsOf(), v.as_of);
    if constexpr (requires { v.more; }) b.setMore(v.more);
  }
}

template <class T>
void get_outer_fields(Response::Reader r, T& v) {
  if constexpr (requires { v.as_of; }) {
    if (r.getAsOf().isSome()) get(r.getAsOf(), v.as_of);
    if constexpr (requires { v.more; }) v.more = r.getMore();
  }
}

/// About how many bytes it takes.
std::size_t hint_of(const response& v) {
  std::size_t n = 512;
  if (const auto* e = get_if<entries>(&v)) {
    n += size_of(e->list);
  } else if (const auto* m = get_if<message_out>(&v)) {
    n += m->body.size();
  } else if (const auto* a = get_if<node_answer>(&v)) {
    n += a->body.size();
  } else if (const auto* q = get_if<question_out>(&v)) {
    n += q->body.size();
  } else if (const auto* s = get_if<snapshot_page>(&v)) {
    n += size_of(s->items);
  } else if (const auto* l = get_if<kv_list>(&v)) {
    for (const auto& x : l->values) n += 96 + x.key.size() + x.value.size();
  } else if (const auto* c = get_if<kv_out>(&v)) {
    n += c->value ? c->value->size() : 0;
  } else if (const auto* g = get_if<entry_given>(&v)) {
    n += size_of(g->entry.item);
  }
  return n;
}

}  // namespace
}  // namespace schema

bytes encode(std::uint64_t call, const response& v, bool last) {
  return build_frame<schema::Response>(frame_kind::response, schema::hint_of(v), [&](schema::Response::Builder b) {
    b.setCall(call);
    b.setLast(last);
    visit_in(engine::all_responses(), v, [&](const auto& x) {
      put_alternative(b, x);
      schema::put_outer_fields(b, x);
    });
  });
}

result<decoded_response> decode_response(byte_view body) {
  if (auto fits = check_length(body, frame_kind::response); !fits) return tl::unexpected(std::move(fits.error()));
  return decode<schema::Response>(
      body,
      [](schema::Response::Reader r) {
        decoded_response d{r.getCall(), r.getLast(), schema::get_alternative<response>(r)};
        visit_in(engine::all_responses(), d.what, [&](auto& x) { schema::get_outer_fields(r, x); });
        return d;
      },
      schema::response_nesting);
}

}  // namespace coterie::wire
