#include "net/host_names.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <set>

#include <sys/socket.h>
#include <unistd.h>

#include "base/ascii.hpp"
#include "net/endpoint.hpp"

namespace coterie::net {

namespace {
constexpr std::size_t max_seed_addresses = 64;  // Both addresses of the largest number of founders.

/// A sandbox can also forbid the family. A lack of descriptors or memory says nothing about it.
bool has_ipv6() {
  const int fd = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM;
  ::close(fd);
  return true;
}

bool is_alias_of_this_machine(const asio::ip::address& a) {
  return a.is_v4() ? a.to_v4() == asio::ip::address_v4({127, 0, 1, 1}) : a.to_v6().is_link_local();
}
}  // namespace

result<std::string> host_to_bind(const std::string& host) {
  const auto all = resolve_now(host);
  if (!all) return tl::unexpected(all.error());
  const auto& first = all->front();
  if (first.is_v4() || has_ipv6()) return first.to_string();
  if (first.is_unspecified()) return std::string("0.0.0.0");
  const auto ipv4 = std::ranges::find_if(*all, &asio::ip::address::is_v4);
  return (ipv4 != all->end() ? *ipv4 : first).to_string();
}

std::vector<std::string> ambiguous_addresses(const std::string& host, const std::vector<std::string>& resolved,
                                             const std::string& bound) {
  if (resolved.size() < 2 || equal_ignoring_case(host, "localhost")) return {};
  const auto local = numeric(bound).value_or(asio::ip::address_v6::any());
  std::set<asio::ip::address> distinct;
  for (const auto& text : resolved)
    if (const auto a = numeric(text); a && usable_from(local, *a)) distinct.insert(unmapped(*a));
  std::erase_if(distinct, is_alias_of_this_machine);
  const auto is_loopback = [](const auto& a) { return a.is_loopback(); };
  if (!std::ranges::all_of(distinct, is_loopback)) std::erase_if(distinct, is_loopback);
  std::vector<std::string> ambiguous;
  for (const auto& a : distinct)
    if (std::ranges::count(distinct, a.is_v4(), &asio::ip::address::is_v4) > 1) ambiguous.push_back(a.to_string());
  return ambiguous;
}

std::vector<std::string> addresses_of(const std::string& host) {
  return resolve_now(host).map(texts_of).value_or(std::vector<std::string>());
}

std::vector<address> expand_seed(const address& seed, const std::vector<std::string>& resolved,
                                 const std::string& bound) {
  auto hosts = ambiguous_addresses(seed.host, resolved, bound);
  const auto is_ipv6 = [](const std::string& host) { return host.find(':') != std::string::npos; };
  if (is_ipv6(bound) && bound != "::" && std::ranges::any_of(hosts, is_ipv6))
    std::erase_if(hosts, std::not_fn(is_ipv6));
  hosts.resize(std::min(hosts.size(), max_seed_addresses));
  std::vector<address> addresses;
  addresses.reserve(hosts.size());
  for (auto& host : hosts) addresses.push_back({std::move(host), seed.port});
  return addresses;
}

}  // namespace coterie::net
