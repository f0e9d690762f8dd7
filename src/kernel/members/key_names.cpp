#include "kernel/members/key_names.hpp"

#include <algorithm>
#include <map>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace coterie::engine {

namespace {
constexpr std::string_view keys_datum = "keys";
constexpr std::size_t most_told = 5;
}  // namespace

void tell_keys(swim::membership& m, const std::vector<std::string>& names, const times& now) {
  std::ignore = m.set_user(std::string(keys_datum), to_bytes(fmt::format("{}", fmt::join(names, " "))), now);
}

std::string keys_of(const swim::membership& m, node_id id) { return m.text_of(id, keys_datum); }

void add_missing_keys(const swim::membership& m, wire::conditions& all) {
  std::map<std::string, std::string> known;   // names of keys by member
  std::map<std::string, std::string> in_use;  // a member that encrypts with it, by key
  for (const auto& x : m.members()) {
    auto keys = x.state == swim::member_state::alive ? keys_of(m, x.info.id) : "";
    if (keys.empty()) continue;
    in_use.emplace(keys.substr(0, keys.find(' ')), x.info.name);
    known.emplace(x.info.name, std::move(keys));
  }
  std::size_t count = 0;
  for (const auto& [node, keys] : known)
    for (const auto& [key, user] : in_use)
      if (keys.find(key) == keys.npos && ++count <= most_told)
        all.push_back(wire::make_condition("key_missing",
                                           fmt::format("{} lacks the key {}, which {} encrypts with", node, key, user),
                                           "add the key to its key file", {node}));
}

}  // namespace coterie::engine
