// The settings with which node::start() starts a node. docs/reference/configuration.md describes each of them.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coterie/common.hpp"
#include "coterie/version.h"

namespace coterie {

namespace detail {
struct settings_state;
using setting_value =
    std::variant<bool, std::int64_t, ms, std::string, std::vector<std::string>, std::map<std::string, std::string>>;
}  // namespace detail

/// The severity of a log message, in ascending order.
enum class log_severity : std::uint8_t { debug, info, warning, error };

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(log_severity value) noexcept {
  return detail::enumerator_name(value, {"debug", "info", "warning", "error"});
}

/// The settings of a node, under the names that they have in the configuration file:
///
///     coterie::node_settings settings;
///     settings.set("data", "/var/lib/shop").set("seeds", {"10.0.0.1", "10.0.0.2"}).set("session-ttl", 10s);
///     auto node = coterie::node::start(settings.read_environment());
///
/// For one local node, set `data` to a directory, `bind` to `127.0.0.1:0`, and `bootstrap` to `single`.
///
/// A later call replaces the values of earlier ones. `log`, `log-format`, `job-concurrency` and runners apply only to
/// `coterie run`: set() refuses them, whereas read_file() and read_environment() validate and then ignore them, and the
/// node logs a warning when it starts.
///
/// The layout of this class never changes, so a program can use the settings of a newer library without being
/// recompiled. Copies are independent. An object must be modified by one thread at a time.
class [[gnu::visibility("default")]] node_settings {
 public:
  /// Creates the default settings.
  node_settings();
  node_settings(const node_settings&);
  node_settings& operator=(const node_settings&);
  ~node_settings();

  /// Replaces the value of a setting. Every setting accepts a string, written as in an environment variable: "5",
  /// "true", "1m30s", "a,b" or "zone=a,rack=1". The setting `key-data` takes the contents of a key file, and replaces
  /// `key`. Relative paths are resolved against the working directory when the node starts.
  ///
  /// All overloads fail with errc::bad_argument, and change nothing, if the name is unknown or the value is invalid.
  /// node::start() and node::check() verify that the settings fit together.
  node_settings& set(std::string_view name, const std::convertible_to<std::filesystem::path> auto& text) {
    return assign(name, std::filesystem::path(text).string());
  }
  /// Sets a number or a boolean.
  template <std::integral Number>
  node_settings& set(std::string_view name, Number number) {
    return std::same_as<Number, bool> ? assign(name, static_cast<bool>(number))
                                      : assign(name, static_cast<std::int64_t>(number));
  }
  /// Sets a duration.
  node_settings& set(std::string_view name, ms time) { return assign(name, time); }
  /// Sets a list, such as `seeds`.
  template <std::convertible_to<std::string_view> Text>
  node_settings& set(std::string_view name, std::initializer_list<Text> list) {
    return assign(name, std::vector<std::string>(list.begin(), list.end()));
  }
  node_settings& set(std::string_view name, const std::same_as<std::vector<std::string>> auto& list) {
    return assign(name, list);
  }
  /// Sets a table, which is `tag` or `plugin`.
  node_settings& set(std::string_view name, const std::map<std::string, std::string>& table) {
    return assign(name, table);
  }

  /// Applies a configuration file, as `coterie run --config` does. Settings that the file omits keep their values. Call
  /// read_environment() afterwards to get the CLI's precedence. Fails with errc::bad_argument, and changes nothing, if
  /// the file cannot be read or is invalid. The message names the file and the line.
  node_settings& read_file(const std::filesystem::path& file);
  /// Applies the process's COTERIE_NODE_... environment variables, as `coterie run` does. They replace the values that
  /// were set before this call. Fails with errc::bad_argument, and changes nothing, if a value is invalid or a name is
  /// misspelled. The variables stay in the environment, so the application's child processes inherit them.
  node_settings& read_environment();

  /// Sets the function that receives log messages of all severities, one at a time, on a dedicated thread. By default,
  /// warnings and errors go to standard error.
  node_settings& on_log_message(std::function<void(log_severity, const std::string& message)>);
  /// Sets the executor that runs the application's callbacks. By default, they run on a dedicated thread of the node.
  node_settings& run_callbacks_on(executor);
  /// If true, the node neither sends nor receives cache invalidations, regardless of each cache's own settings.
  node_settings& local_caches_only(bool = true);

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  node_settings& set(std::string_view name, detail::inexact_duration time) { return assign(name, time.rounded); }

 private:
  friend struct detail::settings_state;
  node_settings& assign(std::string_view name, const detail::setting_value&);
  std::unique_ptr<detail::settings_state> state_;
};

}  // namespace coterie
