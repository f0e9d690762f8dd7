// Structs that several messages carry: put() writes one into its schema's builder, get() reads it and throws
// `malformed`. They live beside the generated types, where put_list() and get_list() find them. Private to src/wire.
#pragma once

#include "machine/types.hpp"
#include "raft/types.hpp"
#include "swim/genesis.hpp"
#include "swim/types.hpp"
#include "wire/coding.hpp"
#include "wire/kv_structs.hpp"
#include "wire/queue_structs.hpp"
#include "wire/request.hpp"
#include "wire/schemas/command.capnp.h"
#include "wire/schemas/common.capnp.h"
#include "wire/schemas/genesis.capnp.h"
#include "wire/schemas/gossip.capnp.h"
#include "wire/schemas/raft.capnp.h"
#include "wire/schemas/record.capnp.h"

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
struct least_room<schema::LockInfo> : room_of<3, 3> {};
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

/// A group of a lock's name, empty for none, and a fence.
template <class Builder>
void put_guard(Builder b, const std::optional<machine::lock_guard>& v) {
  if (!v) return;
  b.setLock(text(v->lock));
  b.setFence(v->fence);
}
template <class Reader>
std::optional<machine::lock_guard> get_guard(Reader r) {
  if (!r.hasLock()) return std::nullopt;
  return machine::lock_guard{get_name(r.getLock()), r.getFence()};
}

/// A change of the kv store, in a command and in a request.
template <class Builder>
void put_change(Builder b, const machine::change_kv& v) {
  b.setKey(text(v.key));
  if (v.value) b.setValue(blob(*v.value));
  b.setEnds(v.ends);
  put_optional(b.initExpected(), v.expected, [](std::uint64_t revision) { return revision; });
  put_guard(b.initGuard(), v.guard);
}
template <class Reader>
machine::change_kv get_change(Reader r) {
  machine::change_kv v{get_name(r.getKey())};
  if (r.hasValue()) v.value = get_string(r.getValue());
  v.ends = r.getEnds();
  v.expected = get_optional(r.getExpected(), [](std::uint64_t revision) { return revision; });
  v.guard = get_guard(r.getGuard());
  return v;
}

machine::outcome get_outcome(Outcome);
machine::job_order get_order(JobOrderKind);
void put(JobConfig::Builder, const machine::job_config&);
machine::job_config get(JobConfig::Reader);
void put(capnp::List<Param>::Builder, const machine::job_params&);
machine::job_params get(capnp::List<Param>::Reader);
void put(FireJob::Builder, const machine::fire_job&);
machine::fire_job get(FireJob::Reader);
void put(JobTime::Builder, const machine::job_time&);
machine::job_time get(JobTime::Reader);
void put(RetimedJob::Builder, const machine::retimed_job&);
machine::retimed_job get(RetimedJob::Reader);
void put(ScheduleJob::Builder, const machine::schedule_job&);
machine::schedule_job get(ScheduleJob::Reader);
void put(FinishRun::Builder, const machine::finish_run&);
machine::finish_run get(FinishRun::Reader);
void put(JournalItem::Builder, const machine::journal_item&);
machine::journal_item get(JournalItem::Reader);

void put(LockUse::Builder, const lock_use&);
lock_use get(LockUse::Reader);
void put(CacheInfo::Builder, const cache_info&);
cache_info get(CacheInfo::Reader);
void put(CacheCopy::Builder, const cache_copy&);
cache_copy get(CacheCopy::Reader);

/// `B` builds any of the groups that order a change of keys: they have the same fields.
template <class B>
void put_step(B b, const key_step& v) {
  b.setChange(static_cast<std::uint8_t>(v.what));
  b.setKeys(blob(as_bytes(v.keys.view())));
  b.setName(text(v.name));
}
template <class R>
key_step get_step(R r) {
  return {get_enum(r.getChange(), key_change::remove), secret_text(as_text(get_view(r.getKeys()))),
          get_name(r.getName())};
}

void put(Token::Builder, const machine::token_record&);
machine::token_record get(Token::Reader);
void put(JobRun::Builder, const machine::job_run_record&);
machine::job_run_record get(JobRun::Reader);
void put(JobRecord::Builder, const machine::job_record&);
machine::job_record get(JobRecord::Reader);
void put(JournalEntry::Builder, const machine::journal_entry&);
machine::journal_entry get(JournalEntry::Reader);
/// About how many bytes they take.
std::size_t size_of(const std::vector<machine::journal_entry>&);

}  // namespace coterie::wire::schema
