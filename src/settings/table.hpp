// Each setting of a node, once. Options, keys of the TOML file, checks, `coterie config`, the sample file, completions
// and manual pages all walk this table. Knows no node, and no syntax.
//
// To add a setting, see docs/internals/architecture.md.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/secret_text.hpp"
#include "coterie/node_settings.hpp"

namespace coterie::settings {

/// The values of all settings, with their defaults. The rows of table.cpp name and describe them.
struct values {
  std::string name{};
  std::string cluster = "default";
  std::vector<std::string> seeds{};
  std::string bind{}, advertise{};
  std::filesystem::path local_home{}, key_file{};
  std::map<std::string, std::string> tags{};
  executor callbacks{};                                                 ///< See node_settings::run_callbacks_on().
  std::function<void(log_severity, const std::string& message)> log{};  ///< See node_settings::on_log_message().
  ms session_ttl{5'000};
  bool bootstrap_single = false, gossip_only = false, rejoin = false, insecure = false;
  unsigned max_voters = 5, standbys = 2, relay_fan_out = 8;
  bool start_passive = false;
  std::string http{};
  ms gate_delay{2'000};
  std::filesystem::path shared_home{};
  std::map<std::string, std::string> plugins{};
  bool refuse_on_plugin_mismatch = false, accept_unencrypted = false;
  std::string control{};
  std::filesystem::path read_socket{};
  std::filesystem::path certificate_file{}, certificate_key_file{}, authority_file{};
  bool accept_uncertified = false;
  bool local_caches_only = false;  ///< See node_settings::local_caches_only().
  ms call_timeout{5'000};
  std::size_t max_channel = 64, max_body = 65'536;
  std::string message_profile{};
  std::size_t messages_per_second = 0;
  std::string give_up{};  ///< The id in `--rejoin=ID`, of the cluster that the node abandons.
  bool no_busy_wait = false;
  std::string api{};
  std::filesystem::path api_certificate{}, api_certificate_key{};
  std::vector<std::string> api_names{};
  std::filesystem::path api_socket{};
  std::string api_socket_role = "write";
  bool api_audit = false, non_voter = false;
  std::size_t memory_budget_mib = 0;
  std::string log_level = "info", log_format = "text";
  unsigned job_places = 16;
  unsigned bootstrap_expect = 0;
  bool transfer_vote_on_stop = false, hold_level = false;
  ms verify_interval = std::chrono::hours(24);
  /// The contents of a key file, given instead of key_file. It is empty if a node's recorded settings only show that
  /// the node has such a key.
  std::optional<secret_text> key_data{};
  std::vector<std::string> warnings{};  ///< Problems with the settings that do not prevent a start.
  /// The JSON list that the node records (see record.hpp). Only the CLI sets it, to add sources and runners.
  std::string description{};
};

using texts = std::vector<std::string>;
using pairs = std::map<std::string, std::string>;
using member = std::variant<bool values::*, unsigned values::*, unsigned long values::*, ms values::*,
                            std::string values::*, std::filesystem::path values::*, texts values::*, pairs values::*>;

/// Numbers, or the milliseconds of a duration.
struct range {
  std::int64_t least = 0, most = 0, step = 1;
};
/// A text is one of these, or its default. People turn a switch on by naming its one word.
struct one_of {
  std::array<std::string_view, 4> words;
  texts list() const;
};
/// People may give a switch a text instead of `true`, which goes there.
struct or_text {
  std::string values::*where;
};
/// A text, or each text of a list, is HOST or HOST:PORT.
struct an_address {};

struct setting {
  std::string_view name;  ///< the option without its dashes, and the key in the file
  member where;
  std::variant<std::monostate, range, one_of, or_text, an_address> may;
  std::string_view heading;      ///< its section in --help
  std::string_view placeholder;  ///< for its value in --help; empty for flags, numbers and durations
  std::string_view help;         ///< one line, for --help and the sample file
  std::string_view example{};    ///< a TOML value for the sample file; empty = the default
  std::string_view more{};       ///< sentences that only the sample file and its manual page have
};

/// In the order in which people read them.
std::span<const setting> table() noexcept;
/// Returns the name under which JSON reports the setting. Files and options accept it too.
std::string_view released_name(const setting&) noexcept;
/// Returns the setting with this name or released name, or null.
const setting* find(std::string_view name) noexcept;
/// Returns the names of all settings.
texts names();
/// Returns true if the setting configures `coterie run` itself, so that it has no effect on an embedded node.
bool is_for_cli_only(const setting&) noexcept;

/// Calls `f` with that member of `all`.
template <class Values, class F>
decltype(auto) with_value(const setting& s, Values& all, F f) {
  return std::visit([&](auto where) { return f(all.*where); }, s.where);
}

}  // namespace coterie::settings

/// The contents of a node_settings object.
struct coterie::detail::settings_state {
  static settings::values& of(node_settings& s) { return s.state_->all; }
  static const settings::values& of(const node_settings& s) { return s.state_->all; }
  settings::values all{};
};

namespace coterie::settings {

/// Returns the public object that holds these values.
inline node_settings to_public(values all) {
  node_settings s;
  detail::settings_state::of(s) = std::move(all);
  return s;
}

}  // namespace coterie::settings
