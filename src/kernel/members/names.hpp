// Who is called what: by gossip, and by the registry of the log. Knows no events and no rules.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class names {
 public:
  names(const context& c, const swim::membership& m, const std::optional<replica>& r)
      : ctx_(c), members_(m), replica_(r) {}

  std::string of(node_id) const;
  /// The name of the session's node; "?" when the session is over.
  std::string of(session_epoch) const;
  /// By name, or by the beginning of an id.
  result<node_id> find(std::string_view) const;
  wire::member_role role_of(node_id) const;

 private:
  const context& ctx_;
  const swim::membership& members_;
  const std::optional<replica>& replica_;
};

}  // namespace coterie::engine
