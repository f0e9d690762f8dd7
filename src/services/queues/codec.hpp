// The schema of each record of queues. tools/codecs generates the codecs.
#pragma once

#include "queues.codec.h"
#include "services/queues/types.hpp"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

static_assert(machine::priorities == 10, "queues.capnp states the highest priority");

/// Returns approximately how many bytes the encoding takes.
inline std::size_t size_of(const machine::queue_item& v) { return 136 + bytes_of(v); }
inline std::size_t size_of(const std::vector<machine::queue_item>& items) {
  std::size_t n = 0;
  for (const auto& item : items) n += size_of(item);
  return n;
}

template <>
struct stored_as<machine::queue_record> : root<QueueRecord> {};
template <>
struct stored_as<machine::queue_group> : root<QueueGroup> {};
template <>
struct stored_as<machine::queue_key> : root<QueueKey> {};
template <>
struct stored_as<machine::queue_removal> : root<QueueRemoval> {
  static std::size_t size_of(const machine::queue_removal& v) { return 512 + 8 * v.ids.size(); }
};
template <>
struct stored_as<machine::queue_notice> : root<QueueNotice> {};
template <>
struct stored_as<machine::filed_card> : root<FiledCard> {};
template <>
struct stored_as<machine::entry_text> : root<EntryText> {
  static std::size_t size_of(const machine::entry_text& v) { return 512 + v.message.size(); }
};
template <>
struct stored_as<machine::entry_attempt> : root<EntryAttempt> {};

}  // namespace coterie::wire::schema
