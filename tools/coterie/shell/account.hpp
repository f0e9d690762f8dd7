// Users of this machine, as those whose rights a command has. Knows the system's user database, not what runs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include <sys/stat.h>
#include <sys/types.h>

namespace coterie::command {

struct account {
  std::string name, home;
  uid_t user = 0;
  gid_t group = 0;
  std::vector<gid_t> groups;  ///< all of them
};

/// Throws command_error when there is no such user, or when this process can't start commands as that user.
/// Thread-safe.
account account_to_run_as(const std::string& name);

/// Returns true if there is an account, and it is not the one that this process runs as.
bool is_other_user(const std::optional<account>&);

/// Returns the owner of a file. A user that the system does not list gets the file's group, and the home directory /.
account account_of_owner(const struct stat&);

/// Returns the name of a user, or "user UID" if it has none.
std::string user_name(uid_t);

}  // namespace coterie::command
