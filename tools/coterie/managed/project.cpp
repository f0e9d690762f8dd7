#include "managed/project.hpp"

#include <cstdlib>

#include <unistd.h>

#include <fmt/format.h>

#include "base/hash.hpp"

namespace coterie::command {

namespace {

std::filesystem::path project_of(const std::filesystem::path& directory) {
  for (auto at = directory; at != at.root_path(); at = at.parent_path())
    for (const auto* marker :
         {".git", "pyproject.toml", "manage.py", "package.json", "pom.xml", "build.gradle", "build.gradle.kts"})
      if (::access((at / marker).c_str(), F_OK) == 0) return at;
  return directory;
}

}  // namespace

// It lies outside the project, where no file watcher, image build or version control system sees it.
std::optional<std::filesystem::path> development_directory() {
  const char *state = std::getenv("XDG_STATE_HOME"), *home = std::getenv("HOME");
  const bool has_state = state != nullptr && *state == '/';
  if (!has_state && (home == nullptr || *home != '/')) return std::nullopt;
  const auto project = project_of(std::filesystem::current_path());
  return (has_state ? std::filesystem::path(state) : std::filesystem::path(home) / ".local/state") / "coterie" /
         fmt::format("{}-{:08x}", project.filename().string().substr(0, 64), hash64(project.string()) >> 32);
}

}  // namespace coterie::command
