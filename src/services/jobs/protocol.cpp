#include "services/jobs/protocol.hpp"

#include <algorithm>

namespace coterie::wire {

std::size_t size_of_params(const machine::job_params& all) {
  const auto size_of = [](const machine::job_param& p) {
    const auto* text = std::get_if<std::string>(&p);
    return sizeof p + (text == nullptr ? 0 : text->size());
  };
  std::size_t n = 0;
  for (const auto& [name, value] : all) {
    if (const auto* list = std::get_if<std::vector<machine::job_param>>(&value))
      for (const auto& p : *list) n += size_of(p);
    else
      n += size_of(std::get<machine::job_param>(value));
  }
  return n;
}

std::size_t response_size(const machine::job_params& params) {
  std::size_t n = item_overhead;
  const auto add = [&](const machine::job_param& p) {
    const auto* text = std::get_if<std::string>(&p);
    n += sizeof p + (text != nullptr ? text->size() : 0);
  };
  for (const auto& [name, value] : params) {
    n += name.size();
    if (const auto* one = std::get_if<machine::job_param>(&value))
      add(*one);
    else
      std::ranges::for_each(std::get<std::vector<machine::job_param>>(value), add);
  }
  return n;
}

}  // namespace coterie::wire
