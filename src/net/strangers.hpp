// Who came lately without a key in common, and what became of it: what a person needs to find the node that lacks one.
// Bounded, whoever knocks.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace coterie::net {

/// The reason for refusing a stream or a datagram from a node that has no key.
inline constexpr const char* no_key =
    "it communicates without encryption: give it the cluster's key, or see --accept-unencrypted";

class strangers {
 public:
  using clock = std::chrono::steady_clock;
  static constexpr std::size_t max_kept = 64, max_told = 5;
  static constexpr std::chrono::seconds kept_for{60};

  /// `what`: the end of a sentence that begins with the host. True when it is news: the same was not said of this host
  /// within `kept_for`.
  bool add(const std::string& host, std::string what, clock::time_point now);
  /// A sentence each, of the most frequent.
  std::vector<std::string> lately(clock::time_point now) const;

 private:
  struct entry {
    clock::time_point last;
    std::uint64_t count = 0;
  };
  std::map<std::pair<std::string, std::string>, entry> all_;
};

}  // namespace coterie::net
