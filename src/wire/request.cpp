#include "wire/request.hpp"

namespace coterie::wire {

operation traits_of(const request& r) {
  return std::visit([](const declared_request auto& x) { return x.traits(); }, r);
}

std::size_t payload_size(const request& r) {
  return std::visit(
      [](const auto& x) -> std::size_t {
        if constexpr (requires { x.payload_size(); }) return x.payload_size();
        return 0;
      },
      r);
}

std::size_t response_limit(const request& r) {
  return std::visit(
      [](const auto& x) -> std::size_t {
        if constexpr (requires { x.response_limit(); }) return x.response_limit();
        return 0;
      },
      r);
}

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

}  // namespace coterie::wire
