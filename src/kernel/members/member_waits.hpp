// Calls that wait for a formed cluster with so many living members.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class member_waits {
 public:
  member_waits(context& c, const swim::membership& m, const std::optional<replica>& r)
      : ctx_(c), members_(m), replica_(r) {}

  void begin(call_id id, std::uint32_t count, instant deadline) { waits_[id] = {count, deadline}; }
  void cancel(call_id id) { waits_.erase(id); }
  bool waits() const { return !waits_.empty(); }
  /// Those that have what they wait for; late ones are refused.
  std::vector<call_id> take_done();
  void begin_stop();

 private:
  std::size_t alive() const;
  struct wait {
    std::uint32_t count = 0;
    instant deadline;
  };
  context& ctx_;
  const swim::membership& members_;
  const std::optional<replica>& replica_;
  std::map<call_id, wait> waits_;
};

}  // namespace coterie::engine
