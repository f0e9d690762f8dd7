#include "managed/request.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include <unistd.h>

#include <fmt/format.h>

#include "base/duration_text.hpp"
#include "base/version.hpp"
#include "managed/context.hpp"
#include "managed/project.hpp"
#include "run/manifests.hpp"
#include "run/run_notes.hpp"
#include "run/settings.hpp"
#include "secure/keyring.hpp"
#include "settings/assign.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr std::size_t max_request_bytes = 60'000, max_config_bytes = 4u << 20;
constexpr const char* development_variable = "COTERIE_DEVELOPMENT";

[[noreturn]] void refuse_request(const std::string& why) { throw command_error(wrong_usage, why, errc::bad_argument); }

std::string read_request_line() {
  std::string line;
  for (char c = 0; line.size() <= max_request_bytes;) {
    const auto n = ::read(STDIN_FILENO, &c, 1);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0 || c == '\n') return line;
    line += c;
  }
  refuse_request(fmt::format("the node's settings exceed {} bytes: put them into a file", max_request_bytes));
}

settings::given_value given_value_of(const std::string& name, const json& value) {
  const auto has_only_strings = [&] { return std::ranges::all_of(value, [](const json& v) { return v.is_string(); }); };
  if (value.is_boolean()) return value.get<bool>();
  if (value.is_number_integer()) return value.get<std::int64_t>();
  if (value.is_string()) return value.get<std::string>();
  if (value.is_array() && has_only_strings()) return value.get<settings::texts>();
  if (value.is_object() && has_only_strings()) return value.get<settings::pairs>();
  refuse_request(fmt::format("{} must be a string, a whole number, a boolean, or a list or table of strings", name));
}

void apply_setting(node_request& r, std::string name, const json& value) {
  std::ranges::replace(name, '_', '-');
  if (name == "key-file") name = "key";
  // Typically, the application has passed on an environment variable that is missing.
  if (value.is_string() && value.get<std::string>().empty())
    refuse_request(fmt::format("{} is empty: give it a value, or omit it", name));
  if (name == "config") {
    if (!value.is_string()) refuse_request("config must be a path");
    r.given.config = value.get<std::string>();
  } else if (name == "linger") {
    const auto linger = value.is_string() ? parse_duration(value.get<std::string>()) : std::nullopt;
    if (!linger) refuse_request("linger must be a duration such as 5s or 1m30s");
    r.linger = *linger;
  } else if (name == "wait-for-stop" || name == "development") {
    if (!value.is_boolean()) refuse_request(name + " must be true or false");
    (name == "development" ? r.wants_development : r.waits_for_stop) = value.get<bool>();
  } else {
    const auto* row = settings::find(name);
    const auto given = given_value_of(name, value);
    const auto ok =
        row != nullptr ? settings::assign(r.given, *row, given, name) : settings::assign(r.given, name, given);
    if (!ok) refuse_request(ok.error().message);
    r.given.given.emplace_back(row != nullptr ? row->name : "key");
  }
}

// `given` does not keep the file's text, so that SIGHUP reads the file again.
void resolve(node_request& r) {
  auto given = r.given;
  given.config_text = r.settings.config_text;
  r.settings = configured(given);
}

void choose_mode(node_request& r) {
  const auto& s = r.settings;
  if (s.gossip_only) refuse_request("a managed node cannot be gossip-only");
  r.is_development = s.local_home.empty();
  if (r.wants_development == !r.is_development)
    refuse_request(r.is_development
                       ? "development is false but data is not set: set data to a directory on a persistent disk"
                       : "development is true but data is set: remove one of them");
  if (!r.is_development && s.seeds.empty() && !s.bootstrap_single)
    refuse_request(
        "data is set but seeds is not, so each machine would form its own cluster: set seeds, or set bootstrap to "
        "\"single\" for a cluster of one node");
  if (!r.is_development) return;
  for (const auto* name : {"seeds", "bootstrap-expect", "bind", "advertise"})
    if (s.from.contains(name))
      refuse_request(fmt::format("{} is set but data is not: set data to a directory on a persistent disk", name));
}

bool is_development_variable_true() {
  const char* text = std::getenv(development_variable);
  const std::string value(settings::trimmed(text != nullptr ? text : ""));
  if (value.empty()) return false;
  // The variable accepts the same words as that of any boolean setting.
  settings::values parsed;
  if (const auto ok = settings::assign(parsed, *settings::find("gossip-only"), value, development_variable); !ok)
    refuse_request(ok.error().message);
  return parsed.gossip_only;
}

/// Returns the name of the node that last ran in the directory, or else the host name.
std::string first_name(const run_notes& notes) {
  const auto last = notes.settings();
  return in_force(last ? options_from(last->at("settings")) : run_options()).name;
}

}  // namespace

node_request node_request::read(sender from) {
  node_request r;
  r.line = read_request_line();
  const auto is_shallow = [](int depth, json::parse_event_t, const json&) {
    if (depth > 2) refuse_request("the node's settings are nested too deeply");
    return true;
  };
  const auto all = json::parse(r.line, is_shallow, false);
  if (!all.is_object())
    refuse_request("the first line of standard input must be a JSON object of settings, such as {}");
  for (const auto& [name, value] : all.items())
    if (!value.is_null()) apply_setting(r, name, value);
  r.given.log_format = "json";
  r.given.given.emplace_back("log-format");
  if (!r.given.config.empty())
    r.settings.config_text = from == sender::launcher ? read_standard_input("configuration", max_config_bytes)
                                                      : read_text(expand_home(r.given.config));
  resolve(r);
  choose_mode(r);
  return r;
}

std::filesystem::path node_request::choose_directory() const {
  if (!is_development) return settings.local_home;
  const auto directory = development_directory();
  if (!wants_development && !is_development_variable_true()) {
    std::error_code unknown;
    const bool has_data = directory && exists(*directory / "db", unknown);
    refuse_request(fmt::format(
        "data is not set: in production, set data to a directory on a persistent disk, and set seeds or bootstrap. For "
        "a development node, set the environment variable {}=1, or set development to true{}",
        development_variable,
        has_data ? fmt::format(". This project has development data in {}", directory->string()) : ""));
  }
  if (!directory)
    refuse_request("a development node needs HOME or XDG_STATE_HOME: set one of them, or pass data and bootstrap");
  return *directory;
}

void node_request::use_directory(const std::filesystem::path& data) {
  const run_notes notes{data};
  const auto directory = private_directory(notes.directory());
  if (settings.name.empty()) {
    given.name = stored_line(directory / "name", first_name(notes));
    given.given.emplace_back("name");
  }
  if (is_development) {
    given.local_home = data;
    given.bind = "127.0.0.1:0";
    given.bootstrap_single = true;
    given.given.insert(given.given.end(), {"data", "bind", "bootstrap"});
  }
  // The key keeps this user's other nodes out, and needs no socket diagnostics from the kernel.
  if (is_development && !settings.has_key()) {
    stored_line(given.key_file = directory / "development.key", secure::new_key());
    given.given.emplace_back("key");
  }
  resolve(*this);
}

// Paths are absolute, so that a node does not keep using the files of a release that is about to be deleted.
std::string node_request::describe() const {
  auto all = in_force(settings);
  all.local_home.clear();
  add_manifests(all, [](const std::string&) {});
  std::error_code unknown;
  json parts{coterie_version, linger.count(), all.give_up, all.key_data ? all.key_data->view() : ""};
  for (const auto& row : settings::table())
    if (const auto* path = std::get_if<std::filesystem::path settings::values::*>(&row.where))
      all.** path = absolute(all.**path, unknown).lexically_normal();
  for (const auto& setting : to_json(all)) parts.push_back({setting["name"], setting["value"]});
  for (const auto& [name, runner] : all.runners)
    parts.push_back({runner.environment, std::filesystem::current_path(unknown).string()});
  return json_text(parts);
}

}  // namespace coterie::command
