#include "cycles/disk_meter.hpp"

#include <algorithm>
#include <fstream>
#include <mutex>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

namespace coterie::test {
namespace {

std::mutex meter_mutex;
disk_meter* current_meter = nullptr;

std::int64_t written_by_process() {
  std::ifstream counters("/proc/self/io");
  std::int64_t value = 0;
  for (std::string name; counters >> name >> value;)
    if (name == "wchar:") return value;
  throw std::runtime_error("/proc/self/io does not count the written bytes");
}

std::int64_t size_of(const std::filesystem::path& directory) {
  std::int64_t total = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    std::error_code is_no_file;
    if (const auto size = file.file_size(is_no_file); !is_no_file) total += static_cast<std::int64_t>(size);
  }
  return total;
}

}  // namespace

disk_meter::disk_meter(std::filesystem::path directory)
    : directory_(std::move(directory)), written_before_(written_by_process()), size_before_(size_of(directory_)) {
  const std::scoped_lock lock(meter_mutex);
  current_meter = this;
}

disk_meter::~disk_meter() {
  const std::scoped_lock lock(meter_mutex);
  current_meter = nullptr;
}

std::int64_t disk_meter::written() const { return written_by_process() - written_before_; }

std::int64_t disk_meter::peak_growth() {
  sample();
  return peak_size_ - size_before_;
}

void disk_meter::sample() { peak_size_ = std::max(peak_size_, size_of(directory_)); }

}  // namespace coterie::test

extern "C" int unlink(const char* path) noexcept {
  const std::scoped_lock lock(coterie::test::meter_mutex);
  if (auto* meter = coterie::test::current_meter) meter->sample();
  return ::unlinkat(AT_FDCWD, path, 0);
}
