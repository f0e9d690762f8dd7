// What happens before a node's loop runs: options checked, home opened, state recovered.
#pragma once

#include <array>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "base/result.hpp"
#include "kernel/log/recovery.hpp"
#include "net/transport.hpp"
#include "runtime/driver.hpp"
#include "store/store.hpp"

namespace coterie::runtime {

/// Fills defaults (name, bind host), makes names of files absolute, and refuses what can't work: no home, an address
/// open to the network without encryption, a wildcard address without one to advertise.
result<void> check(driver_options&);
/// check(), and whether keys and certificates can be used: all that a start does before it opens the home.
result<void> dry_start(driver_options);

/// From the kernel's generator; blocks only right after the machine has booted.
std::uint64_t random_word();

/// The names of the files and directories in a data directory that make up the store.
inline constexpr std::array store_files{"synced", "damaged", "suspect", "db"};

/// A store and what a start reads of it. Where tables turn out to be damaged it is opened again, to find out which.
struct loaded_store {
  std::unique_ptr<coterie::store> disk;
  disk::image image;
};
/// If `packed` is given, it receives the state records that it accepts, and the image has only the others.
result<loaded_store> load_store(const std::filesystem::path& home, engine::packed_records* packed = nullptr);

/// A home that is open, with its identity and boot epoch of this start durable.
struct opened_home {
  std::unique_ptr<coterie::store> disk;  ///< null without a home (gossip only)
  engine::recovered_state state;
  std::string warning;       ///< for the log; empty = none
  bool has_cluster = false;  ///< it was in one before this start
};
/// Asks other nodes over `network` before it gives up data for `rejoin`, and before the first start of a copy, which
/// might stop its origin. A trial passes null, and assumes that their answers allow the start.
result<opened_home> open_home(const driver_options&, const net::transport_options* network);

/// Returns the address of the member with this name if it is the one that a node bound to `at` advertises, and
/// otherwise `at`. Blocks while it resolves a host name.
address as_registered(const address& at, const std::string& name, const machine::machine&);

/// Returns the line that names the version, the node, its address and its data directory.
std::string first_log_line(const driver_options&, const address& bound);

}  // namespace coterie::runtime
