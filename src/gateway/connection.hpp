// One client: its requests one after the other, within the limits of size and time. Knows where a request and an answer
// begin and end, not what they say.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/access.hpp"
#include "gateway/hub.hpp"
#include "gateway/parser.hpp"
#include "gateway/requester.hpp"

namespace coterie::gateway {

/// The way to a client, as net::byte_stream has it. It calls nothing of the connection from inside these.
class link {
 public:
  virtual void write(std::string_view) = 0;
  virtual std::size_t unsent() const = 0;
  virtual void pause(bool) = 0;
  virtual void close() = 0;

 protected:
  ~link() = default;
};

class connection final : public requester {
 public:
  connection(hub&, link&, door);
  /// The client is gone, in order or not.
  ~connection();
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  // ---- for its driver ----
  void on_bytes(std::string_view);
  /// The client has closed in order: a stream ends, and another answer is still written.
  void on_last_byte();
  void on_drained();

  // ---- for its exchange ----
  const door& entrance() const { return door_; }
  /// Charges the connection and its unsent bytes to this caller. Throws if the caller has too many connections.
  void charge_to(const std::shared_ptr<account>&);
  const std::shared_ptr<account>& payer() const { return account_; }
  void read_body(std::size_t most, bool as_it_comes) override;
  void answer(unsigned status, std::string_view type, std::string_view body, std::string_view headers) override;
  void begin_stream(std::string_view type = "application/x-ndjson");
  void write_part(std::string_view data, std::string_view suffix = {});
  void write_line(std::string_view line) { write_part(line, "\n"); }
  void end_stream();
  /// The client does not take what it is sent.
  bool is_slow() const;

 private:
  enum class stage : std::uint8_t { head, admission, body, answer, closed };
  void advance();
  bool read_head();
  void reserve_body(std::size_t size);
  void begin_body();
  bool read_more_body();
  void give_up(const problem&);
  void write_head(unsigned status, std::string_view type, std::string_view headers,
                  std::optional<std::size_t> length = {});
  void on_answered();
  void on_late();
  void leave_exchange(bool in_order);
  void close();
  void count_buffers();

  hub& hub_;
  link& link_;
  const door door_;
  std::string in_, body_;
  std::unique_ptr<parser> parser_;  // while a request is being read
  std::shared_ptr<exchange> exchange_;
  alarm late_;
  std::shared_ptr<account> account_;  // the caller of the latest request
  quotas::slot slot_;
  reservation buffers_{account_};
  std::size_t most_body_ = 0;
  bool has_reserved_ = false;  // for the present request's body
  stage stage_ = stage::head;
  bool advancing_ = false, all_read_ = false, is_known_ = false;
  // Of the present request.
  bool keeps_alive_ = false, is_old_ = false, head_only_ = false, as_it_comes_ = false, streams_ = false;
};

}  // namespace coterie::gateway
