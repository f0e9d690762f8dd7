// Holds a running node's keys and certificates, and replaces them when their files change. If a changed file is
// unusable, it keeps the previous contents and reports a condition. Once the loop runs, only the loop may call it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <asio/io_context.hpp>

#include "runtime/credential_thread.hpp"
#include "runtime/credentials.hpp"
#include "runtime/warning_list.hpp"

namespace coterie::runtime {

class credential_reloader {
 public:
  /// Both are called on the loop.
  struct sinks {
    std::function<void()> reloaded;
    std::function<void(engine::key_file_changed)> key_file_changed;
  };

  credential_reloader(asio::io_context& io, const driver_options& o, warning_list& warnings, sinks to)
      : io_(io), opt_(o), warnings_(warnings), to_(std::move(to)) {}

  /// Reads the files for the first time, and fails if one is unusable.
  result<void> load();
  /// Starts the thread that watches the files, unless the node has no keys.
  void start();
  /// Waits for that thread. The loop must have ended.
  void stop() { thread_.reset(); }

  const credentials& current() const { return current_; }
  /// Changes the key file in the background, or refuses to. The outcome goes to `key_file_changed`.
  void change_key_file(engine::change_key_file);
  /// Updates the warnings about the certificates in use.
  void check_certificates();

 private:
  using loaded_keys = result<std::shared_ptr<const secure::keyring>>;
  void take_certificates(result<secure::certified>);
  void take_keys(loaded_keys);

  asio::io_context& io_;
  const driver_options& opt_;
  warning_list& warnings_;
  const sinks to_;
  credentials current_;
  std::vector<secure::file_mark> marks_;  // of the files that load() has read
  std::optional<credential_thread> thread_;
};

}  // namespace coterie::runtime
