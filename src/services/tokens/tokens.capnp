# The encodings of API tokens. The headers in this directory explain the fields, and define the values of enumerations
# that are stored as numbers. Times are milliseconds since 1970 UTC, and durations are milliseconds.
@0xa70520d8598cc528;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("coterie::wire::schema");
using C = import "/codec.capnp";

# Also its record: o, id.
struct Token {
  id @0 :Text $C.name;
  hash @1 :Text $C.name;
  role @2 :UInt8 $C.member("may") $C.last("operate");
  names @3 :List(Text) $C.name;
  ends @4 :Int64;
  added @5 :Int64 $C.since("token_lifetimes");
}

struct TokenExpiry {
  id @0 :Text;
  added @1 :Int64;
  ends @2 :Int64;
}
