#include "managed/context.hpp"

#include <cerrno>
#include <cstdlib>
#include <fstream>

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/account.hpp"
#include "shell/errors.hpp"
#include "shell/new_file.hpp"

namespace coterie::command {

std::string become_owner_of(const std::filesystem::path& data) {
  struct stat s {};
  // The store comes first, because an application that runs as root may have been given another user's directory.
  if (::geteuid() != 0 || (::lstat((data / "db").c_str(), &s) != 0 && ::stat(data.c_str(), &s) != 0) || s.st_uid == 0)
    return {};
  const auto owner = account_of_owner(s);
  if (::setgroups(owner.groups.size(), owner.groups.data()) != 0 || ::setgid(owner.group) != 0 ||
      ::setuid(owner.user) != 0)
    throw command_error(failed, fmt::format("{} belongs to {}, and root cannot switch to that user ({}): run the "
                                            "application as that user",
                                            data.string(), owner.name, reason(errno)));
  ::unsetenv("XDG_RUNTIME_DIR");
  ::setenv("HOME", owner.home.c_str(), 1);
  for (const auto* name : {"USER", "LOGNAME"}) ::setenv(name, owner.name.c_str(), 1);
  return owner.name;
}

std::filesystem::path private_directory(const std::filesystem::path& path) {
  std::filesystem::path made;
  for (const auto& part : std::filesystem::absolute(path))
    if (made /= part; ::access(made.c_str(), F_OK) != 0 && ::mkdir(made.c_str(), 0700) != 0 && errno != EEXIST)
      throw command_error(
          failed, fmt::format("cannot create {} ({}): choose another data directory", made.string(), reason(errno)));
  return made;
}

std::string stored_line(const std::filesystem::path& path, const std::string& initial) {
  try {
    new_file file(path.string());
    file.write(as_bytes(initial + "\n"));
    file.finish();
  } catch (const command_error&) {
    if (::access(path.c_str(), F_OK) != 0) throw;
  }
  std::string line;
  if (std::ifstream in(path); !std::getline(in, line) && !in.is_open())
    throw command_error(failed, fmt::format("cannot read {} ({}): check that the data directory belongs to this user",
                                            path.string(), reason(errno)));
  return line.empty() ? initial : line;
}

}  // namespace coterie::command
