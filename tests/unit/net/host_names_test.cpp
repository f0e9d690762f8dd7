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

TEST_CASE("a seed expands to the addresses at which nodes that are bound alike listen") {
  using coterie::net::expand_seed;
  using addresses = std::vector<coterie::address>;
  const coterie::address seed{"all", 7};
  const texts both{"10.0.0.2", "fd00::1", "10.0.0.1", "fd00::2"};
  CHECK(expand_seed(seed, both, "0.0.0.0") == addresses{{"10.0.0.1", 7}, {"10.0.0.2", 7}});
  CHECK(expand_seed(seed, both, "fd00::1") == addresses{{"fd00::1", 7}, {"fd00::2", 7}});
  CHECK(expand_seed(seed, both, "::").size() == 4);
  CHECK(expand_seed(seed, {"10.0.0.1", "fd00::1"}, "::").empty());
  texts many;
  for (int i = 1; i < 200; ++i) many.push_back("10.0.0." + std::to_string(i));
  CHECK(expand_seed(seed, many, "::").size() == 64);
}
