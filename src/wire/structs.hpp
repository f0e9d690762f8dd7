// Structs that several messages carry: put() writes one into its schema's builder, get() reads it and throws
// `malformed`. They live beside the generated types, where put_list() and get_list() find them. Private to src/wire.
#pragma once

#include "machine/types.hpp"
#include "raft/types.hpp"
#include "swim/genesis.hpp"
#include "swim/types.hpp"
#include "wire/coding.hpp"
#include "wire/request.hpp"
#include "wire/schemas/command.codec.h"
#include "wire/schemas/common.codec.h"
#include "wire/schemas/genesis.capnp.h"
#include "wire/schemas/gossip.capnp.h"
#include "wire/schemas/kv.codec.h"
#include "wire/schemas/queue.codec.h"
#include "wire/schemas/raft.capnp.h"
#include "wire/schemas/record.capnp.h"
#include "wire/schemas/session.codec.h"

namespace coterie::wire {

// Those that grew since the first release, with their size of then: tests/unit/wire/first_release_test.cpp.
namespace schema {
struct Invalidation;
struct Keepalive;
struct LockInfo;
struct Member;
struct ValueInfo;
}  // namespace schema
template <std::size_t Data, std::size_t Pointers>
struct room_of {
  static constexpr std::size_t data = Data, pointers = Pointers;
};
template <>
struct least_room<schema::Invalidation> : room_of<2, 2> {};
template <>
struct least_room<schema::Command> : room_of<10, 3> {};
template <>
struct least_room<schema::LaneRecord> : room_of<6, 0> {};
template <>
struct least_room<schema::EntryCard> : room_of<8, 2> {};
template <>
struct least_room<schema::QueueItem> : room_of<3, 4> {};
template <>
struct least_room<schema::QueueWorker> : room_of<3, 0> {};
template <>
struct least_room<schema::QueueInfo> : room_of<9, 5> {};
template <>
struct least_room<schema::LockInfo> : room_of<3, 3> {};
template <>
struct least_room<schema::LockUse> : room_of<3, 2> {};
template <>
struct least_room<schema::LockWaiter> : room_of<2, 1> {};
template <>
struct least_room<schema::Keepalive> : room_of<2, 1> {};
template <>
struct least_room<schema::FireJob> : room_of<6, 1> {};
template <>
struct least_room<schema::JobRun> : room_of<12, 2> {};
template <>
struct least_room<schema::Member> : room_of<7, 7> {};
template <>
struct least_room<schema::Statement> : room_of<7, 4> {};
template <>
struct least_room<schema::UsedRequest> : room_of<4, 1> {};
template <>
struct least_room<schema::ValueInfo> : room_of<2, 3> {};

}  // namespace coterie::wire

namespace coterie::wire::schema {

void put(Statement::Builder, const swim::statement&);
swim::statement get(Statement::Reader);
void put(UserDatum::Builder, const swim::user_datum&);
swim::user_datum get(UserDatum::Reader);
void put(PushPull::Builder, const swim::push_pull&);
swim::push_pull get(PushPull::Reader);

void put(Hello::Builder, const swim::hello&);
swim::hello get(Hello::Reader);
void put(Genesis::Builder, const swim::genesis_message&);
swim::genesis_message get(Genesis::Reader);
void put(Acceptor::Builder, const swim::acceptor_state&);
swim::acceptor_state get(Acceptor::Reader);

void put(Configuration::Builder, const raft::configuration&);
raft::configuration get(Configuration::Reader, std::uint32_t read_lease);
std::uint32_t put_read_lease(const raft::configuration&);
void put(Entry::Builder, const raft::entry&);
raft::entry get(Entry::Reader);
void put(SnapshotMeta::Builder, const raft::snapshot_meta&);
raft::snapshot_meta get(SnapshotMeta::Reader);
void put(RaftMessage::Builder, const raft::message&);
raft::message get(RaftMessage::Reader);

void put(Schedule::Builder, const calendar::schedule&);
calendar::schedule get(Schedule::Reader);
void put(Param::Builder, const machine::job_params::value_type&);
machine::job_params::value_type get(Param::Reader);

void put(JobRun::Builder, const machine::job_run_record&);
machine::job_run_record get(JobRun::Reader);
void put(JobRecord::Builder, const machine::job_record&);
machine::job_record get(JobRecord::Reader);
void put(JournalEntry::Builder, const machine::journal_entry&);
machine::journal_entry get(JournalEntry::Reader);
/// About how many bytes they take.
std::size_t size_of(const std::vector<machine::journal_entry>&);
inline std::size_t size_of(const machine::step_kv& v) {
  return bytes_of(v) + 24 * v.conditions.size() + 56 * v.ops.size() + 168 * v.additions();
}
inline std::size_t size_of(const machine::queue_item& v) { return 136 + bytes_of(v); }
inline std::size_t size_of(const std::vector<machine::queue_item>& items) {
  std::size_t n = 0;
  for (const auto& item : items) n += size_of(item);
  return n;
}

}  // namespace coterie::wire::schema
