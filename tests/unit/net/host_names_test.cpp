// The host names that can lead to several nodes.
#include "net/host_names.hpp"

#include "catch.hpp"

using coterie::net::ambiguous_addresses;
using texts = std::vector<std::string>;

TEST_CASE("a name with several addresses of one family is ambiguous") {
  CHECK(ambiguous_addresses("all", {"10.0.0.2", "fd00::1", "10.0.0.1"}, "::") == texts{"10.0.0.1", "10.0.0.2"});
  CHECK(ambiguous_addresses("all", {"fd00::2", "10.0.0.1", "fd00::1"}, "::") == texts{"fd00::1", "fd00::2"});
  CHECK(ambiguous_addresses("all", {"127.0.0.1", "127.0.0.2"}, "127.0.0.1") == texts{"127.0.0.1", "127.0.0.2"});
  CHECK(ambiguous_addresses("all", {"127.0.1.1", "10.0.0.1", "10.0.0.2"}, "::") == texts{"10.0.0.1", "10.0.0.2"});
}

TEST_CASE("the usual addresses of one machine are not ambiguous") {
  for (const auto& resolved : {texts{}, texts{"10.0.0.1", "fd00::1"}, texts{"10.0.0.1", "10.0.0.1", "::ffff:10.0.0.1"},
                               texts{"127.0.1.1", "10.0.0.1"}, texts{"127.0.0.1", "127.0.1.1", "::1"},
                               texts{"127.0.0.1", "10.0.0.1"}, texts{"fd00::1", "fe80::1", "fe80::2"}}) {
    CAPTURE(resolved);
    CHECK(ambiguous_addresses("node", resolved, "::").empty());
  }
  CHECK(ambiguous_addresses("LocalHost", {"127.0.0.1", "127.0.0.2"}, "127.0.0.1").empty());
  CHECK(ambiguous_addresses("node", {"10.0.0.1", "fd00::1", "fd00::2"}, "10.0.0.1").empty());
}
