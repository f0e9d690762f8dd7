#include "settings/seeds.hpp"

#include <algorithm>
#include <set>
#include <string_view>

#include <fmt/format.h>

#include "base/ascii.hpp"

namespace coterie::settings {

namespace {

constexpr std::size_t max_listed_seeds = 32;  // This is swim::max_seeds, which this layer cannot include.

result<address> parse_seed(std::string_view word) {
  const auto refuse = [&](std::string_view why) {
    return fail(errc::bad_argument, fmt::format("'{}' {}: write each seed as HOST or HOST:PORT", word, why));
  };
  auto seed = address::parse(word.substr(word.find('=') + 1));
  if (!seed) return seed;
  const auto& host = seed->host;
  if (host.find_first_not_of("0123456789") == host.npos) return refuse("has a number instead of a host");
  if (const auto at = host.find_first_of(R"(!"#$&'()*+<=>?@\^`{|}~)"); at != host.npos)
    return refuse(fmt::format("has the character {} in its host", host[at]));
  return seed;
}

result<std::vector<address>> split_seeds(const std::vector<std::string>& items) {
  std::vector<address> seeds;
  for (std::string_view rest : items)
    while (!rest.empty()) {
      const auto word = rest.substr(0, rest.find_first_of(",; \t\r\n"));
      rest.remove_prefix(std::min(word.size() + 1, rest.size()));
      if (word.empty()) continue;
      const auto seed = parse_seed(word);
      if (!seed) return tl::unexpected(seed.error());
      seeds.push_back(*seed);
    }
  // An unset variable causes this, and the remaining seeds could form a cluster of their own.
  if (seeds.empty() != items.empty() || std::ranges::count(items, "") > 0)
    return fail(errc::bad_argument, "a seed is empty: write each seed as HOST or HOST:PORT");
  return seeds;
}

/// Returns whether the list passes the checks of cluster formation.
bool is_founding_list(const std::vector<address>& seeds) {
  std::set<address> distinct;
  for (const auto& seed : seeds) distinct.insert({lowered(seed.host), seed.port == 0 ? default_port : seed.port});
  return distinct.size() == seeds.size() && seeds.size() <= max_listed_seeds;
}

}  // namespace

result<seed_list> read_seeds(const std::vector<std::string>& items) {
  std::vector<address> whole_items;
  for (const auto& item : items)
    if (const auto seed = address::parse(item)) whole_items.push_back(*seed);
  const bool must_start = whole_items.size() == items.size();
  const auto seeds = split_seeds(items);
  if (!seeds && !must_start) return tl::unexpected(seeds.error());
  if (!seeds)
    return seed_list{whole_items,
                     "the seed list has a mistake, so a seed may never be reached: " + seeds.error().message};
  if (must_start && *seeds != whole_items && !is_founding_list(*seeds))
    return seed_list{whole_items, fmt::format("the seeds with ';' or '=' are never reached, because the list repeats "
                                              "an address or has more than {}: shorten it",
                                              max_listed_seeds)};
  return seed_list{*seeds};
}

}  // namespace coterie::settings
