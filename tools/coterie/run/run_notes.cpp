#include "run/run_notes.hpp"

#include <fstream>

namespace coterie::command {

std::optional<json> run_notes::settings() const {
  std::ifstream in(settings::record_file(home), std::ios::binary);
  auto j = json::parse(in, nullptr, false);
  if (!j.is_object() || !j.contains("settings") || !j["settings"].is_array()) return std::nullopt;
  return j;
}

}  // namespace coterie::command
