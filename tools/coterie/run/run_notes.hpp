// Reads what a node leaves under `run/` in its data directory: the record of its settings (settings/record.hpp) and,
// if the CLI started it, its last log lines.
#pragma once

#include <filesystem>
#include <optional>

#include "run/log.hpp"
#include "settings/record.hpp"

namespace coterie::command {

struct run_notes {
  std::filesystem::path home;
  std::filesystem::path directory() const { return settings::record_file(home).parent_path(); }
  /// Returns the record of the last start, or nothing if it is missing or damaged.
  std::optional<json> settings() const;
  std::string log() const { return kept_lines::read(directory()); }
};

}  // namespace coterie::command
