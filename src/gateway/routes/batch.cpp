// Many short requests in one HTTP request (docs/how-to/use-the-http-api.md). Each item becomes an exchange of its own,
// so this file only frames requests and responses.
#include <algorithm>
#include <deque>
#include <utility>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "gateway/parser.hpp"
#include "gateway/routes/table.hpp"

namespace coterie::gateway {

namespace {

constexpr std::size_t max_batch_items = 256;
constexpr std::string_view requests_type = "application/vnd.coterie.requests";
constexpr std::string_view responses_type = "application/vnd.coterie.responses";

/// Removes the text up to and including the separator, and returns what precedes the separator.
std::string_view take_until(std::string_view& text, char separator) {
  const auto part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

/// Moves one item from the front of `rest` to `item`. Returns false if its first line is too long, which fails only
/// that item.
bool take_item(std::string_view& rest, std::size_t index, request& item) {
  const auto require = [index](bool holds, std::string_view what) {
    if (!holds) refuse(errc::bad_argument, fmt::format("item {} of the batch is invalid: {}", index, what));
  };
  auto head = take_until(rest, '\n');
  if (head.ends_with('\r')) head.remove_suffix(1);
  const bool is_too_long = head.size() > most_head_bytes;
  require(std::ranges::none_of(head, [](unsigned char c) { return (c < ' ' && c != '\t') || c == 0x7f; }),
          "its first line contains a control character");
  auto start = take_until(head, '\t');
  item.method = take_until(start, ' ');
  item.target = take_until(start, ' ');
  const auto length = decimal_in(start);
  require(length && item.target.starts_with('/'), "it must begin with METHOD /PATH LENGTH");
  require(*length <= rest.size(), "its body is shorter than its length");
  while (!head.empty()) {
    auto value = take_until(head, '\t');
    require(value.find(':') != value.npos, "each header must have the form NAME: VALUE");
    const auto name = take_until(value, ':');
    value.remove_prefix(std::min(value.find_first_not_of(' '), value.size()));
    const auto* problem = add_header(item, name, value.substr(0, value.find_last_not_of(' ') + 1));
    require(problem == nullptr, problem != nullptr ? problem : "");
  }
  require(!item.authorization, "Authorization is allowed only on the batch itself");
  item.length = *length;
  item.body = rest.substr(0, *length);
  rest.remove_prefix(*length);
  return !is_too_long;
}

/// Collects the responses that complete together, and sends them as one part of its own response.
class request_batch final : public activity {
 public:
  /// Parses all items before any of them runs, so that a malformed batch has no effect.
  explicit request_batch(exchange& of) : activity(of) {
    for (std::string_view rest = x.asked.body;;) {
      rest.remove_prefix(std::min(rest.find_first_not_of("\r\n"), rest.size()));
      if (rest.empty()) return;
      if (unanswered_ == max_batch_items)
        throw oversized(fmt::format("a batch may have at most {} items", max_batch_items));
      items_.emplace_back(*this, unanswered_++, rest);
    }
  }

  void run() {
    flush_.set_in(0s);
    for (auto& i : items_) i.begin();
  }

 private:
  class item final : requester {
   public:
    item(request_batch& of, std::size_t index, std::string_view& rest)
        : batch_(of), index_(index), exchange_(std::make_shared<exchange>(of.x, static_cast<requester&>(*this))) {
      if (!take_item(rest, index, exchange_->asked)) exchange_.reset();
    }
    ~item() {
      if (exchange_) exchange_->on_gone(false);
    }
    item(const item&) = delete;
    item& operator=(const item&) = delete;

    void begin() {
      if (!exchange_)
        return answer_problem(
            {"limit", fmt::format("the item's first line is too large: the limit is {} bytes", most_head_bytes),
             nullptr, false, 431});
      const auto started = exchange_;
      started->admit();
    }

   private:
    void read_body(std::size_t most, bool) override {
      const auto served = exchange_;
      check_body_size(served->asked, most);
      served->serve(std::move(served->asked.body));
    }
    void answer(unsigned status, std::string_view, std::string_view body, std::string_view headers) override {
      exchange_.reset();
      batch_.add_response(index_, status, body, headers);
    }

    request_batch& batch_;
    const std::size_t index_;
    std::shared_ptr<exchange> exchange_;  // It is null if the item is too long, or has its response.
  };

  // If the token ends, each item reports its own outcome.
  bool ends_with_token() const override { return false; }

  void add_response(std::size_t index, unsigned status, std::string_view body, std::string_view headers) {
    if (output_.size() == 0) flush_.set_in(0s);
    fmt::format_to(fmt::appender(output_), FMT_COMPILE("{} {} {}"), index, status, body.size());
    while (!headers.empty()) {
      output_.push_back('\t');
      output_.append(take_until(headers, '\r'));
      take_until(headers, '\n');
    }
    output_.push_back('\n');
    output_.append(body);
    memory_.resize(output_.size());
    --unanswered_;
  }

  void flush() {
    const auto taken = std::exchange(output_, fmt::memory_buffer());
    const std::string_view part(taken.data(), taken.size());
    memory_.release();
    if (unanswered_ == 0 && !x.is_streaming()) return x.reply(responses_type, part, "");
    if (!part.empty()) x.send_part(responses_type, part);
    if (unanswered_ == 0) x.end();
  }

  std::size_t unanswered_ = 0;
  fmt::memory_buffer output_;
  reservation memory_{x.payer()};
  alarm flush_{x.all, x.guarded([this] { flush(); })};
  std::deque<item> items_;
};

void serve_batch(exchange& x) {
  if (x.asked.require_quorum) refuse(errc::bad_argument, "set Coterie-Require-Quorum on the items of a batch instead");
  x.start<request_batch>().run();
}

}  // namespace

std::span<const route> batch_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "POST", .path = "batch", .needs = role::read, .serve = serve_batch,
       .help = "Send up to 256 short requests, each of which is authorized and executed on its own.",
       .body = requests_type, .answer = responses_type, .sheddable = false, .may_be_item = false},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
