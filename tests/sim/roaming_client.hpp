// An application that reaches every node, and so both sides of a partition. It requires a quorum for its watch and its
// waiting invalidations, moves on when a node refuses, and checks what the nodes promise in return. It also narrows API
// tokens through one node, and checks their sessions through another.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "sim/world.hpp"

namespace coterie::sim {

class workload;

class roaming_client {
 public:
  roaming_client(world&, workload&, std::uint64_t seed);
  roaming_client(const roaming_client&) = delete;
  roaming_client& operator=(const roaming_client&) = delete;
  void stop() { is_stopped_ = true; }

 private:
  struct attachment {
    std::size_t node = 0;
    instant clock{};  ///< The node's steady clock at the previous tick.
    std::vector<engine::call_id> calls{};
    std::optional<virtual_time> watching_since{};
  };
  /// A process with a session whose member has not failed. The cluster expects it to apply invalidations.
  struct working_spell {
    session_epoch session;
    std::uint32_t life = 0;
    virtual_time since{};
    bool operator==(const working_spell&) const = default;
  };

  void tick();
  void attach();
  void detach();
  void watch();
  void check_watch();
  void update_spells();
  void invalidate();
  void narrow_token();
  /// Sends a request to any node, and passes on its last response if that has the expected type.
  template <class Response>
  void ask(wire::request, std::function<void(const Response&)> then);

  world& world_;
  workload& work_;
  rng random_;
  std::optional<attachment> at_;
  std::optional<std::uint64_t> revision_;                         // the last one that the watch has delivered
  std::deque<std::pair<virtual_time, std::uint64_t>> committed_;  // recent revisions of the cluster
  std::vector<working_spell> spells_;                             // by node
  std::uint64_t last_token_ = 0;
  bool is_stopped_ = false;
};

}  // namespace coterie::sim
