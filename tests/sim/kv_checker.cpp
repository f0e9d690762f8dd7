#include "sim/kv_checker.hpp"

#include <fmt/format.h>

namespace coterie::sim {

void kv_checker::told(std::size_t node, const wire::kv_out& v) {
  const auto fail = [&](const std::string& what) {
    world_.watch.violation(
        fmt::format("{} is told revision {} of the kv store: {}", world_.name(node), v.revision, what));
  };
  if (v.revision != next_[node]) fail(fmt::format("it had to be {}", next_[node]));
  next_[node] = v.more ? v.revision : v.revision + 1;
  const auto place = std::exchange(within_[node], v.more ? within_[node] + 1 : 0);
  const auto text = v.key + (v.value ? "=" + *v.value : v.ended ? " ended" : " removed") + (v.more ? ", and more" : "");
  if (const auto known = changes_.emplace(std::pair(v.revision, place), text).first; known->second != text)
    fail(fmt::format("{}, where others were told {}", text, known->second));
}

}  // namespace coterie::sim
