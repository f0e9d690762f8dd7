#include "shell/synced.hpp"

#include "api/staged_file.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

void sync_name(const std::string& file) {
  if (const auto synced = detail::sync_name(file); !synced) throw command_error(failed, synced.error().message);
}

}  // namespace coterie::command
