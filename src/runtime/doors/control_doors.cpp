#include "runtime/doors/control_doors.hpp"

#include <utility>

#include <unistd.h>

#include "net/listening.hpp"
#include "runtime/doors/control_names.hpp"

namespace coterie::runtime {

namespace {
/// Who may only look is not trusted with the node's memory. One answer may have 32 MiB.
control_options for_watchers(const door_options& o) {
  return {.max_clients = 16, .max_calls = 64, .max_queued = 36u << 20, .read_only = true, .budget = o.budget};
}
}  // namespace

result<std::unique_ptr<control_doors>> control_doors::open(asio::io_context& io, int own, const door_options& o,
                                                           const std::shared_ptr<const secure::keyring>& keys,
                                                           const control_server::handlers& h) {
  std::unique_ptr<control_doors> d(new control_doors());
  d->servers_.push_back(std::make_unique<control_server>(io, own, h, control_options{.budget = o.budget}));
  if (!o.read_socket.empty()) {
    const auto fd = listen_for_group(o.read_socket, "--read-socket");
    if (!fd) return tl::unexpected(fd.error());
    d->read_socket_ = std::filesystem::absolute(o.read_socket);
    d->servers_.push_back(std::make_unique<control_server>(io, *fd, h, for_watchers(o)));
  }
  if (o.remote) {
    const auto port = net::listen_at(o.remote);
    if (!port) return tl::unexpected(port.error());
    d->remote_ = port->at;
    d->servers_.push_back(
        std::make_unique<control_server>(io, port->fd, h, control_options{.keys = keys, .budget = o.budget}));
    d->with_keys_ = d->servers_.back().get();
  }
  return d;
}

control_doors::~control_doors() {
  if (!read_socket_.empty()) ::unlink(read_socket_.c_str());
}

void control_doors::start() {
  for (const auto& s : servers_) s->start();
}

void control_doors::flush() {
  for (const auto& s : servers_) s->flush();
}

void control_doors::use(std::shared_ptr<const secure::keyring> keys) {
  if (with_keys_ != nullptr) with_keys_->use(std::move(keys));
}

counters control_doors::stats() const {
  counters all;
  for (const auto& s : servers_)
    for (const auto& [name, n] : s->stats().all()) all.add(name.data(), n);
  return all;
}

}  // namespace coterie::runtime
