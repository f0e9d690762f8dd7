#include "net/byte_stream.hpp"

#include <array>
#include <cerrno>
#include <utility>

#include <sys/socket.h>

#include <asio/post.hpp>

namespace coterie::net {

namespace {
constexpr std::chrono::seconds time_to_close{10};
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
  if (n == 0) return on_last_byte();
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

void byte_stream::flush() {
  if (reader_ == nullptr) return;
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
  closing_ = std::make_unique<asio::steady_timer>(socket_.get_executor(), time_to_close);
  closing_->async_wait([self = shared_from_this()](const std::error_code&) { self->end(); });
  pause(false);
  flush_soon();
}

void byte_stream::abandon() {
  if (std::exchange(reader_, nullptr) == nullptr) return;
  if (unsent() > 0) ::send(socket_.native_handle(), out_.data() + sent_, unsent(), MSG_NOSIGNAL);
  if (closing_) closing_->cancel();
  std::error_code ignored;
  socket_.close(ignored);
}

void byte_stream::end() {
  auto* const told = reader_;
  abandon();
  if (told != nullptr) told->on_over();
}

}  // namespace coterie::net
