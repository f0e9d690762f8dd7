// Lets Cap'n Proto 0.9 compile with g++ 13 and later. Its blob.h relies on the compiler to reverse two comparisons,
// which C++20 has since ruled out for a class that declares operator!= (P2468).
#pragma once
#pragma GCC system_header

#include_next <kj/string.h>

namespace capnp {

inline bool operator==(const char* a, const kj::StringPtr& b) { return b.operator==(kj::StringPtr(a)); }
inline bool operator!=(const char* a, const kj::StringPtr& b) { return !b.operator==(kj::StringPtr(a)); }

}  // namespace capnp
