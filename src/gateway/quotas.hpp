// Each caller's share of the memory budget and of the node's fixed-size tables (docs/services/overload.md). A caller is
// a token, or a user at a Unix socket. For the hub's thread only.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "base/memory_budget.hpp"
#include "base/time.hpp"

namespace coterie::gateway {

class read_turn;
struct route;

enum class shared_table : std::uint8_t { connections, watches, paged_lists };
using table_counts = std::array<std::size_t, 3>;

struct account : budget_account {
  using budget_account::budget_account;
  bool is_token = false;
  table_counts slots{};
  std::list<instant> unanswered;  ///< when each sizeable change that the node is working on began, oldest first
  struct route_reads {
    const read_turn* unreserved = nullptr;
    std::list<read_turn*> waiting;
  };
  std::map<const route*, route_reads> reads;  ///< See read_turn.hpp.
};

class quotas {
 public:
  /// One row of a shared table, which is returned when the pointer is reset.
  using slot = std::shared_ptr<const void>;

  quotas(budget_queue&, std::size_t max_connections);
  /// Returns the account of a token's id, or of a user at a Unix socket.
  std::shared_ptr<account> account_of(const std::string& name, bool is_token);
  /// Returns null if the account is a token that already has its share of the table.
  slot take(shared_table, const std::shared_ptr<account>&);

 private:
  budget_queue& queue_;
  const table_counts capacity_;
  table_counts taken_{};
  std::map<std::pair<std::string, bool>, std::shared_ptr<account>> accounts_;
};

}  // namespace coterie::gateway
