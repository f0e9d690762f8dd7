// What the first release sends is read: the elements of its lists may be smaller than ours, by what structs grew since.
#include "catch.hpp"
#include "peer.capnp.h"
#include "wire/coding.hpp"

using namespace coterie::wire;
using namespace coterie::wire::schema;

TEST_CASE("renewals of the first release are read") {
  // Two words and a pointer each, where ours have one word more.
  capnp::MallocMessageBuilder message;
  auto root = message.initRoot<capnp::AnyPointer>();
  CHECK(root.initAsListOfAnyStruct(2, 1, 3).size() == 3);
  const auto read = root.asReader().getAs<capnp::List<Keepalive>>();
  CHECK(get_list(read, [](Keepalive::Reader k) { return k.getEpoch(); }).size() == 3);
}
