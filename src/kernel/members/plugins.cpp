#include "kernel/members/plugins.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/big_endian.hpp"
#include "machine/check.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_plugins = 1'000;
constexpr std::size_t max_contents = 16;  // different sets at a time; of more it is known only that they differ
constexpr std::size_t max_words = 3;      // of a list in a sentence
constexpr std::string_view datum_key = "setup";
constexpr duration ask_again = 500ms;
constexpr duration event_patience = 1s;  // for what differs; then the event tells only that it does
constexpr duration silence = 2s;         // after that a node has nothing to say
constexpr duration first_look = 5s;      // that the shared home may take
constexpr duration next_look = 25s;      // from one look to the next
constexpr std::size_t words = 5;         // of the datum; newer versions may say more

/// "b, c and 3 more".
template <class Range>
std::string listed(const Range& all) {
  std::string s;
  std::size_t n = 0;
  for (const auto& one : all) {
    if (n++ == max_words) break;
    s += (s.empty() ? "" : ", ") + one;
  }
  return all.size() > max_words ? fmt::format("{} and {} more", s, all.size() - max_words) : s;
}

}  // namespace

result<void> check_plugins(const wire::plugin_map& all) {
  if (all.size() > max_plugins)
    return fail(errc::limit, fmt::format("there are {} plugins, at most {} are allowed", all.size(), max_plugins));
  for (const auto& [name, version] : all) {
    if (auto ok = machine::check_name("plugin", name); !ok) return ok;
    if (!machine::check_name("version", version))
      return fail(errc::bad_name,
                  fmt::format("the version of the plugin {} must be 1 to 255 bytes of printable UTF-8", name));
  }
  return {};
}

hash128_value digest_of(const wire::plugin_map& all) {
  bytes b;
  for (const auto& [name, version] : all)
    for (const auto* text : {&name, &version}) {
      put_big_endian(b, text->size());
      const auto v = as_bytes(*text);
      b.insert(b.end(), v.begin(), v.end());
    }
  return hash128(b);
}

std::string differences(const wire::plugin_map& here, const wire::plugin_map& there) {
  std::vector<std::string> all;
  for (const auto& [name, version] : there) {
    const auto own = here.find(name);
    if (own == here.end())
      all.push_back(fmt::format("{} {} (here none)", name, version));
    else if (own->second != version)
      all.push_back(fmt::format("{} {} (here {})", name, version, own->second));
  }
  for (const auto& [name, version] : here)
    if (!there.contains(name)) all.push_back(fmt::format("no {} (here {})", name, version));
  return listed(all);
}

plugins::plugins(context& c, const parts& p)
    : ctx_(c),
      all_(p),
      own_(digest_of(c.opt->plugins)),
      since_(c.now.steady),
      must_tell_(!c.opt->plugins.empty() || c.opt->refuse_on_plugin_mismatch) {}

// ---- what this node has --------------------------------------------------------------------------------------------

void plugins::on_home(const shared_home_seen& h) {
  home_seen_ = ctx_.now.steady;
  trouble_ = h.trouble;
  if (std::exchange(home_, h.mark) == h.mark) return;
  must_tell_ = true;
  look();
}

void plugins::tell() {
  bytes b;
  for (const auto n : {home_.hi, home_.lo, own_.hi, own_.lo, std::uint64_t{ctx_.opt->plugins.size()}})
    put_big_endian(b, n);
  has_told_ = all_.members.set_user(std::string(datum_key), std::move(b), ctx_.now).has_value();
  must_tell_ = !has_told_;  // gossip may have room for it later
  if (must_tell_) ctx_.stats.add("setup.not_told");
}

/// Empty: the shared home answers, or there is none.
std::string plugins::home_trouble() const {
  if (ctx_.opt->shared_home.empty()) return {};
  const auto until = home_seen_ ? *home_seen_ + next_look : since_ + first_look;
  return ctx_.now.steady > until ? "it is not responding" : trouble_;
}

// ---- what others have ----------------------------------------------------------------------------------------------

void plugins::on_datum(const swim::user_datum& d) {
  if (d.key != datum_key || d.origin == ctx_.self) return;
  std::array<std::uint64_t, words> n{};
  const auto all = d.value.view();
  if (all.size() < words * sizeof n[0]) return ctx_.stats.add("setup.bad_datum");
  for (std::size_t i = 0; i < words; ++i) n[i] = *from_big_endian(all.subspan(i * sizeof n[0], sizeof n[0]));
  auto& o = others_[d.origin];
  o.says = {{n[0], n[1]}, {n[2], n[3]}, n[4], d.epoch};
  silent_.erase(d.origin);
  // Who has nothing says so when somebody has: silence is no answer.
  if (!has_told_ && o.says.plugins != own_) must_tell_ = true;
  look(d.origin, o);
}

void plugins::on_forgotten(node_id id) {
  others_.erase(id);
  silent_.erase(id);
}

void plugins::on_question(node_id from) { all_.links.send(from, wire::plugins_report{ctx_.opt->plugins}); }

void plugins::on_report(wire::plugins_report r) {
  const auto asked = contents_.find(digest_of(r.plugins));
  if (asked == contents_.end() || asked->second.what) return;
  if (!check_plugins(r.plugins)) return ctx_.stats.add("setup.bad_report");
  asked->second.what = std::move(r.plugins);
  look();
}

/// What a node said in an earlier life, or before it went, is no difference.
bool plugins::counts(node_id id, const told& t) const {
  const auto* m = all_.members.find(id);
  return m != nullptr && is_living(m->state) && m->inc.epoch == t.boot;
}

const wire::plugin_map* plugins::ask_for(hash128_value digest, node_id who) {
  auto it = contents_.find(digest);
  if (it == contents_.end()) {
    if (contents_.size() >= max_contents) return nullptr;
    it = contents_.emplace(digest, content{}).first;
  }
  auto& c = it->second;
  if (c.what) return &*c.what;
  if (c.asked == instant::min() || ctx_.now.steady - c.asked >= ask_again) {
    c.asked = ctx_.now.steady;
    all_.links.send(who, wire::plugins_question{});
  }
  return nullptr;
}

void plugins::look_at_home(node_id id, other& o, bool counts) {
  const bool differs = counts && home_ && o.says.home && o.says.home != home_;
  if (std::exchange(o.home_shown, differs) == differs || !counts) return;
  all_.events.say(differs ? "home.differs" : "home.agrees", {{"node", all_.names.of(id)}});
}

void plugins::look(node_id id, other& o) {
  const bool here = counts(id, o.says);
  look_at_home(id, o, here);
  if (!here || o.says.plugins == own_) {
    o.differs_since = never;
    if (std::exchange(o.shown, std::nullopt) && here)
      all_.events.say("components.agree", {{"node", all_.names.of(id)}});
    return;
  }
  const auto* theirs = ask_for(o.says.plugins, id);
  if (o.shown == o.says.plugins) return;
  if (o.differs_since == never) o.differs_since = ctx_.now.steady;
  if (theirs == nullptr && ctx_.now.steady - o.differs_since < event_patience) return;
  o.shown = o.says.plugins;
  o.differs_since = never;
  const auto what = words_of(o.says);
  all_.events.say("components.differ", {{"node", all_.names.of(id)}, {"differences", what}});
}

void plugins::look() {
  for (auto& [id, o] : others_) look(id, o);
}

void plugins::chore() {
  if (must_tell_) tell();
  look();
  if (!contents_.empty()) {
    std::set<hash128_value> used;
    for (const auto& [id, o] : others_) used.insert(o.says.plugins);
    std::erase_if(contents_, [&](const auto& c) { return !used.contains(c.first); });
  }
}

// ---- what people and other parts ask -------------------------------------------------------------------------------

const wire::plugin_map* plugins::content_of(hash128_value digest) const {
  const auto known = contents_.find(digest);
  return known != contents_.end() && known->second.what ? &*known->second.what : nullptr;
}

std::string plugins::words_of(const told& t) const {
  const auto* known = content_of(t.plugins);
  return known != nullptr
             ? differences(ctx_.opt->plugins, *known)
             : fmt::format("{} plugins (here {}), names not received yet", t.count, ctx_.opt->plugins.size());
}

void plugins::add_conditions(wire::conditions& out) const {
  std::vector<std::string> elsewhere, differ;
  std::map<hash128_value, std::pair<const told*, std::vector<std::string>>> sets;
  for (const auto& [id, o] : others_) {
    if (!counts(id, o.says)) continue;
    if (home_ && o.says.home && o.says.home != home_) elsewhere.push_back(all_.names.of(id));
    if (o.says.plugins == own_) continue;
    auto& [says, nodes] = sets[o.says.plugins];
    says = &o.says;
    nodes.push_back(all_.names.of(id));
    differ.push_back(all_.names.of(id));
  }
  if (!elsewhere.empty())
    out.push_back(wire::make_condition(
        "shared_home_differs",
        fmt::format("the shared home {} is a different directory on {}", ctx_.opt->shared_home, listed(elsewhere)),
        "mount the same shared file system on every node", elsewhere));
  std::vector<std::string> all;
  for (const auto& [digest, set] : sets) all.push_back(fmt::format("{}: {}", listed(set.second), words_of(*set.first)));
  if (!all.empty())
    out.push_back(wire::make_condition("plugins_differ", fmt::format("plugins differ on {}", fmt::join(all, "; ")),
                                       "see coterie plugin list", std::move(differ)));
}

wire::plugins_info plugins::report() const {
  wire::plugins_info r;
  r.shared_home = ctx_.opt->shared_home;
  r.sets.push_back({ctx_.opt->plugins, {ctx_.opt->name}, true});
  std::map<hash128_value, std::size_t> places{{own_, 0}};
  for (const auto& m : all_.members.members()) {
    if (m.info.id == ctx_.self || !is_living(m.state)) continue;
    const auto o = others_.find(m.info.id);
    if (o == others_.end() || !counts(m.info.id, o->second.says)) {
      r.silent.push_back(m.info.name);
      continue;
    }
    const auto digest = o->second.says.plugins;
    const auto [place, first] = places.try_emplace(digest, r.sets.size());
    if (first) {
      const auto* known = content_of(digest);
      r.sets.push_back({known != nullptr ? *known : wire::plugin_map(), {}, known != nullptr});
    }
    r.sets[place->second].nodes.push_back(m.info.name);
  }
  return r;
}

plugins::standing plugins::beside_active(const machine::machine& m) {
  standing s;
  for (const auto& [epoch, session] : m.sessions()) {
    if (session.node == ctx_.self || !session.active) continue;
    const auto o = others_.find(session.node);
    if (o == others_.end() || o->second.says.boot < session.boot) {
      auto& [boot, since] = silent_[session.node];
      if (std::exchange(boot, session.boot) != session.boot) since = ctx_.now.steady;
      s.known &= ctx_.now.steady - since >= silence;
    } else if (o->second.says.plugins != own_) {
      s.other = fmt::format("{} is active with {}", all_.names.of(session.node), words_of(o->second.says));
      s.vague = content_of(o->second.says.plugins) == nullptr;
      return s;
    }
  }
  return s;
}

}  // namespace coterie::engine
