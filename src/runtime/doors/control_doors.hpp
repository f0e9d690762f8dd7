// The ways in for whoever asks a node: the control socket of its user, a socket that only shows things, and a port for
// the command on other machines, which takes the cluster's key. On the loop thread only.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/counters.hpp"
#include "base/result.hpp"
#include "runtime/doors/control.hpp"
#include "secure/keyring.hpp"

namespace coterie::runtime {

struct door_options {
  address remote;                     ///< empty = none; needs keys
  std::filesystem::path read_socket;  ///< empty = none; for the user's group
  std::shared_ptr<memory_budget> budget;
};

class control_doors {
 public:
  /// `own`: the control socket, which listens; owned from now on; -1 = none yet. Refuses a port or path that can't be
  /// listened on.
  static result<std::unique_ptr<control_doors>> open(asio::io_context&, int own, const door_options&,
                                                     const std::shared_ptr<const secure::keyring>&,
                                                     const control_server::handlers&);
  ~control_doors();

  void start();
  /// The control socket has another one's place, owned from now on.
  void listen(int own) { servers_.front()->listen(own); }
  void flush();
  /// Other keys from now on. Who got in by one that is gone is hung up on.
  void use(std::shared_ptr<const secure::keyring>);
  counters stats() const;
  /// The address at which other machines connect, with the real port; empty when there is none.
  const address& remote() const { return remote_; }

 private:
  control_doors() = default;
  std::vector<std::unique_ptr<control_server>> servers_;
  control_server* with_keys_ = nullptr;
  address remote_;
  std::filesystem::path read_socket_;
};

}  // namespace coterie::runtime
