// The directory that `coterie init` writes. It collects all changes before it makes the first, so that a refusal leaves
// the directory as it was. Knows nothing of what the files mean.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "base/secret_text.hpp"

namespace coterie::command {

/// File names are relative to the directory. All functions throw command_error or filesystem_error.
class setup_directory {
 public:
  enum class access { secret, shareable };

  /// Creates the directory unless it exists, and locks it against other instances.
  explicit setup_directory(std::filesystem::path);
  /// Removes a directory that the constructor created and that is still empty.
  ~setup_directory();
  setup_directory(const setup_directory&) = delete;

  std::string path_of(const std::string& name) const { return (path_ / name).string(); }
  /// Returns the content that the file will have after commit(), or nothing if there is no such file.
  std::optional<secret_text> read(const std::string& name) const;
  /// Plans a file that must not exist yet, and returns its content.
  secret_text create(const std::string& name, std::string_view content, access);
  /// Plans to create or replace a file, unless it has this content already.
  void update(const std::string& name, std::string_view content, access);
  /// Writes the planned files in order, each atomically, and returns their names.
  std::vector<std::string> commit();

 private:
  struct planned_file {
    std::string name;
    secret_text content;
    access may;
    bool replaces;
  };
  std::filesystem::path path_;
  bool created_;
  int lock_ = -1;
  std::vector<planned_file> planned_;
};

}  // namespace coterie::command
