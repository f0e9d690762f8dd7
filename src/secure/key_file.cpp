#include "secure/key_file.hpp"

#include <cerrno>
#include <cstdlib>
#include <string>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "secure/safe_file.hpp"

namespace coterie::secure {

namespace {

struct open_file {
  int fd;
  ~open_file() {
    if (fd >= 0) ::close(fd);
  }
};

tl::unexpected<failure> refuse(const std::filesystem::path& path, errc code, std::string_view why) {
  return fail(code, fmt::format("the key file {}: {}", full(path), why));
}

bool write_synced(int fd, std::string_view text) {
  while (!text.empty()) {
    const auto n = ::write(fd, text.data(), text.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return false;
    text.remove_prefix(static_cast<std::size_t>(n));
  }
  return ::fsync(fd) == 0;
}

/// Whole or not at all. Of a link the file that it leads to.
result<void> replace(const std::filesystem::path& path, std::string_view text) {
  const auto refuse_now = [&] {
    return refuse(path, errc::unavailable,
                  fmt::format("the node cannot write the file or its directory ({}): edit it by hand", reason()));
  };
  std::error_code ec;
  const auto target = std::filesystem::canonical(path, ec);
  if (ec) return refuse(path, errc::unavailable, ec.message());
  std::string fresh = target.string() + ".XXXXXX";
  const open_file file{::mkostemp(fresh.data(), O_CLOEXEC)};  // with mode 0600
  if (file.fd < 0) return refuse_now();
  if (!write_synced(file.fd, text) || ::rename(fresh.c_str(), target.c_str()) != 0) {
    auto refused = refuse_now();
    ::unlink(fresh.c_str());
    return refused;
  }
  const open_file folder{::open(target.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (folder.fd >= 0) ::fsync(folder.fd);  // where it can't be, an older file may be back after a power cut
  return {};
}
}  // namespace

result<secret_text> read_keys(const std::filesystem::path& path) {
  if (keyring::parse(path.native(), ""))  // never in an error: those are logged
    return fail(errc::bad_argument,
                "expected the path of a key file, but got a key itself: generate a new key and pass its file, because "
                "other users may have seen this key on the command line");
  const secret_memory to(most_in_file);
  const auto size = read_secrets(path, to.all());
  if (!size) return refuse(path, size.error().code, size.error().message);
  return secret_text(as_text(to.all().first(*size)));
}

result<std::shared_ptr<const keyring>> load_keys(const std::filesystem::path& path, std::string_view cluster) {
  const auto text = read_keys(path);
  if (!text) return tl::unexpected(text.error());
  auto keys = keyring::parse(text->view(), cluster);
  if (!keys) return refuse(path, keys.error().code, keys.error().message);
  return keys;
}

result<std::shared_ptr<const keyring>> load_keys(const std::filesystem::path& path,
                                                 const std::optional<secret_text>& data, std::string_view cluster) {
  if (!data) return load_keys(path, cluster);
  if (data->view().empty())
    return fail(errc::not_found,
                "the node got its key from COTERIE_NODE_KEY_DATA: set that variable for this command too");
  auto keys = keyring::parse(data->view(), cluster);
  if (!keys) return fail(keys.error().code, "key-data (COTERIE_NODE_KEY_DATA): " + keys.error().message);
  return keys;
}

result<changed_keys> change_keys(const std::filesystem::path& path, std::string_view cluster, const key_edit& edit) {
  const auto text = read_keys(path);
  if (!text) return tl::unexpected(text.error());
  const auto edited = edit(text->view());
  if (!edited) return refuse(path, edited.error().code, edited.error().message);
  if (edited->view().size() >= most_in_file)
    return refuse(path, errc::limit, "the edited key file would be too long: shorten its comments");
  auto keys = keyring::parse(edited->view(), cluster);
  if (!keys) return refuse(path, keys.error().code, keys.error().message);
  const bool changes = *edited != *text;
  if (changes)
    if (const auto done = replace(path, edited->view()); !done) return tl::unexpected(done.error());
  return changed_keys{std::move(*keys), mark_of(path), changes};
}

}  // namespace coterie::secure
