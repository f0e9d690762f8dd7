// Collects the driver's conditions by their source, and turns changes into events for the engine and lines for the log.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kernel/seam.hpp"

namespace coterie::runtime {

class warning_list {
 public:
  enum class source : std::uint8_t { address, key_file, certificate_files, certificates, api_certificate, cpu, memory };

  struct change {
    engine::local_conditions now;
    std::vector<std::string> added;  ///< The messages of the new conditions.
  };
  /// Replaces the conditions of one source. Returns nothing if they are the same as before.
  std::optional<change> set(source, wire::conditions);

 private:
  std::map<source, wire::conditions> by_source_;
};

}  // namespace coterie::runtime
