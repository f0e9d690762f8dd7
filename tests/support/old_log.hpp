// Builds the data directories that a release below `base_level` would have left, for the unit tests and the simulator.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/level.hpp"
#include "kernel/log/recovery.hpp"
#include "support/memory_disk.hpp"
#include "wire/codec.hpp"

namespace coterie::test {

/// A cluster whose founders have all stopped without closing their sessions.
struct old_log {
  std::vector<swim::seed_slot> founders;  ///< They must be sorted by address, and their ids must be odd.
  feature_level level = first_level;
  wall_time stamp;
  std::vector<machine::command_body> commands{};  ///< They follow the rise and the sessions.

  /// Returns the disk of a founder. It has the whole log, which must be replayed because no state was saved.
  memory_disk disk_of(std::size_t founder) const {
    const auto id = founders[founder].id;
    auto batch = engine::recover({}, id.hi, id.lo, false)->first_write;
    swim::acceptor_state acceptor;
    acceptor.committed = record();
    acceptor.id = acceptor.committed->id();
    batch.push_back(disk::put(disk::space::meta, to_bytes("acceptor"), wire::encode(acceptor)));
    const term_number term(2);
    batch.push_back(
        disk::put(disk::space::meta, engine::log_meta_key("hard_state"), wire::encode(raft::hard_state{term, {}})));
    log_index last(1);
    hash128_value chain{};
    for (const auto& body : all_commands()) {
      const std::vector<machine::command> one{{{}, {}, {}, stamp, body}};
      const auto kind =
          holds_alternative<machine::raise_level>(body) ? raft::entry_kind::upgrade : raft::entry_kind::command;
      const raft::entry entry{term, ++last, kind, wire::encode(std::span(one)), {}};
      batch.push_back(disk::put(disk::space::log, engine::log_key(last), wire::encode_log_entry(entry, chain, chain)));
    }
    batch.push_back(engine::mark_committed(last));
    memory_disk written;
    written.write(batch, true);
    return written;
  }

 private:
  swim::genesis_record record() const {
    swim::genesis_record r;
    r.cluster = "default";
    r.seeds = founders;
    const std::size_t voters = founders.size() >= 5 ? 5 : founders.size() >= 3 ? 3 : 1;
    std::vector<address> addresses;
    for (const auto& founder : founders) {
      addresses.push_back(founder.at);
      if (addresses.size() <= voters + 2) (addresses.size() <= voters ? r.voters : r.standbys).push_back(founder.id);
    }
    r.digest = swim::genesis::digest_of(addresses);
    return r;
  }

  std::vector<machine::command_body> all_commands() const {
    std::vector<machine::command_body> all;
    if (level > first_level) all.emplace_back(machine::raise_level{level});
    for (const auto& founder : founders) all.emplace_back(machine::open_session{founder.id, boot_epoch(1), 1});
    all.insert(all.end(), commands.begin(), commands.end());
    return all;
  }
};

}  // namespace coterie::test
