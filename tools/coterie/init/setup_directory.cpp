#include "init/setup_directory.hpp"

#include <cerrno>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "secure/keyring.hpp"
#include "secure/safe_file.hpp"
#include "shell/errors.hpp"
#include "shell/new_file.hpp"
#include "shell/synced.hpp"

namespace coterie::command {

namespace {

/// Returns false if the directory exists.
bool create_private_directory(const std::filesystem::path& path) {
  if (::mkdir(path.c_str(), 0700) == 0) {
    sync_name(std::filesystem::canonical(path).string());
    return true;
  }
  if (errno == EEXIST) return false;
  throw command_error(
      failed, fmt::format("cannot create {} ({}): choose another directory with --dir", path.string(), reason(errno)));
}

}  // namespace

setup_directory::setup_directory(std::filesystem::path path)
    : path_(std::move(path)),
      created_(create_private_directory(path_)),
      lock_(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
  if (lock_ < 0)
    throw command_error(
        failed, fmt::format("cannot open {} ({}): choose another directory with --dir", path_.string(), reason(errno)));
  // On a file system without locks, secrets are still safe, because creating a file never replaces one.
  if (::flock(lock_, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return;
  ::close(lock_);
  throw command_error(failed, fmt::format("another coterie init is writing {}: try again later", path_.string()));
}

setup_directory::~setup_directory() {
  if (created_) ::rmdir(path_.c_str());
  ::close(lock_);
}

std::optional<secret_text> setup_directory::read(const std::string& name) const {
  for (const auto& file : planned_)
    if (file.name == name) return file.content;
  if (!std::filesystem::exists(std::filesystem::symlink_status(path_ / name))) return std::nullopt;
  const secure::secret_memory memory(1u << 20);
  const auto size = secure::read_public(path_ / name, memory.all());
  if (!size) throw command_error(failed, fmt::format("{}: {}", path_of(name), size.error().message));
  return secret_text(as_text(memory.all().first(*size)));
}

secret_text setup_directory::create(const std::string& name, std::string_view content, access may) {
  planned_.push_back({name, secret_text(content), may, false});
  return planned_.back().content;
}

void setup_directory::update(const std::string& name, std::string_view content, access may) {
  if (const auto now = read(name); !now || now->view() != content)
    planned_.push_back({name, secret_text(content), may, true});
}

std::vector<std::string> setup_directory::commit() {
  std::vector<std::string> written;
  for (const auto& planned : std::exchange(planned_, {})) {
    const auto path = path_ / planned.name;
    create_private_directory(path.parent_path());
    new_file file(path.string(), planned.replaces ? new_file::if_exists::replace : new_file::if_exists::fail);
    file.write(as_bytes(planned.content.view()));
    file.finish();
    if (planned.may == access::shareable) ::chmod(path.c_str(), 0644);
    written.push_back(planned.name);
  }
  return written;
}

}  // namespace coterie::command
