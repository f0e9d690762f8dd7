#include "net/loopback.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "net/endpoint.hpp"

namespace coterie::net {

namespace {
bool is_loopback_text(const std::string& text) {
  const auto a = numeric(text);
  return a && unmapped(*a).is_loopback();
}
}  // namespace

std::optional<loopback_problem> find_loopback(const own_addresses& own, const std::vector<address>& seeds,
                                              const resolve_function& resolve) {
  if (seeds.empty()) return std::nullopt;
  const bool of_bind = is_loopback_text(own.bound);
  const auto& at = of_bind ? own.bind : own.advertise;
  const auto found = of_bind ? std::vector{own.bound} : resolve(at.host);
  if (found.empty() || !std::ranges::all_of(found, is_loopback_text)) return std::nullopt;
  const auto remote = std::ranges::find_if(seeds, [&](const address& seed) {
    const auto all = resolve(seed.host);
    return !all.empty() && std::ranges::none_of(all, is_loopback_text);
  });
  if (remote == seeds.end()) return std::nullopt;
  const bool is_literal = numeric(at.host) || at.is_loopback();
  return loopback_problem{
      fmt::format("the {} address {} {}, but the seed {} is on another machine", of_bind ? "bind" : "advertised",
                  at.str(), is_literal ? "is a loopback address" : "resolves to the loopback address " + found.front(),
                  remote->str()),
      fmt::format("{}set {} to an address that the other nodes can reach",
                  is_literal ? "" : "correct that name in /etc/hosts, or ", of_bind ? "--bind" : "--advertise"),
      of_bind || is_literal};
}

}  // namespace coterie::net
