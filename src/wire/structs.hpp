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
