// What the nodes of a cluster should have in common beside its log: the plugins of their hosts, and the shared home
// (docs/how-to/shared-files-and-plugins.md). Each says by gossip what it has; a difference is an event, and a warning
// while it lasts. Knows no files, and does nothing about a difference.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/hash.hpp"
#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/links.hpp"
#include "kernel/members/names.hpp"
#include "machine/machine.hpp"
#include "swim/membership.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

/// The digest covers every byte of the plugins and the order in which they are listed. It is part of the protocol.
hash128_value digest_of(const wire::plugin_map&);
/// For people: "search 2.1 (here 2.0), mail 1.0 (here none) and 4 more"; empty when they are equal.
std::string differences(const wire::plugin_map& here, const wire::plugin_map& there);

class plugins {
 public:
  struct parts {
    coterie::engine::links& links;
    swim::membership& members;
    const coterie::engine::names& names;
    event_feed& events;
  };
  plugins(context&, const parts&);

  void on_home(const shared_home_seen&);
  void on_datum(const swim::user_datum&);
  void on_forgotten(node_id);
  void on_question(node_id from);
  void on_report(wire::plugins_report);
  void chore();

  /// Adds the conditions of live nodes whose plugins or shared directory differ from this node's.
  void add_conditions(wire::conditions&) const;
  /// Returns why this node cannot use its shared directory, or an empty string.
  std::string home_trouble() const;
  wire::plugins_info report() const;

  /// Whether this node may be active beside those that are, by the log.
  struct standing {
    bool known = true;   ///< false: one of them may say yet what it has
    std::string other;   ///< who has other plugins, and which; empty = nobody
    bool vague = false;  ///< that one has not said yet which
  };
  standing beside_active(const machine::machine&);

 private:
  struct told {
    home_mark home;
    hash128_value plugins;
    std::uint64_t count = 0;
    boot_epoch boot;
  };
  struct other {
    told says;
    instant differs_since = never;         // until that is told, so that it can be told with what it is
    std::optional<hash128_value> shown{};  // plugins that an event has reported as different
    bool home_shown = false;
  };
  struct content {
    std::optional<wire::plugin_map> what{};
    instant asked = instant::min();
  };

  void tell();
  void look();
  void look(node_id, other&);
  void look_at_home(node_id, other&, bool counts);
  /// Asks `who`, unless that is known or somebody was asked just now.
  const wire::plugin_map* ask_for(hash128_value, node_id who);
  bool counts(node_id, const told&) const;
  const wire::plugin_map* content_of(hash128_value) const;
  std::string words_of(const told&) const;

  context& ctx_;
  parts all_;
  const hash128_value own_;
  const instant since_;
  home_mark home_;
  std::string trouble_;
  std::optional<instant> home_seen_;
  bool must_tell_;  // others can't take silence for an answer
  bool has_told_ = false;
  std::map<node_id, other> others_;
  std::map<hash128_value, content> contents_;                 // the plugins of other nodes
  std::map<node_id, std::pair<boot_epoch, instant>> silent_;  // active nodes that have not said it yet, since when
};

}  // namespace coterie::engine
