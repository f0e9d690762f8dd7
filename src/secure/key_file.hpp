// The file with a cluster's keys: who may read it, and how it is changed.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/result.hpp"
#include "base/secret_text.hpp"
#include "secure/keyring.hpp"
#include "secure/safe_file.hpp"

namespace coterie::secure {

/// Its text. Refuses what read_secrets() refuses, and a file of more than 64 KiB.
result<secret_text> read_keys(const std::filesystem::path&);
result<std::shared_ptr<const keyring>> load_keys(const std::filesystem::path&, std::string_view cluster);
/// Loads a node's keys from `data`, the contents of a key file, if that is given, or else from the file.
result<std::shared_ptr<const keyring>> load_keys(const std::filesystem::path&, const std::optional<secret_text>& data,
                                                 std::string_view cluster);

/// From the text of a key file to what it is to be.
using key_edit = std::function<result<secret_text>(std::string_view)>;

struct changed_keys {
  std::shared_ptr<const keyring> keys;
  file_mark mark;
  bool written = false;  ///< false: the file was like that already
};
/// Replaces the file as a whole. Refuses what load_keys() refuses, and a text that would be no key file.
result<changed_keys> change_keys(const std::filesystem::path&, std::string_view cluster, const key_edit&);

}  // namespace coterie::secure
