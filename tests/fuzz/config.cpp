// Reads coterie.toml. The other TOML files of the CLI go through the same parser.
#include <cstdlib>

#include "fuzz/standalone.hpp"
#include "settings/config_file.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  coterie::settings::values all;
  const auto read = coterie::settings::read_config_file(all, {"node.toml", std::string(data, data + size)});
  if (!read && read.error().message.find("node.toml") == std::string::npos) std::abort();
  return 0;
}

#ifdef COTERIE_STANDALONE
int main(int argc, char** argv) { return coterie::test::damage_corpus(argc, argv); }
#endif
