#include "net/frame_stream.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include <asio/error.hpp>
#include <asio/post.hpp>

#include "net/strangers.hpp"

namespace coterie::net {

namespace {
constexpr std::size_t chunk_size = 64u << 10;  // frames are joined up to this
constexpr std::size_t small_frame = 8u << 10;  // larger ones are not copied
constexpr std::size_t max_gather = 64;         // buffers of one write call (Asio's limit)
constexpr std::size_t body_step = 256u << 10;  // memory taken ahead of what has come
constexpr int reads_a_turn = 4;                // of one stream, so that the others get theirs
constexpr int frames_a_turn = 512;             // then it reads no more

/// An alert, "handshake failure", as long as a frame's header: who talks without encryption learns from it why it ends.
constexpr std::array<std::uint8_t, 16> wants_tls{21, 3, 3, 0, 2, 2, 40};

/// Records of TLS begin with 20 to 23, frames with a letter.
bool is_tls(std::byte first) { return first >= std::byte{20} && first <= std::byte{23}; }

bool again(const std::error_code& ec) { return ec == asio::error::would_block || ec == asio::error::try_again; }
}  // namespace

void stream_group::flush() {
  // A failing stream never marks another one, but be safe against growth.
  for (std::size_t i = 0; i < dirty_.size(); ++i) {
    const auto s = dirty_[i].lock();
    if (!s) continue;
    s->dirty_ = false;
    s->flush();
  }
  dirty_.clear();
  for (const auto& s : std::exchange(was_read_, {}))
    if (!s->ended()) s->contain([&] { s->wait_readable(); });
}

frame_stream::frame_stream(socket s, std::shared_ptr<stream_group> group, options o, handlers h)
    : socket_(std::move(s)), group_(std::move(group)), opt_(std::move(o)), on_(std::move(h)) {
  std::error_code ec;
  socket_.non_blocking(true, ec);
}

void frame_stream::start() {
  chosen_ = opt_.tls == nullptr;
  if (opt_.tls && opt_.role == secure::tls_end::role::dials) {
    chosen_ = true;
    tls_.emplace(*opt_.tls, opt_.role);
    tls_->take({});
    flush();
  }
  wait_readable();
}

// ---- input --------------------------------------------------------------------------------------------------------

void frame_stream::wait_readable() {
  socket_.async_wait(socket::wait_read, [self = shared_from_this()](const std::error_code& ec) {
    if (self->state_ == state::ended) return;
    if (ec) {
      self->fail(ec);
    } else {
      self->contain([&] { self->on_readable(); });
    }
  });
}

void frame_stream::on_readable() {
  frames_ = 0;
  for (int i = 0; i < reads_a_turn && frames_ < frames_a_turn; ++i) {
    const bool maybe_more = !chosen_ ? choose() : tls_ ? read_tls() : read_plain();
    if (state_ == state::ended) return;
    if (!maybe_more) break;
  }
  group_->was_read_.push_back(shared_from_this());
}

bool frame_stream::read_plain() {
  // A body under way is read into its place, whatever follows into the shared buffer.
  std::array<asio::mutable_buffer, 2> into;
  std::size_t direct = 0;
  if (header_ && state_ == state::open) {
    if (body_have_ == body_.size())
      body_.resize(std::min(header_->body_size(), body_have_ + std::max(body_have_, body_step)));
    direct = body_.size() - body_have_;
    into[0] = asio::buffer(body_.data() + body_have_, direct);
  }
  into[1] = asio::buffer(group_->buffer_.get(), stream_group::buffer_size);
  std::error_code ec;
  const std::size_t n = direct == 0 ? socket_.read_some(into[1], ec) : socket_.read_some(into, ec);
  if (again(ec)) return false;
  if (ec) return fail(ec);
  if (state_ == state::open) {
    body_have_ += std::min(n, direct);
    if (header_ && body_have_ == header_->body_size()) {
      body_have_ = 0;
      if (!finish_frame(std::exchange(body_, {}))) return false;
    }
    if (n > direct && !take({group_->buffer_.get(), n - direct})) return false;
  }
  return n == direct + stream_group::buffer_size;
}

/// The first byte of an accepted stream says what it is.
bool frame_stream::choose() {
  std::byte first{};
  std::error_code ec;
  socket_.receive(asio::buffer(&first, 1), socket::message_peek, ec);
  if (again(ec)) return false;
  if (ec) return fail(ec);
  chosen_ = true;
  if (is_tls(first)) {
    tls_.emplace(*opt_.tls, opt_.role);
  } else if (opt_.plain_too) {
    on_.trusted();
  } else {
    socket_.read_some(asio::buffer(group_->buffer_.get(), stream_group::buffer_size), ec);  // else it gets a reset
    socket_.write_some(asio::buffer(wants_tls), ec);
    return fail(stream_end::cause::unencrypted, no_key);
  }
  return true;
}

/// All that came is decrypted at once: the buffers are everybody's.
bool frame_stream::read_tls() {
  using secure::tls_end;
  std::error_code ec;
  const auto n = socket_.read_some(asio::buffer(group_->buffer_.get(), stream_group::buffer_size), ec);
  if (again(ec)) return false;
  if (ec) return fail(ec);
  // Nodes without a key say who they are to whoever connects.
  if (n > 0 && !std::exchange(heard_, true) && !is_tls(group_->buffer_[0]))
    return fail(stream_end::cause::unencrypted, no_key);
  const bool was_open = tls_->now() == tls_end::state::open;
  const bool is_open = tls_->take({group_->buffer_.get(), n}) == tls_end::state::open;
  if (is_open && !was_open && !told_) on_.trusted();
  while (const auto size = tls_->read(group_->plain_))
    if (!take(byte_view(group_->plain_).first(size))) return false;
  if (tls_->now() == tls_end::state::closed) return fail(stream_end::cause::closed, "closed by the other side");
  if (tls_->now() == tls_end::state::failed) {
    socket_.write_some(asio::buffer(tls_->outgoing()), ec);  // says why
    return fail(stream_end::cause::not_trusted, tls_->reason());
  }
  if (!was_open || !tls_->outgoing().empty()) flush();
  return n == stream_group::buffer_size;
}

/// Cuts frames out of what came; the rest is kept. False when the stream ended.
bool frame_stream::take(byte_view in) {
  while (!in.empty()) {
    if (state_ != state::open) return state_ == state::draining;
    if (!header_ && !take_header(in)) return state_ != state::ended;
    const std::size_t size = header_->body_size();
    if (body_have_ == 0 && in.size() >= size) {
      if (!finish_frame(copy(in.first(size)))) return false;
      in = in.subspan(size);
      continue;
    }
    const std::size_t n = std::min(in.size(), size - body_have_);
    if (body_.size() < body_have_ + n) body_.resize(std::min(size, std::max(body_have_ + n, body_step)));
    std::copy_n(in.data(), n, body_.data() + body_have_);  // of nothing into nothing, too
    body_have_ += n;
    in = in.subspan(n);
    if (body_have_ == size) {
      body_have_ = 0;
      if (!finish_frame(std::exchange(body_, {}))) return false;
    }
  }
  return state_ != state::ended;
}

/// Moves up to a header's bytes from `in`; true when the header is complete and acceptable.
bool frame_stream::take_header(byte_view& in) {
  const std::size_t n = std::min(in.size(), wire::header_size - header_have_);
  std::memcpy(header_bytes_.data() + header_have_, in.data(), n);
  header_have_ += n;
  in = in.subspan(n);
  if (header_have_ < wire::header_size) return false;
  header_have_ = 0;
  const auto h = wire::parse_header(header_bytes_);
  if (!h && !tls_ && is_tls(header_bytes_[0]))
    return fail(stream_end::cause::unencrypted,
                "it uses encryption: start this node with --key and the cluster's key file");
  if (!h) return fail(stream_end::cause::bad_frame, h.error().message);
  if (std::find(opt_.kinds.begin(), opt_.kinds.end(), h->kind) == opt_.kinds.end()) {
    fail(stream_end::cause::bad_frame, "received an unexpected kind of frame");
    return false;
  }
  if (h->body_size() > wire::max_frame_body(h->kind)) {
    fail(stream_end::cause::bad_frame, "received a frame that is too long");
    return false;
  }
  header_ = *h;
  return true;
}

bool frame_stream::finish_frame(bytes body) {
  const auto header = *std::exchange(header_, std::nullopt);
  ++frames_;
  if (!wire::verify(header, header_bytes_, body)) {
    fail(stream_end::cause::bad_frame, "received a frame with a wrong checksum");
    return false;
  }
  on_.frame(header.kind, std::move(body));
  return state_ != state::ended;
}

// ---- output -------------------------------------------------------------------------------------------------------

bool frame_stream::send(bytes frame, bool bulk) {
  bool is_taken = true;
  contain([&] { is_taken = admit(std::move(frame), bulk); });
  return is_taken;
}

bool frame_stream::admit(bytes frame, bool bulk) {
  if (state_ != state::open || frame.empty()) return true;
  if (bulk && waiting_writable_) {
    if (bulk_bytes_ + frame.size() > opt_.max_queued / 2) return false;
    bulk_bytes_ += frame.size();
    bulk_.push_back(std::move(frame));
    return true;
  }
  if (queued_ + frame.size() > opt_.max_queued) {
    fail(stream_end::cause::overflow, "the send buffer is full because the other side is not reading");
    return true;
  }
  enqueue(std::move(frame));
  if (!dirty_) {
    dirty_ = true;
    group_->dirty_.push_back(weak_from_this());
  }
  return true;
}

void frame_stream::enqueue(bytes frame) {
  queued_ += frame.size();
  if (frame.size() <= small_frame && !queue_.empty() && queue_.back().size() + frame.size() <= chunk_size) {
    queue_.back().insert(queue_.back().end(), frame.begin(), frame.end());
  } else {
    queue_.push_back(std::move(frame));
  }
}

/// A little at a time: what comes next passes the rest.
bool frame_stream::take_bulk() {
  while (!bulk_.empty() && queued_ < chunk_size) {
    bulk_bytes_ -= bulk_.front().size();
    enqueue(std::move(bulk_.front()));
    bulk_.pop_front();
  }
  return !queue_.empty();
}

void frame_stream::flush() {
  if (state_ == state::ended || waiting_writable_ || !chosen_) return;
  bool is_written = false;
  contain([&] { is_written = tls_ ? write_tls() : write_plain(); });
  if (is_written && state_ == state::draining) {
    std::error_code ec;
    socket_.shutdown(socket::shutdown_send, ec);
    if (ec) shut();
  }
}

/// True when nothing is left.
bool frame_stream::write_plain() {
  while (!queue_.empty() || take_bulk()) {
    gather_.clear();
    std::size_t skip = front_done_;
    for (const auto& b : queue_) {
      if (gather_.size() == max_gather) break;
      gather_.emplace_back(b.data() + skip, b.size() - skip);
      skip = 0;
    }
    std::error_code ec;
    const std::size_t n =
        gather_.size() == 1 ? socket_.write_some(gather_.front(), ec) : socket_.write_some(gather_, ec);
    if (again(ec)) return wait_writable();
    if (ec) return fail(ec);
    consume(n);
  }
  return true;
}

bool frame_stream::write_tls() {
  auto& out = tls_->outgoing();
  while (tls_done_ < out.size() || encrypt_more()) {
    std::error_code ec;
    const auto n = socket_.write_some(asio::buffer(out) + tls_done_, ec);
    if (again(ec)) return wait_writable();
    if (ec) return fail(ec);
    tls_done_ += n;
  }
  if (out.capacity() > small_frame) out = {};
  return tls_->now() != secure::tls_end::state::shaking_hands;
}

/// As much as a write call takes: what waits longer may still be passed by others.
bool frame_stream::encrypt_more() {
  tls_->outgoing().clear();
  tls_done_ = 0;
  if (tls_->now() != secure::tls_end::state::open) return false;
  for (std::size_t taken = 0; taken < chunk_size && (!queue_.empty() || take_bulk());) {
    const auto rest = byte_view(queue_.front()).subspan(front_done_);
    const auto piece = rest.first(std::min(rest.size(), chunk_size));
    tls_->write(piece);
    if (tls_->now() == secure::tls_end::state::failed) return fail(stream_end::cause::error, tls_->reason());
    taken += piece.size();
    consume(piece.size());
  }
  if (tls_->outgoing().empty() && state_ == state::draining && !std::exchange(said_goodbye_, true)) tls_->close();
  return !tls_->outgoing().empty();
}

void frame_stream::consume(std::size_t n) {
  queued_ -= n;
  while (n > 0) {
    const std::size_t front = queue_.front().size() - front_done_;
    if (n < front) {
      front_done_ += n;
      return;
    }
    n -= front;
    front_done_ = 0;
    queue_.pop_front();
  }
}

bool frame_stream::wait_writable() {
  waiting_writable_ = true;
  socket_.async_wait(socket::wait_write, [self = shared_from_this()](const std::error_code& ec) {
    self->waiting_writable_ = false;
    if (self->state_ == state::ended) return;
    if (ec) {
      self->fail(ec);
    } else {
      self->flush();
    }
  });
  return false;
}

// ---- the end ------------------------------------------------------------------------------------------------------

void frame_stream::close() {
  told_ = true;
  if (state_ != state::open) return;
  const bool strangers = !chosen_ || (tls_ && tls_->now() == secure::tls_end::state::shaking_hands);
  if (strangers && queue_.empty()) return shut();
  state_ = state::draining;
  body_ = {};
  flush();
}

void frame_stream::abort() {
  told_ = true;
  shut();
}

void frame_stream::shut() {
  if (state_ == state::ended) return;
  state_ = state::ended;
  std::error_code ec;
  socket_.close(ec);
  queue_.clear();
  bulk_.clear();
  queued_ = front_done_ = bulk_bytes_ = 0;
  body_ = {};
}

bool frame_stream::fail(const std::error_code& ec) {
  if (ec == asio::error::eof) return fail(stream_end::cause::closed, "closed by the other side");
  const bool reset = ec == asio::error::connection_reset || ec == asio::error::connection_refused;
  return fail(reset ? stream_end::cause::reset : stream_end::cause::error, ec.message());
}

bool frame_stream::fail(stream_end::cause why, std::string reason) {
  if (state_ == state::ended) return false;
  auto executor = socket_.get_executor();
  shut();
  if (told_) return false;
  asio::post(executor, [self = shared_from_this(), end = stream_end{why, std::move(reason)}] {
    if (std::exchange(self->told_, true)) return;
    self->on_.end(end);
  });
  return false;
}

}  // namespace coterie::net
