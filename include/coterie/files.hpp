// Atomic file replacement, for files that other nodes may read at the same time, such as those in a shared directory on
// a network file system, and digests of plugin files. These functions do not need a node.
#pragma once

#include <cstddef>
#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "coterie/abi.hpp"

namespace coterie {

/// Atomically replaces the file at `path` by writing, syncing and renaming a temporary file in the same directory. A
/// concurrent atomic_read() returns either the old or the new content, and the last of several writers wins. This
/// function adds a 32-byte header before `content`, so use atomic_read() to read the file. A symbolic link is replaced,
/// not followed. The call has no timeout, so it hangs if the file system hangs. A crash may leave a `.coterie-*.part`
/// file, which is safe to delete.
///
/// Fails with errc::not_found if the directory is missing, errc::limit if there is no space, and errc::unavailable for
/// other I/O errors; the old file is unchanged in these cases. Fails with errc::indeterminate if the new file is in
/// place but may not survive a power loss.
[[gnu::visibility("default")]] void atomic_write(const std::filesystem::path& path, std::span<const std::byte> content);
[[gnu::visibility("default")]] void atomic_write(const std::filesystem::path& path, std::span<const std::byte> content,
                                                 std::error_code&);

/// Returns the content of a file that atomic_write() or its counterpart in a client library wrote. Fails with
/// errc::not_found if the file does not exist, errc::bad_argument if it is truncated, modified or was not written by
/// atomic_write(), and errc::unavailable for other I/O errors.
[[gnu::visibility("default")]] std::vector<std::byte> atomic_read(const std::filesystem::path& path);
[[gnu::visibility("default")]] std::vector<std::byte> atomic_read(const std::filesystem::path& path, std::error_code&);

/// Returns `version`, followed by `+` and a digest of the file `artifact` in 16 hexadecimal digits. Use the result in
/// the setting `plugin`, so that nodes also detect different builds of the same version. The digest is the same on all
/// platforms and in all releases, but it is not cryptographic. The call reads the whole file and has no timeout.
///
/// Fails with errc::not_found if the file does not exist, errc::bad_argument if it is not a regular file, and
/// errc::unavailable for other I/O errors.
[[gnu::visibility("default")]] std::string plugin_version(std::string_view version,
                                                          const std::filesystem::path& artifact);
[[gnu::visibility("default")]] std::string plugin_version(std::string_view version,
                                                          const std::filesystem::path& artifact, std::error_code&);

}  // namespace coterie
