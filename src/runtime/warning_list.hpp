// Collects the driver's conditions by their source, and turns changes into events for the engine.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "kernel/seam.hpp"

namespace coterie::runtime {

class warning_list {
 public:
  enum class source : std::uint8_t {
    address,
    key_file,
    certificate_files,
    certificates,
    api_certificate,
    cpu,
    memory,
    rejoin,
    application
  };

  explicit warning_list(std::function<void(engine::local_conditions)> changed) : changed_(std::move(changed)) {}

  /// Replaces the conditions of one source. If they differ from before, it passes those of all sources to `changed`.
  /// `owner` distinguishes several sources of one kind.
  void set(source, wire::conditions, const void* owner = nullptr);

 private:
  std::function<void(engine::local_conditions)> changed_;
  std::map<std::pair<source, const void*>, wire::conditions> by_source_;
};

}  // namespace coterie::runtime
