// What the first release sends is read: the elements of its lists may be smaller than ours, by what structs grew since.
// The numbers are those of its schemas: words of data, and pointers.
#include "catch.hpp"
#include "client.capnp.h"
#include "peer.capnp.h"
#include "wire/structs.hpp"

using namespace coterie::wire;
using namespace coterie::wire::schema;

template <class T>
constexpr bool is_read(std::size_t data, std::size_t pointers) {
  return least_room<T>::data <= data && least_room<T>::pointers <= pointers;
}

static_assert(is_read<Address>(1, 1));
static_assert(is_read<CacheInfo>(4, 1));
static_assert(is_read<Command>(10, 3));
static_assert(is_read<Count>(1, 1));
static_assert(is_read<Entry>(3, 1));
static_assert(is_read<FireJob>(6, 1));
static_assert(is_read<GroupMessage>(1, 1));
static_assert(is_read<HeldGrant>(1, 1));
static_assert(is_read<Id>(2, 0));
static_assert(is_read<Invalidation>(2, 2));
static_assert(is_read<Item>(0, 2));
static_assert(is_read<JobInfo>(1, 2));
static_assert(is_read<JobRun>(12, 2));
static_assert(is_read<JournalEntry>(3, 2));
static_assert(is_read<JournalItem>(0, 2));
static_assert(is_read<Keepalive>(2, 1));
static_assert(is_read<KeepaliveAck>(4, 0));
static_assert(is_read<LaneRecord>(6, 0));  // since 0.3.0
static_assert(is_read<LockInfo>(3, 3));
static_assert(is_read<LockUse>(3, 2));
static_assert(is_read<LockWaiter>(2, 1));
static_assert(is_read<Member>(7, 7));
static_assert(is_read<Pair>(0, 2));
static_assert(is_read<Param>(1, 2));
static_assert(is_read<ParamValue>(2, 1));
static_assert(is_read<RefusedRequest>(2, 0));
static_assert(is_read<RunInfo>(0, 2));
static_assert(is_read<Seed>(3, 3));
static_assert(is_read<Statement>(7, 4));
static_assert(is_read<Transition>(1, 2));
static_assert(is_read<UsedRequest>(4, 1));
static_assert(is_read<UserDatum>(4, 2));

TEST_CASE("renewals of the first release are read") {
  // Two words and a pointer each, where ours have one word more.
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<capnp::AnyPointer>();
  CHECK(root.initAsListOfAnyStruct(2, 1, 3).size() == 3);
  const auto read = root.asReader().getAs<capnp::List<Keepalive>>();
  CHECK(get_list(read, [](Keepalive::Reader k) { return k.getEpoch(); }).size() == 3);
}
