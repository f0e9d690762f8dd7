// What a disk is asked to do, as data. The engine says it, the store (or the simulated disk) does it; neither knows the
// other.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/big_endian.hpp"
#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/level.hpp"

namespace coterie::disk {

/// Key spaces of one node's storage. `state` is what a snapshot transfers and replaces; `local` and `meta` are this
/// node's own. `log` is read when a node starts, and only then.
enum class space : std::uint8_t { meta, log, state, local };
inline constexpr std::size_t spaces = 4;

/// Stored formats (docs/internals/storage.md, Formats): the one that a new directory has, and the newest that this
/// version reads.
inline constexpr std::uint64_t first_format = 5, newest_format = 14;

/// Returns the format of a directory whose state has this feature level.
constexpr std::uint64_t format_at(feature_level level) {
  if (level >= level_with::format_14) return 14;
  if (level >= level_with::format_13) return 13;
  if (level >= level_with::format_12) return 12;
  if (level >= level_with::format_11) return 11;
  if (level >= level_with::format_10) return 10;
  if (level >= level_with::format_9) return 9;
  if (level >= level_with::format_8) return 8;
  if (level >= level_with::format_7) return 7;
  return level > first_level ? 6 : first_format;
}
static_assert(format_at(newest_level) == newest_format);
static_assert(format_at(newest_level - 1) < newest_format, "earlier versions must refuse the data of a new level");

struct op {
  /// need_format: versions that don't know the format `value` (u64, big endian) refuse the directory from then on.
  enum class kind : std::uint8_t { put, erase, erase_range, need_format } what = kind::put;
  space in = space::meta;
  bytes key;                ///< erase_range: first key
  shared_bytes value;       ///< put: the value
  bytes end;                ///< erase_range: first key that stays; empty = to the end of the space
  std::uint32_t frees = 0;  ///< erase: the size of the row, where that is known and worth to be given back
};
/// Applied as a whole or not at all, after all earlier batches and before all later ones, also across a crash.
using batch = std::vector<op>;
using item = std::pair<bytes, bytes>;

/// The first key that is larger.
inline bytes key_behind(bytes key) {
  key.push_back(std::byte{0});
  return key;
}

inline op put(space in, bytes key, shared_bytes value) {
  return {op::kind::put, in, std::move(key), std::move(value), {}};
}
inline op erase(space in, bytes key, std::uint32_t frees = 0) {
  return {op::kind::erase, in, std::move(key), {}, {}, frees};
}
inline op erase_range(space in, bytes from, bytes to) {
  return {op::kind::erase_range, in, std::move(from), {}, std::move(to)};
}
inline op need_format(std::uint64_t format) { return {op::kind::need_format, space::meta, {}, big_endian(format), {}}; }

/// All spaces.
inline batch erase_everything() {
  batch b;
  for (std::size_t s = 0; s < spaces; ++s) b.push_back(erase_range(static_cast<space>(s), {}, {}));
  return b;
}

/// Everything that a node reads when it starts: three whole spaces, and of the state the keys that are held in memory
/// (engine::state_memory_begin to state_memory_end).
struct image {
  std::vector<item> meta, log, local, state;  ///< each in key order
  /// Some of the log's rows are lost, and those from before them are not in `log`. One with rows has kept its end; of
  /// one without nobody knows. Empty = none is lost.
  std::string log_damage{};
  std::vector<item> log_before{};  ///< those from before them, in key order: some may have been erased since
  /// What is damaged of the state, in memory or on disk alone; then nothing of it is here. Empty = it is sound.
  std::string state_damage{};
};

}  // namespace coterie::disk
