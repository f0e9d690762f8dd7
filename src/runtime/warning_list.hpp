// Collects the driver's warnings by their source, and turns changes into events for the engine and lines for the log.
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
  enum class source : std::uint8_t { address, key_file, certificate_files, certificates, api_certificate, cpu };

  struct change {
    engine::local_warnings all;      ///< A text that is too long loses its middle, which is usually part of a path.
    std::vector<std::string> added;  ///< The complete texts.
  };
  /// Replaces the warnings of one source, ignoring empty texts. Returns nothing if they are the same as before.
  std::optional<change> set(source, std::vector<std::string> texts);

 private:
  std::map<source, std::vector<std::string>> texts_;
};

}  // namespace coterie::runtime
