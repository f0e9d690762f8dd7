// A directory for one test. It is removed at its end, unless the test has failed.
#pragma once

#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <mutex>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace coterie::test {

class temporary_directory {
 public:
  temporary_directory() {
    auto name = (std::filesystem::temp_directory_path() / "coterie-test-XXXXXX").string();
    if (::mkdtemp(name.data()) == nullptr) throw std::runtime_error("no temporary directory: " + name);
    path_ = name;
    const std::scoped_lock lock(mutex_);
    existing_.push_back(this);
  }
  temporary_directory(const temporary_directory&) = delete;
  temporary_directory& operator=(const temporary_directory&) = delete;
  ~temporary_directory() {
    const std::scoped_lock lock(mutex_);
    std::erase(existing_, this);
    if (std::uncaught_exceptions() > 0) keep();
    std::error_code ignored;
    if (!is_kept_) std::filesystem::remove_all(path_, ignored);
  }
  const std::filesystem::path& path() const { return path_; }
  operator const std::filesystem::path&() const { return path_; }  // NOLINT: wherever a path is asked for
  std::filesystem::path operator/(const std::string& name) const { return path_ / name; }

  /// Keeps the directories that exist now, and prints their paths. Every failure in Catch2 calls this function.
  static void keep_all() {
    const std::scoped_lock lock(mutex_);
    for (const auto* directory : existing_) directory->keep();
  }

 private:
  void keep() const {
    if (!std::exchange(is_kept_, true))
      std::fprintf(stderr, "the test failed, and keeps its logs: %s\n", path_.c_str());
  }

  static inline std::recursive_mutex mutex_;  // A fatal signal can interrupt its owner.
  static inline std::vector<const temporary_directory*> existing_;
  std::filesystem::path path_;
  mutable bool is_kept_ = false;
};

}  // namespace coterie::test
