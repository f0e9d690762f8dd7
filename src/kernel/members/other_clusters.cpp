#include "kernel/members/other_clusters.hpp"

#include <algorithm>
#include <charconv>
#include <set>
#include <string_view>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr std::size_t max_other_clusters = 16;
constexpr auto forgotten_when_silent_for = std::chrono::hours(24);
constexpr auto kept_each = std::chrono::hours(1);  // the time at which one was heard last

std::optional<std::int64_t> number_in(std::string_view s) {
  std::int64_t n = 0;
  const auto r = std::from_chars(s.data(), s.data() + s.size(), n);
  return r.ec == std::errc() && r.ptr == s.data() + s.size() ? std::optional(n) : std::nullopt;
}

/// Up to the separator, which goes, too.
std::string_view next_word(std::string_view& s, char separator) {
  const auto end = std::min(s.find(separator), s.size());
  const auto part = s.substr(0, end);
  s.remove_prefix(std::min(end + 1, s.size()));
  return part;
}
}  // namespace

// Each line: id, address, since, heard, flags, name. Names have no control characters.
other_clusters::other_clusters(context& c, disk_queue& d, byte_view kept, bool lone) : ctx_(c), disk_(d) {
  for (auto text = as_text(kept); !text.empty() && all_.size() < max_other_clusters;) {
    auto line = next_word(text, '\n');
    const auto id = cluster_id::parse(next_word(line, ' '));
    const auto at = address::parse(next_word(line, ' '));
    const auto since = number_in(next_word(line, ' ')), heard = number_in(next_word(line, ' ')),
               flags = number_in(next_word(line, ' '));
    if (!id || !at || !since || !heard || !flags) continue;
    all_.push_back({{*id, std::string(line), *at, wall_time(std::chrono::milliseconds(*since))},
                    wall_time(std::chrono::milliseconds(*heard)),
                    (*flags & 1) != 0,
                    (*flags & 2) != 0,
                    (*flags & 4) != 0,
                    (*flags & 8) != 0});
  }
  stand_back(lone);
}

void other_clusters::keep() {
  kept_ = ctx_.now.wall;
  std::string text;
  for (const auto& s : all_)
    text += fmt::format("{} {} {} {} {} {}\n", s.what.id.str(), s.what.at.str(),
                        s.what.since.time_since_epoch().count(), s.heard.time_since_epoch().count(),
                        int(s.used) | int(s.accepted) << 1 | int(s.is_origin) << 2 | int(s.is_copy) << 3, s.what.node);
  disk_.write({keep_other_clusters(to_bytes(text))}, false, nobody{});
}

void other_clusters::on_other(const swim::hello& h, const address& at, const std::optional<swim::genesis>& own) {
  const auto now = ctx_.now.wall;
  const bool is_origin = own && own->state().committed && own->state().committed->is_copy_of(h.cluster_known);
  const bool is_copy = h.record && h.record->is_copy_of(ctx_.cluster);
  const auto it = std::ranges::find(all_, at, [](const seen& s) { return s.what.at; });
  if (it != all_.end() && it->what.id == h.cluster_known && it->what.node == h.name && it->used == !h.unused &&
      it->is_origin == is_origin && it->is_copy == is_copy) {
    it->heard = now;
    if (now - kept_ > kept_each) keep();
    return;
  }
  if (it == all_.end() && all_.size() >= max_other_clusters) return ctx_.stats.add("other_clusters.over_limit");
  auto& s = it == all_.end() ? all_.emplace_back() : *it;
  const bool same = s.what.id == h.cluster_known;
  s = {
      {h.cluster_known, h.name, at, same ? s.what.since : now}, now, !h.unused, same && s.accepted, is_origin, is_copy};
  keep();
}

void other_clusters::on_ours(const address& at) {
  if (std::erase_if(all_, [&](const seen& s) { return s.what.at == at; }) > 0) keep();
}

void other_clusters::look(bool lone) {
  if (std::erase_if(all_, [&](const seen& s) { return ctx_.now.wall - s.heard > forgotten_when_silent_for; }) > 0)
    keep();
  stand_back(lone);
}

void other_clusters::stand_back(bool lone) {
  const auto holds = [&](const seen& s) { return s.used && !s.accepted && ctx_.seeds.may_contain(s.what.at); };
  const auto it = lone ? std::ranges::find_if(all_, holds) : all_.end();
  if (it == all_.end()) return ctx_.held_back.reset();
  ctx_.held_back = wire::make_condition(
      "held_passive",
      fmt::format("the node accepts no locks or job runs because it is alone in its cluster and its seed {} belongs to "
                  "another cluster",
                  it->what.at.str()),
      "join that cluster with --rejoin, or run coterie activate to use it on its own");
}

void other_clusters::put_up_with_them() {
  if (!ctx_.held_back) return;
  for (auto& s : all_) s.accepted = true;
  ctx_.held_back.reset();
  keep();
}

std::vector<wire::other_cluster> other_clusters::list() const {
  std::vector<wire::other_cluster> r;
  for (const auto& s : all_) r.push_back(s.what);
  return r;
}

// Only an operator knows whether a recovery was a drill, so both sides give the same advice.
wire::condition other_clusters::describe(const seen& s) const {
  const auto& o = s.what;
  if (s.is_origin || s.is_copy) {
    const auto own = ctx_.cluster.short_str(), other = o.id.short_str();
    const auto &recovered = s.is_origin ? own : other, &old = s.is_origin ? other : own;
    return wire::make_condition(
        "several_clusters",
        fmt::format("there are several clusters named '{}', because {} was recovered from {}: the node is in the {} "
                    "one, but {} at {} is in the {} one",
                    ctx_.opt->cluster, recovered, old, s.is_origin ? "recovered" : "old", o.node, o.at.str(),
                    s.is_origin ? "old" : "recovered"),
        fmt::format("keep {0}, and restart each node of the old cluster with --rejoin={1} and seeds from {0}. If the "
                    "recovery was only a drill, stop the nodes of {0} instead",
                    recovered, old));
  }
  return wire::make_condition(
      "several_clusters",
      fmt::format(
          "there are several clusters named '{}', which share no data: the node is in {}, but {} at {} is in {}",
          ctx_.opt->cluster, ctx_.cluster.short_str(), o.node, o.at.str(), o.id.short_str()),
      fmt::format("choose one to keep, and restart each node of the other with seeds from the kept cluster and "
                  "--rejoin=ID, where ID is the cluster to abandon ({} or {}); the old data is moved to `given-up` in "
                  "the data directory",
                  ctx_.cluster.short_str(), o.id.short_str()));
}

void other_clusters::add_conditions(wire::conditions& out) const {
  std::set<cluster_id> told;
  for (const auto& s : all_)
    if (told.insert(s.what.id).second) out.push_back(describe(s));
}

}  // namespace coterie::engine
