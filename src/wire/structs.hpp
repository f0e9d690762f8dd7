// Structs that several messages carry: put() writes one into its schema's builder, get() reads it and throws
// `malformed`. They live beside the generated types, where put_list() and get_list() find them. Private to src/wire.
#pragma once

#include "common.codec.h"
#include "genesis.capnp.h"
#include "gossip.capnp.h"
#include "machine/types.hpp"
#include "raft.capnp.h"
#include "raft/types.hpp"
#include "record.capnp.h"
#include "swim/genesis.hpp"
#include "swim/types.hpp"
#include "wire/coding.hpp"

namespace coterie::wire {

// Those that grew since the first release, with their size of then: tests/unit/wire/first_release_test.cpp.
namespace schema {
struct CacheChange;
struct Command;
struct EntryCard;
struct EntryEnd;
struct FireJob;
struct Invalidation;
struct JobRun;
struct Keepalive;
struct LaneRecord;
struct LockInfo;
struct LockUse;
struct LockWaiter;
struct Member;
struct PollCache;
struct QueueEntry;
struct QueueInfo;
struct QueueItem;
struct QueueWorker;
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
struct least_room<schema::EntryEnd> : room_of<4, 1> {};
template <>
struct least_room<schema::QueueEntry> : room_of<4, 2> {};
template <>
struct least_room<schema::CacheChange> : room_of<1, 1> {};
template <>
struct least_room<schema::PollCache> : room_of<3, 2> {};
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

void put(GlobalRecord::Builder, const machine::global_record&);
machine::global_record get(GlobalRecord::Reader);
void put(MemberRecord::Builder, const machine::member_record&);
machine::member_record get(MemberRecord::Reader);
void put(SessionRecord::Builder, const machine::session_record&);
machine::session_record get(SessionRecord::Reader);

/// Names the schema in which a record is stored. A record that is often larger than usual_size estimates its size.
template <class Record>
struct stored_as;
template <class Root>
struct root {
  using type = Root;
  static std::size_t size_of(const auto&) { return usual_size; }
};

template <>
struct stored_as<machine::global_record> : root<GlobalRecord> {};
template <>
struct stored_as<machine::member_record> : root<MemberRecord> {};
template <>
struct stored_as<machine::session_record> : root<SessionRecord> {
  static std::size_t size_of(const machine::session_record& v) { return 512 + v.used.size() * 72; }
};

}  // namespace coterie::wire::schema
