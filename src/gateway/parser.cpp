#include "gateway/parser.hpp"

#include <limits>
#include <utility>

#include <fmt/format.h>
#include <boost/beast/http/basic_parser.hpp>

#include "base/limit_kind.hpp"

namespace coterie::gateway {

namespace bh = boost::beast::http;

namespace {
std::optional<std::string>* place_of(request& r, std::string_view name) {
  if (name == "host") return &r.host;
  if (name == "origin") return &r.origin;
  if (name == "authorization") return &r.authorization;
  if (name == "if-match") return &r.if_match;
  if (name == "if-none-match") return &r.if_none_match;
  if (name == "coterie-session") return &r.session;
  if (name == "coterie-sequence") return &r.sequence;
  if (name == "coterie-require-quorum") return &r.require_quorum;
  if (name == "coterie-if-duplicate") return &r.if_duplicate;
  if (name == "coterie-gaps") return &r.gaps;
  if (name == "coterie-continuation") return &r.continuation;
  return name == "idempotency-key" ? &r.idempotency_key : nullptr;
}
}  // namespace

const char* add_header(request& r, std::string_view name, std::string_view value) {
  const auto lowercase = lowered(name);
  const std::string_view field = lowercase;
  if (field == "content-encoding" && lowered(value) != "identity")
    return "Content-Encoding is not supported: send the body uncompressed";
  if (field == "content-range") return "Content-Range is not supported: send the whole body";
  // Other types are ignored, but a list with this one would be stored as a single message.
  if (field == "content-type" && lowered(value).starts_with("application/vnd.coterie.batch+json"))
    return "the media type application/vnd.coterie.batch+json is not supported: send the list to queue-batches or "
           "journal-batches as application/json";
  if (field == "prefer" && lowered(value).find("return=minimal") != std::string::npos) r.prefers_minimal = true;
  const auto append_to = [value](std::string& list) { list.append(list.empty() ? "" : ",").append(value); };
  if (field == "traceparent") append_to(r.traceparent);
  if (field == "tracestate") append_to(r.tracestate);
  auto* const place = place_of(r, field);
  if (place == nullptr || !std::exchange(*place, std::string(value))) return nullptr;
  return "duplicate header: send Host, Origin, Authorization, If-Match, If-None-Match, Idempotency-Key and the "
         "Coterie headers at most once each";
}

struct parser::beast final : bh::basic_parser<true> {
  using text = boost::beast::string_view;
  using error = boost::beast::error_code;

  request head;
  std::optional<std::string> authority;
  std::string* body = nullptr;
  std::size_t head_bytes = 0;
  bool has_fields = false, names_coding = false;
  const char* wrong = nullptr;  // what Beast lets pass, and a proxy may have read in another way

  void on_request_impl(bh::verb, text method, text target, int version, error&) override {
    head.method.assign(method.data(), method.size());
    head.target.assign(target.data(), target.size());
    if (!head.target.starts_with('/')) split_absolute_target();
    head.is_old = version < 11;
  }
  /// RFC 9112, 3.2.2: the authority of an absolute target replaces the Host header.
  void split_absolute_target() {
    const auto start = lowered(std::string_view(head.target).substr(0, 8));
    if (!start.starts_with("http://") && start != "https://") return;
    const auto first = start.find('/') + 2, end = head.target.find_first_of("/?", first);
    authority = head.target.substr(first, end - first);
    head.target.erase(0, end);
    if (!head.target.starts_with('/')) head.target.insert(0, 1, '/');
  }
  // NOLINTNEXTLINE(modernize-use-override): only recent versions of Beast declare it
  void on_trailer_field_impl(bh::field, text, text, error&) {}
  void on_field_impl(bh::field known, text name, text value, error&) override {
    if (has_fields) return;  // a trailer
    const std::string_view said(value.data(), value.size());
    if (known == bh::field::expect) head.expects_continue = lowered(said) == "100-continue";
    if (known == bh::field::transfer_encoding && (std::exchange(names_coding, true) || lowered(said) != "chunked"))
      wrong = "unsupported Transfer-Encoding: only chunked is supported";
    if (const auto* problem = add_header(head, {name.data(), name.size()}, said)) wrong = problem;
  }
  void on_header_impl(error&) override {
    has_fields = true;
    if (authority) head.host = authority;
  }
  std::size_t on_body_impl(text part, error&) override {
    body->append(part.data(), part.size());
    return part.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t, text part, error& e) override { return on_body_impl(part, e); }
  void on_response_impl(int, text, int, error&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error&) override {}
  void on_chunk_header_impl(std::uint64_t, text, error&) override {}
  void on_finish_impl(error&) override {}
};

parser::parser() : beast_(std::make_unique<beast>()) {
  beast_->header_limit(most_head_bytes);
  beast_->body_limit(std::numeric_limits<std::uint64_t>::max());  // that is for the route to say
}
parser::~parser() = default;

result<std::size_t> parser::take(std::string_view in, std::string& body) {
  auto& b = *beast_;
  b.body = &body;
  const bool had_head = has_head();
  std::size_t used = 0;
  beast::error e;
  while (!e && used < in.size() && !has_all() && has_head() == had_head)
    used += b.put(boost::asio::const_buffer(in.data() + used, in.size() - used), e);
  if (!had_head) b.head_bytes += used;
  const bool waits = e == bh::error::need_more;
  if (e == bh::error::header_limit || b.head_bytes > most_head_bytes || (waits && in.size() - used > most_head_bytes))
    return fail_too_large(
        fmt::format("the request line and headers are too large: the limit is {} bytes", most_head_bytes));
  if (e && !waits) return fail(errc::bad_argument, fmt::format("the request is not valid HTTP/1.1 ({})", e.message()));
  if (b.wrong != nullptr) return fail(errc::bad_argument, b.wrong);
  if (had_head || !has_head()) return used;
  b.head.keep_alive = b.keep_alive() && !b.head.is_old;
  b.head.chunked = b.chunked();
  b.head.length = b.content_length().value_or(0);
  return used;
}

bool parser::has_head() const { return beast_->is_header_done(); }
bool parser::has_all() const { return beast_->is_done(); }
request& parser::head() { return beast_->head; }

}  // namespace coterie::gateway
