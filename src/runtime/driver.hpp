// The engine on real sockets, disks and clocks: one loop thread (sockets and engine), one store thread. Whoever sits
// above (the public API in this process, the control socket) talks to it in wire requests and responses.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.hpp"
#include "base/log.hpp"
#include "base/result.hpp"
#include "base/secret_text.hpp"
#include "base/time.hpp"
#include "node/engine.hpp"
#include "runtime/api_options.hpp"
#include "runtime/contact_page.hpp"
#include "runtime/lease_page.hpp"
#include "secure/certificate_files.hpp"
#include "wire/request.hpp"

namespace coterie::runtime {

struct driver_options {
  engine::options engine;                  ///< name, cluster, advertise, seeds, tags, ttl, ...
  address bind;                            ///< port 0 = any free one
  std::filesystem::path home;              ///< empty only with engine.gossip_only
  std::filesystem::path home_alias;        ///< The path of `home` as it was given, with its symbolic links.
  bool insecure = false;                   ///< It admits other users and machines without keys.
  bool no_busy_wait = false;               ///< the loop sleeps whenever it has nothing to do
  std::filesystem::path key_file;          ///< without this and key_data, nothing is encrypted
  std::optional<secret_text> key_data;     ///< the contents of a key file, given instead of key_file
  bool accept_unencrypted = false;         ///< with keys: nodes without are talked to as well
  secure::certificate_files certificates;  ///< for streams; empty = they go by the keys
  bool accept_uncertified = false;         ///< with a certificate: nodes without get in by their key
  address control;                    ///< where other machines' administrators get in, with the key; empty = nowhere
  std::filesystem::path read_socket;  ///< a Unix socket that only shows things; empty = none
  api_options api;
  std::size_t memory_budget_bytes = 0;  ///< 0 = the default
  bool rejoin = false;
  std::function<void(const log_line&)> log;  ///< any thread, one call at a time; may be empty

  bool has_key() const { return key_data || !key_file.empty(); }
};

class driver {
 public:
  /// Checks options, opens and recovers the home, binds UDP and TCP, starts the threads and the control socket. Errors
  /// say what to do: port in use, data directory in use, refusing a non-loopback address, unreadable directory, damaged
  /// data.
  static result<std::unique_ptr<driver>> start(driver_options);
  ~driver();  ///< stops at once (like a crash, but files closed); stop() first for a graceful end

  using on_answer = std::function<void(wire::response&&, bool last)>;
  /// From any thread. Answers come on the loop thread, in order, and must not block; after `last` none comes. A driver
  /// that is over answers failure{closed} at once, on the calling thread; and one that has too much to do
  /// (inbox_limits) failure{limit}, unless the loop itself asks, or the request ends something. `timeout`: of this
  /// call; nullopt = the engine's default.
  engine::call_id submit(wire::request, on_answer, std::optional<std::chrono::milliseconds> timeout = {});
  /// The same where nobody waits for an answer; fails with what would have been answered at once. Making others forget
  /// a cache's keys never fails for a limit: instead of many they forget all.
  result<void> tell(wire::request);
  /// No further answers; a lock that the call held or waited for is given back.
  void cancel(engine::call_id);
  void end_runner(engine::call_id);  ///< see inbox
  /// The same for callers that may wait. Not from the loop thread.
  wire::response ask(wire::request);

  /// Something that only whoever sits above can know. From any thread; dropped when the node is over.
  void happened(engine::event);
  /// Replaces the health conditions of one of the application's objects. Any thread may call it.
  void set_conditions(const void* owner, wire::conditions);
  /// Runs on the loop thread soon.
  void post(std::function<void()>);
  void post_after(std::chrono::milliseconds, std::function<void()>);
  bool on_loop_thread() const noexcept;

  /// Outlives the driver; nothing is valid on it once the driver is gone.
  std::shared_ptr<const lease_page> lease() const noexcept;
  std::shared_ptr<const contact_page> contact() const noexcept;
  /// Called on the loop thread whenever the lease changed (renewed, over). Set before anything needs it.
  void on_lease(std::function<void(const engine::lease&)>);
  /// Called on the loop thread whenever the node has come further, or fallen back; at once with where it is.
  void on_phase(std::function<void(const engine::phase_changed&)>);
  /// Called once when the engine halted (stopped, left, refused, failed), on the loop thread.
  void on_halted(std::function<void(const engine::halted&)>);

  address bound() const;  ///< the real address, with the port
  node_id self() const;
  const driver_options& options() const;
  std::filesystem::path control_socket() const;

 private:
  struct impl;
  explicit driver(std::unique_ptr<impl>);
  std::unique_ptr<impl> impl_;
};

}  // namespace coterie::runtime
