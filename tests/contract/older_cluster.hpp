// A cluster that stays at a lower feature level, because its founder plays an earlier version.
#pragma once

#include <memory>

#include "contract/hosts.hpp"
#include "runtime/driver.hpp"

namespace coterie::test {

struct older_cluster {
  temporary_directory home;
  std::unique_ptr<runtime::driver> founder;
  node n;

  explicit older_cluster(feature_level level)
      : founder(start_founder(level)), n(start_node("new", home, {founder->bound().str()})) {
    REQUIRE(n.wait_ready(patience));
  }

 private:
  std::unique_ptr<runtime::driver> start_founder(feature_level level) const {
    runtime::driver_options o;
    o.engine.name = "old";
    o.engine.level = level;
    o.engine.bootstrap_single = true;
    o.engine.call_timeout = o.engine.session_ttl = 60s;
    o.log = [file = log_file(home / "old.log")](const log_line& line) {
      if (line.level != log_level::debug) file(line.text);
    };
    o.bind = {"127.0.0.1", 0};
    o.home = home.path() / "old";
    return runtime::driver::start(std::move(o)).value();
  }
};

}  // namespace coterie::test
