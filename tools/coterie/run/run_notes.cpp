#include "run/run_notes.hpp"

#include <fstream>
#include <sstream>

#include "shell/json_input.hpp"

namespace coterie::command {

std::optional<json> run_notes::settings() const {
  std::ostringstream text;
  text << std::ifstream(settings::record_file(home), std::ios::binary).rdbuf();
  auto j = parse_json_input(text.str());
  if (!j.is_object() || !j.contains("settings") || !j["settings"].is_array()) return std::nullopt;
  return j;
}

}  // namespace coterie::command
