#include "net/byte_stream.hpp"

#include <array>
#include <cerrno>
#include <utility>

#include <sys/socket.h>

#include <asio/post.hpp>

#include "net/listening.hpp"

namespace coterie::net {

namespace {
constexpr std::chrono::seconds time_to_close{10};
constexpr int max_stalled_periods = 12;  // of time_to_close, while the peer reads nothing of the last response
constexpr std::chrono::seconds peer_check_period{1};
constexpr int max_unanswered_checks = 10;
constexpr std::size_t read_at_once = 64u << 10;
}  // namespace

byte_stream::byte_stream(socket s, reader& r, const secure::server_certificate* certificate)
    : socket_(std::move(s)),
      reader_(&r),
      tls_(certificate != nullptr ? std::make_unique<secure::server_tls>(*certificate) : nullptr) {}

void byte_stream::wait_to_read() {
  if (reader_ == nullptr || paused_ || all_read_ || std::exchange(reading_, true)) return;
  socket_.async_wait(socket::wait_read, [self = shared_from_this()](const std::error_code&) {
    self->reading_ = false;
    if (self->reader_ != nullptr && !self->paused_) self->read();
  });
}

void byte_stream::read() {
  std::array<char, read_at_once> part;
  const auto n = ::recv(socket_.native_handle(), part.data(), part.size(), 0);
  if (n < 0 && errno != EAGAIN && errno != EINTR) return end();
  if (n == 0) return broken_ ? end() : on_last_byte();  // a failed send has consumed the error of a reset
  if (n > 0 && !closing_) take({part.data(), static_cast<std::size_t>(n)});
  wait_to_read();
}

void byte_stream::take(std::string_view came) {
  if (!tls_) return reader_->on_bytes(came);
  std::string plain;
  const auto now = tls_->take(came, plain, out_);
  broken_ = now == secure::server_tls::state::failed;
  if (unsent() > 0 || broken_) flush_soon();
  if (!plain.empty() && !broken_) reader_->on_bytes(plain);
  if (now == secure::server_tls::state::closed && reader_ != nullptr) on_last_byte();
}

void byte_stream::on_last_byte() {
  all_read_ = true;
  closing_ ? flush_soon() : reader_->on_last_byte();
}

void byte_stream::pause(bool p) {
  paused_ = p && !closing_;
  wait_to_read();
}

void byte_stream::write(std::string_view text) {
  if (reader_ == nullptr || closing_ || broken_) return;
  if (tls_)
    broken_ = !tls_->write(text, out_);
  else
    out_ += text;
  flush_soon();
}

void byte_stream::flush_soon() {
  if (std::exchange(writing_, true)) return;
  asio::post(socket_.get_executor(), [self = shared_from_this()] { self->flush(); });
}

// The flush that write() has scheduled handles errors and the remainder.
void byte_stream::send_now() {
  if (reader_ == nullptr || unsent() == 0) return;
  const auto n = ::send(socket_.native_handle(), out_.data() + sent_, unsent(), MSG_NOSIGNAL);
  if (n > 0) sent_ += static_cast<std::size_t>(n);
  if (n < 0 && errno != EAGAIN && errno != EINTR) broken_ = true;
}

void byte_stream::monitor_peer() {
  tolerate_full_window(socket_.native_handle());
  monitor_ = std::make_unique<asio::steady_timer>(socket_.get_executor());
}

void byte_stream::check_peer_soon() {
  if (!monitor_ || std::exchange(checks_peer_, true)) return;
  monitor_->expires_after(peer_check_period);
  monitor_->async_wait([this, self = shared_from_this()](const std::error_code&) {
    if (reader_ == nullptr) return;
    checks_peer_ = false;
    const auto state = delivery_of(socket_.native_handle());
    unanswered_checks_ = state == delivery::unanswered ? unanswered_checks_ + 1 : 0;
    if (unanswered_checks_ == max_unanswered_checks) return end();
    if (state != delivery::complete) check_peer_soon();
  });
}

void byte_stream::flush() {
  if (reader_ == nullptr) return;
  check_peer_soon();
  while (unsent() > 0) {
    const auto n = ::send(socket_.native_handle(), out_.data() + sent_, unsent(), MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && (errno != EAGAIN || broken_)) return end();
    if (n < 0) {
      if (sent_ > unsent()) out_.erase(0, std::exchange(sent_, 0));
      return socket_.async_wait(socket::wait_write,
                                [self = shared_from_this()](const std::error_code&) { self->flush(); });
    }
    sent_ += static_cast<std::size_t>(n);
  }
  std::string().swap(out_);
  sent_ = 0;
  writing_ = false;
  if (broken_ || (closing_ && all_read_)) return end();
  if (closing_)
    ::shutdown(socket_.native_handle(), SHUT_WR);
  else
    reader_->on_drained();
}

void byte_stream::close() {
  if (reader_ == nullptr || closing_) return;
  if (tls_ && !broken_) tls_->close(out_);
  closing_ = std::make_unique<asio::steady_timer>(socket_.get_executor());
  linger(0);
  pause(false);
  flush_soon();
}

void byte_stream::linger(int stalled_periods) {
  closing_->expires_after(time_to_close);
  closing_->async_wait([this, self = shared_from_this(), stalled_periods, before = unsent()](const std::error_code&) {
    const int stalled = unsent() < before ? 0 : stalled_periods + 1;
    if (reader_ == nullptr || unsent() == 0 || stalled == max_stalled_periods) return end();
    linger(stalled);
  });
}

void byte_stream::abandon() {
  if (std::exchange(reader_, nullptr) == nullptr) return;
  if (unsent() > 0) ::send(socket_.native_handle(), out_.data() + sent_, unsent(), MSG_NOSIGNAL);
  if (closing_) closing_->cancel();
  if (monitor_) monitor_->cancel();
  std::error_code ignored;
  socket_.close(ignored);
}

void byte_stream::end() {
  auto* const told = reader_;
  abandon();
  if (told != nullptr) told->on_over();
}

}  // namespace coterie::net
