#include "services/messages/cache_agreement.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "base/big_endian.hpp"
#include "base/hash.hpp"
#include "base/sort.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view settings_key = "caches";
constexpr std::size_t max_told = 48;  // caches: those with the lowest digests, so that all nodes tell of the same

std::uint32_t short_hash(std::string_view s) { return static_cast<std::uint32_t>(hash64(s)); }
}  // namespace

std::vector<cache_agreement::digest> cache_agreement::own() const {
  std::vector<digest> all;
  all_.bus.each_settings([&](const std::string& name, const std::set<std::uint64_t>& settings) {
    all.push_back({short_hash(name), static_cast<std::uint32_t>(*settings.begin()), settings.size() > 1});
  });
  sort_by(all);
  if (all.size() > max_told) all.resize(max_told);
  return all;
}

void cache_agreement::say() {
  bytes b;
  for (const auto& d : said_) put_big_endian(b, std::uint64_t{d.name} << 32 | d.settings);
  if (!all_.members.set_user(std::string(settings_key), std::move(b), ctx_.now))
    ctx_.stats.add("cache.settings_not_told");
}

void cache_agreement::on_datum(const swim::user_datum& d) { news_ |= d.key == settings_key && d.origin != ctx_.self; }

void cache_agreement::chore() {
  if (auto now = own(); now != said_) {
    said_ = std::move(now);
    say();
    news_ = true;
  }
  if (std::exchange(news_, false)) compare();
}

void cache_agreement::compare() {
  std::set<std::pair<node_id, std::uint32_t>> differ;
  const auto report = [&](node_id where, const std::string& name) {
    differ.emplace(where, short_hash(name));
    if (differ_.contains({where, short_hash(name)})) return;
    const auto node = all_.names.of(where);
    ctx_.stats.add("cache.other_settings");
    ctx_.log(log_level::warn, fmt::format("cache {} has different settings on {}", name, node));
    all_.events.say("cache.settings_differ", {{"cache", name}, {"node", node}});
  };
  std::map<std::uint32_t, std::pair<std::string, std::uint32_t>> mine;
  all_.bus.each_settings([&](const std::string& name, const std::set<std::uint64_t>& settings) {
    mine.emplace(short_hash(name), std::pair(name, static_cast<std::uint32_t>(*settings.begin())));
    if (settings.size() > 1) report(ctx_.self, name);
  });
  for (const auto& m : all_.members.everybody()) {
    if (m.info.id == ctx_.self || !is_living(m.state)) continue;
    if (const auto* told = all_.members.datum(m.info.id, settings_key)) {
      const auto all = told->value.view();
      for (std::size_t at = 0; at + sizeof(std::uint64_t) <= all.size(); at += sizeof(std::uint64_t)) {
        const auto both = *from_big_endian(all.subspan(at, sizeof(std::uint64_t)));
        const auto it = mine.find(static_cast<std::uint32_t>(both >> 32));
        if (it != mine.end() && it->second.second != static_cast<std::uint32_t>(both))
          report(m.info.id, it->second.first);
      }
    }
  }
  differ_ = std::move(differ);
}

}  // namespace coterie::engine
