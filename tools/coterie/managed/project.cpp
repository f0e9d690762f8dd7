#include "managed/project.hpp"

#include <cstdlib>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/hash.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

namespace {

std::filesystem::path project_of(const std::filesystem::path& directory) {
  for (auto at = directory; at != at.root_path(); at = at.parent_path())
    for (const auto* marker :
         {".git", "pyproject.toml", "manage.py", "package.json", "pom.xml", "build.gradle", "build.gradle.kts"})
      if (::access((at / marker).c_str(), F_OK) == 0) return at;
  return directory;
}

/// Returns the projects of the working directory and of the application's code, which the library names.
std::vector<std::filesystem::path> own_projects() {
  std::vector<std::filesystem::path> all;
  for (const char* place : {".", static_cast<const char*>(std::getenv("COTERIE_CALLER"))}) {
    std::error_code ec;
    const auto path = std::filesystem::canonical(place != nullptr ? place : "", ec);
    if (!ec) all.push_back(project_of(is_directory(path, ec) ? path : path.parent_path()));
  }
  return all;
}

// The mark is a record lock on the project's directory. It needs no file, no environment and no write permission, and
// it does not conflict with the flock(1) of a deployment script.
struct flock production_mark(short type) {
  struct flock mark {};
  mark.l_type = type;
  mark.l_start = 0x636f7465;
  mark.l_len = 1;
  return mark;
}

int open_project(const std::filesystem::path& path) { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }

}  // namespace

void mark_production() {
  for (const auto& project : own_projects()) {
    auto mark = production_mark(F_RDLCK);
    ::fcntl(open_project(project), F_OFD_SETLK, &mark);
  }
}

void refuse_development_beside_production() {
  for (const auto& project : own_projects()) {
    auto mark = production_mark(F_WRLCK);
    const int fd = open_project(project);
    const bool is_marked = ::fcntl(fd, F_OFD_GETLK, &mark) == 0 && mark.l_type != F_UNLCK;
    ::close(fd);
    if (is_marked)
      throw command_error(wrong_usage,
                          fmt::format("data is not set, but the project in {} runs a node with data on this machine: "
                                      "pass the same settings, or set development to true for a separate cluster",
                                      project.string()));
  }
}

// It lies outside the project, where no file watcher, image build or version control system sees it.
std::filesystem::path development_directory() {
  const char *state = std::getenv("XDG_STATE_HOME"), *home = std::getenv("HOME");
  const bool has_state = state != nullptr && *state == '/';
  if (!has_state && (home == nullptr || *home != '/'))
    throw command_error(wrong_usage,
                        "a development node needs HOME or XDG_STATE_HOME: set one of them, or pass data and bootstrap");
  const auto project = project_of(std::filesystem::current_path());
  return (has_state ? std::filesystem::path(state) : std::filesystem::path(home) / ".local/state") / "coterie" /
         fmt::format("{}-{:08x}", project.filename().string().substr(0, 64), hash64(project.string()) >> 32);
}

}  // namespace coterie::command
