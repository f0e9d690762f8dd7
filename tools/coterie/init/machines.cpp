#include "init/machines.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <span>
#include <string_view>

#include <arpa/inet.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/sort.hpp"
#include "settings/seeds.hpp"
#include "settings/toml.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr std::size_t max_founders = 7, max_dns_label = 63, max_dns_name = 253;

[[noreturn]] void refuse_machine(const std::string& why) { throw command_error(wrong_usage, why); }

/// Returns AF_INET or AF_INET6, or AF_UNSPEC for a host name.
int family_of_host(const std::string& host) {
  in6_addr unused{};
  for (const int family : {AF_INET, AF_INET6})
    if (::inet_pton(family, host.c_str(), &unused) == 1) return family;
  return AF_UNSPEC;
}

std::string in_lowercase(std::string text) {
  for (auto& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

bool is_dns_label(std::string_view text) {
  return !text.empty() && text.size() <= max_dns_label && text.front() != '-' && text.back() != '-' &&
         text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == text.npos;
}

bool is_dns_name(std::string_view text) {
  if (text.size() > max_dns_name) return false;
  for (std::size_t dot = 0; (dot = text.find('.')) != text.npos; text.remove_prefix(dot + 1))
    if (!is_dns_label(text.substr(0, dot))) return false;
  return is_dns_label(text) && text.find_first_not_of("0123456789") != text.npos;
}

/// Returns the host in the one spelling that comparisons and certificates use.
std::string canonical_host(const std::string& host) {
  const int family = family_of_host(host);
  if (family == AF_UNSPEC) {
    auto name = in_lowercase(host.ends_with('.') ? host.substr(0, host.size() - 1) : host);
    if (!is_dns_name(name))
      refuse_machine(
          fmt::format("'{}' is neither an IP address nor a host name of letters, digits, hyphens and dots", host));
    return name;
  }
  in6_addr binary{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_pton(family, host.c_str(), &binary);
  const auto first_byte = binary.s6_addr[0];
  if (family == AF_INET ? first_byte == 0 || (first_byte >= 224 && first_byte < 240) || host == "255.255.255.255"
                        : IN6_IS_ADDR_UNSPECIFIED(&binary) || IN6_IS_ADDR_MULTICAST(&binary) ||
                              IN6_IS_ADDR_LINKLOCAL(&binary) || IN6_IS_ADDR_V4MAPPED(&binary))
    refuse_machine(fmt::format("{} does not identify one machine: use the address that the others connect to", host));
  return ::inet_ntop(family, &binary, text.data(), text.size());
}

address parse_machine_address(const std::string& text, std::uint16_t port_if_missing = default_port) {
  if (text.find("://") != text.npos) refuse_machine(fmt::format("'{}' is a URL: write HOST or HOST:PORT", text));
  const auto parsed = address::parse(text, port_if_missing);
  if (!parsed) refuse_machine(parsed.error().message);
  if (parsed->port == 0) refuse_machine(fmt::format("'{}' has port 0: use a port from 1 to 65535", text));
  return *parsed;
}

address canonical_address(const address& a) { return {canonical_host(a.host), a.port}; }

/// A name is also a directory and a DNS name in a certificate.
std::string checked_machine_name(const std::string& name) {
  if (!is_dns_label(name) || !is_dns_name(name))
    refuse_machine(
        fmt::format("'{}' cannot be a machine's name: use up to {} lowercase letters, digits and inner "
                    "hyphens, with at least one letter",
                    name, max_dns_label));
  return name;
}

std::vector<std::string> strings_in(const toml::node_view<const toml::node>& value) {
  std::vector<std::string> all;
  if (const auto* list = value.as_array())
    for (const auto& element : *list) all.push_back(element.value_or(std::string()));
  return all;
}

planned_machine machine_in(const toml::table& file, const std::string& name) {
  const auto required = [&](const char* key) {
    const auto value = file[key].value_exact<std::string>();
    if (!value) refuse_machine(fmt::format("the setting {0} is missing: add {0} = \"...\"", key));
    return *value;
  };
  if (required("name") != name)
    refuse_machine(fmt::format("name must be \"{}\", like the directory: rename one of them", name));
  planned_machine m;
  m.name = checked_machine_name(name);
  m.cluster = file["cluster"].value_or(std::string());
  const auto bind = parse_machine_address(required("bind"));
  m.at = canonical_address(file.contains("advertise") ? parse_machine_address(required("advertise"), bind.port) : bind);
  m.api_port = parse_machine_address(required("api"), init_options().api_port).port;
  for (const auto& host : strings_in(file[file.contains("api_names") ? "api_names" : "api-names"]))
    m.api_names.push_back(canonical_host(host));
  const auto seeds = settings::read_seeds(strings_in(file["seeds"]));
  if (!seeds) refuse_machine(seeds.error().message);
  for (const auto& seed : seeds->addresses) m.seeds.push_back(canonical_address(parse_machine_address(seed.str())));
  return m;
}

void check_compatible(const planned_machine& m, const planned_machine& other) {
  const auto at = m.at.str(), other_at = other.at.str();
  if (m.name == other.name)
    refuse_machine(fmt::format("the name {0} belongs to {1}: name the machine {2} differently with NAME={2}", m.name,
                               other_at, at));
  if (m.at == other.at)
    refuse_machine(fmt::format("{} is already the address of {}: give each machine its own", at, other.name));
  if (m.api() == other.api() || m.api() == other.at || m.at == other.api())
    refuse_machine(
        fmt::format("{} and {} would use the same port on {}: give each node its own ports, by adding it "
                    "separately with --api-port",
                    m.name, other.name, m.at.host));
  if (m.at.is_loopback() != other.at.is_loopback())
    refuse_machine(
        fmt::format("{} and {} cannot reach each other, because one is a loopback address: use the address "
                    "of that machine on the network",
                    at, other_at));
  const int family = family_of_host(m.at.host), other_family = family_of_host(other.at.host);
  if (family != other_family && family != AF_UNSPEC && other_family != AF_UNSPEC)
    refuse_machine(fmt::format("{} and {} cannot reach each other: use either IPv4 or IPv6 addresses", at, other_at));
}

void require_api_names(const planned_machine& m, const std::vector<std::string>& hosts) {
  for (const auto& host : hosts)
    if (std::ranges::count(m.api_names, host) == 0)
      refuse_machine(
          fmt::format("--api-names applies only to new machines: add {} to api-names in {}/coterie.toml, "
                      "and run coterie init --renew",
                      host, m.name));
}

std::string default_machine_name(const address& at, const std::vector<planned_machine>& others) {
  if (const auto label = at.host.substr(0, at.host.find('.'));
      family_of_host(at.host) == AF_UNSPEC && is_dns_name(label))
    return label;
  for (auto number = others.size() + 1;; ++number)
    if (auto name = fmt::format("node{}", number); std::ranges::count(others, name, &planned_machine::name) == 0)
      return name;
}

/// A later machine is not among its own seeds, so it can only join. A founder that is set up again gets the founders'
/// list, because they must all have the same.
std::vector<address> seeds_for(const address& at, std::span<const planned_machine> earlier) {
  std::vector<address> seeds;
  for (const auto& other : earlier) {
    if (other.is_founder() && std::ranges::count(other.seeds, at) > 0) return other.seeds;
    if (seeds.size() < max_founders) seeds.push_back(other.at);
  }
  return seeds;
}

}  // namespace

bool planned_machine::is_founder() const { return std::ranges::count(seeds, at) > 0; }

std::vector<std::string> planned_machine::certificate_hosts() const {
  auto hosts = api_names;
  hosts.insert(hosts.end(), {name, at.host});
  sort_by(hosts);
  hosts.erase(std::unique(hosts.begin(), hosts.end()), hosts.end());
  return hosts;
}

std::string planned_machine::configuration() const {
  // On the machine itself, its host name often resolves to a loopback address, such as 127.0.1.1.
  const auto listens_on = family_of_host(at.host) == AF_UNSPEC && !at.is_loopback() ? "::" : at.host;
  std::vector<std::string> seed_texts;
  for (const auto& seed : seeds) seed_texts.push_back(seed.str());
  return fmt::format(R"(# The settings of this node. `man coterie.toml` describes all settings.
name = "{}"
{}bind = "{}"
advertise = "{}"
seeds = ["{}"]
{}data = "/var/lib/coterie"
key = "/var/lib/coterie/cluster.key"

api = "{}"
api-names = ["{}"]
api-certificate = "/etc/coterie/node.pem"
api-certificate-key = "/etc/coterie/node.key"
)",
                     name, cluster.empty() ? "" : fmt::format("cluster = {}\n", json(cluster).dump()),
                     address{listens_on, at.port}.str(), at.str(), fmt::join(seed_texts, "\", \""),
                     seeds == std::vector{at} ? "bootstrap = \"single\"\n" : "", address{listens_on, api_port}.str(),
                     fmt::join(certificate_hosts(), "\", \""));
}

std::vector<planned_machine> read_machines(const std::filesystem::path& directory) {
  std::vector<planned_machine> all;
  for (const auto& child : std::filesystem::directory_iterator(directory)) {
    const auto file = (child.path() / "coterie.toml").string();
    if (!std::filesystem::exists(file)) continue;
    const auto text = read_text(file);
    try {
      all.push_back(machine_in(settings::parse_toml(text), child.path().filename().string()));
    } catch (const toml::parse_error& e) {
      refuse_machine(fmt::format("{}: line {}: {}", file, e.source().begin.line, e.description()));
    } catch (const command_error& e) {
      refuse_machine(fmt::format("{}: {}", file, e.what()));
    }
  }
  sort_by(all, &planned_machine::name);
  return all;
}

void add_machines(std::vector<planned_machine>& all, const init_options& o) {
  const auto existing = all.size();
  if (existing == 0 && o.machines.size() > max_founders)
    refuse_machine(
        fmt::format("at most {} machines can found a cluster, not {}: start with three or five, and run "
                    "coterie init again to add the others",
                    max_founders, o.machines.size()));
  std::vector<std::string> api_names;
  for (const auto& host : o.api_names) api_names.push_back(canonical_host(host));
  if (o.machines.empty())
    for (const auto& m : all) require_api_names(m, api_names);
  for (const auto& word : o.machines) {
    const auto equals = word.find('=');
    const bool named = equals != word.npos;
    planned_machine m;
    m.at = canonical_address(parse_machine_address(named ? word.substr(equals + 1) : word));
    m.name = named ? checked_machine_name(word.substr(0, equals)) : default_machine_name(m.at, all);
    const auto is_same = [&](const planned_machine& x) { return x.at == m.at && (!named || x.name == m.name); };
    const auto known = std::span(all).first(existing);
    if (const auto same = std::ranges::find_if(known, is_same); same != known.end()) {
      require_api_names(*same, api_names);
      continue;
    }
    m.api_port = o.api_port;
    if (m.api() == m.at)
      refuse_machine(fmt::format("{} is also the address of the HTTP API: change it, or use --api-port", m.at.str()));
    m.api_names = api_names;
    m.is_new = true;
    if (existing > 0) m.cluster = all.front().cluster;
    for (const auto& other : all) check_compatible(m, other);
    all.push_back(std::move(m));
  }
  const auto earlier = std::span(all).first(existing > 0 ? existing : all.size());  // Founders list each other.
  for (auto& m : std::span(all).subspan(existing)) m.seeds = seeds_for(m.at, earlier);
  sort_by(all, &planned_machine::name);
}

}  // namespace coterie::command
