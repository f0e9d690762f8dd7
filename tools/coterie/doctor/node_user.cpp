#include "doctor/node_user.hpp"

#include <fstream>
#include <iterator>
#include <optional>
#include <sstream>

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/assert.hpp"

namespace coterie::command {

namespace {

struct node_identity {
  uid_t user = 0;
  gid_t group = 0;
  std::vector<gid_t> groups{};
  std::string evidence{};
};

std::optional<node_identity> identity_of_process(pid_t pid) {
  std::ifstream in(fmt::format("/proc/{}/status", pid));
  if (!in) return std::nullopt;
  node_identity found{.evidence = "who runs the node"};
  for (std::string line; std::getline(in, line);) {
    std::istringstream words(line);
    std::string key;
    words >> key;
    const std::vector<unsigned> ids{std::istream_iterator<unsigned>(words), {}};
    // The second id is the effective one.
    if (key == "Uid:" && ids.size() > 1) found.user = ids[1];
    if (key == "Gid:" && ids.size() > 1) found.group = ids[1];
    if (key == "Groups:") found.groups = ids;
  }
  return found;
}

node_identity identity_of_node(const looked_at& l) {
  if (l.pid != 0)
    if (auto running = identity_of_process(l.pid)) return *running;
  const auto& o = l.options;
  for (const auto& file : {l.home, o.key_file, o.certificate_key_file, o.api_certificate_key}) {
    struct stat s {};
    if (::stat(file.c_str(), &s) != 0 || s.st_uid == 0) continue;
    const auto owner = account_of_owner(s);
    return {owner.user, owner.group, owner.groups, "who owns " + file.string()};
  }
  return {};
}

}  // namespace

as_node_user::as_node_user(const looked_at& l) {
  if (::getuid() != 0 || ::geteuid() != 0) return;
  const auto node = identity_of_node(l);
  if (node.user == 0) return;
  own_group_ = ::getegid();
  own_groups_.resize(static_cast<std::size_t>(::getgroups(0, nullptr)));
  // Without the capability to change its user, as in some containers, the process stays root's.
  if (::getgroups(static_cast<int>(own_groups_.size()), own_groups_.data()) < 0 ||
      ::setgroups(node.groups.size(), node.groups.data()) != 0)
    return;
  // The real ids change too, because access() uses them. The saved user id allows the way back.
  if (::setresgid(node.group, node.group, own_group_) != 0 || ::setresuid(node.user, node.user, 0) != 0) {
    restore();
    return;
  }
  who_ = fmt::format("{}, {}", user_name(node.user), node.evidence);
}

as_node_user::~as_node_user() {
  if (!who_.empty()) restore();
}

void as_node_user::restore() {
  const bool restored = ::setresuid(0, 0, 0) == 0 && ::setresgid(own_group_, own_group_, own_group_) == 0 &&
                        ::setgroups(own_groups_.size(), own_groups_.data()) == 0;
  COTERIE_ASSERT(restored);
}

void check_as_node_user(const looked_at& l) {
  const as_node_user user(l);
  try {
    refuse_what_cannot_run(l.options);
  } catch (const command_error& e) {
    if (user.who().empty()) throw;
    throw command_error(e.exit_status(), fmt::format("{} (checked as {})", e.what(), user.who()), e.code());
  }
}

}  // namespace coterie::command
