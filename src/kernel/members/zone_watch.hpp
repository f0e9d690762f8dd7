// Whether all nodes go by the same time zone rules (docs/services/jobs.md, "Time zones"). The leader gossips the
// version of its own, who has another one says so, and all are told what the leader makes of it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

class zone_watch {
 public:
  zone_watch(context& c, swim::membership& m, const std::optional<replica>& r, const names& n, event_feed& e)
      : ctx_(c), members_(m), replica_(r), names_(n), events_(e) {}

  /// The machine's rules, read at the start or after an update.
  void on_read(zones_in);
  void chore();
  /// Returns the leader's finding, if it has one.
  const std::optional<wire::condition>& warning() const { return warning_; }

 private:
  std::string own_version() const;
  std::optional<wire::condition> findings() const;

  context& ctx_;
  swim::membership& members_;
  const std::optional<replica>& replica_;
  const names& names_;
  event_feed& events_;
  std::optional<wire::condition> warning_;
  node_id leader_;
  instant judged_from_ = instant::min();
  instant next_ = instant::min();
};

}  // namespace coterie::engine
