#include "shell/account.hpp"

#include <array>
#include <cerrno>
#include <optional>

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"

namespace coterie::command {

namespace {
std::optional<std::string> registered_name(uid_t id) {
  passwd entry{}, *found = nullptr;
  std::array<char, 16'384> room{};
  ::getpwuid_r(id, &entry, room.data(), room.size(), &found);
  return found != nullptr ? std::optional<std::string>(entry.pw_name) : std::nullopt;
}
}  // namespace

std::string user_name(uid_t id) { return registered_name(id).value_or(fmt::format("user {}", id)); }

bool is_other_user(const std::optional<account>& a) { return a && a->user != ::geteuid(); }

account account_of_owner(const struct stat& file) {
  const auto name = registered_name(file.st_uid);
  return name ? account_to_run_as(*name) : account{user_name(file.st_uid), "/", file.st_uid, file.st_gid, {}};
}

account account_to_run_as(const std::string& name) {
  passwd entry{}, *found = nullptr;
  std::vector<char> room(1'024);
  int why = 0;
  while ((why = ::getpwnam_r(name.c_str(), &entry, room.data(), room.size(), &found)) == ERANGE)
    room.resize(room.size() * 2);
  if (found == nullptr)
    throw command_error(failed,
                        why == 0 ? fmt::format("this machine has no user {}: create the user, or specify another", name)
                                 : fmt::format("cannot look up the user {} ({})", name, reason(why)));
  account a{entry.pw_name, entry.pw_dir, entry.pw_uid, entry.pw_gid, {}};
  if (::geteuid() != 0 && ::geteuid() != a.user)
    throw command_error(
        wrong_usage,
        fmt::format("only root can start commands as {}: start the node as root, or remove the runner's `user` setting",
                    name));
  int n = 32;
  do a.groups.resize(static_cast<std::size_t>(n));
  while (::getgrouplist(entry.pw_name, entry.pw_gid, a.groups.data(), &n) < 0);
  a.groups.resize(static_cast<std::size_t>(n));
  return a;
}

}  // namespace coterie::command
