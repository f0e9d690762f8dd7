#include "managed/request.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include <unistd.h>

#include <fmt/format.h>

#include "base/duration_text.hpp"
#include "base/hash.hpp"
#include "settings/assign.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

constexpr std::size_t max_request_bytes = 60'000;  // It must fit into a pipe.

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
  } else if (name == "wait-for-stop") {
    if (!value.is_boolean()) refuse_request("wait-for-stop must be true or false");
    r.waits_for_stop = value.get<bool>();
  } else {
    const auto* row = settings::find(name);
    const auto given = given_value_of(name, value);
    const auto ok =
        row != nullptr ? settings::assign(r.given, *row, given, name) : settings::assign(r.given, name, given);
    if (!ok) refuse_request(ok.error().message);
    r.given.given.emplace_back(row != nullptr ? row->name : "key");
  }
}

bool is_in_container() {
  return std::getenv("container") != nullptr || std::getenv("KUBERNETES_SERVICE_HOST") != nullptr || ::getppid() == 1 ||
         ::access("/.dockerenv", F_OK) == 0 || ::access("/run/.containerenv", F_OK) == 0;
}

std::filesystem::path project_directory() {
  const auto here = std::filesystem::current_path();
  for (auto at = here; at != at.root_path(); at = at.parent_path())
    for (const auto* marker :
         {".git", "pyproject.toml", "manage.py", "package.json", "pom.xml", "build.gradle", "build.gradle.kts"})
      if (::access((at / marker).c_str(), F_OK) == 0) return at;
  return here;
}

// It lies outside the project, where no file watcher, image build or version control system sees it.
std::filesystem::path development_directory() {
  const char *state = std::getenv("XDG_STATE_HOME"), *home = std::getenv("HOME");
  const bool has_state = state != nullptr && *state == '/';
  if (!has_state && (home == nullptr || *home != '/'))
    refuse_request("a development node needs HOME or XDG_STATE_HOME: set one of them, or pass data and bootstrap");
  const auto project = project_directory();
  return (has_state ? std::filesystem::path(state) : std::filesystem::path(home) / ".local/state") / "coterie" /
         fmt::format("{}-{:08x}", project.filename().string().substr(0, 64), hash64(project.string()) >> 32);
}

void choose_mode(node_request& r) {
  const auto& s = r.settings;
  if (s.gossip_only) refuse_request("a managed node cannot be gossip-only");
  r.is_development = s.local_home.empty();
  if (!r.is_development && s.seeds.empty() && !s.bootstrap_single)
    refuse_request(
        "data is set but seeds is not, so each machine would form its own cluster: set seeds, or set bootstrap to "
        "\"single\" for a cluster of one node");
  if (!r.is_development) return;
  for (const auto* name : {"seeds", "bootstrap-expect", "bind", "advertise"})
    if (s.from.contains(name))
      refuse_request(fmt::format("{} is set but data is not: set data to a directory on a persistent disk", name));
  r.given.local_home = development_directory();
  r.given.bind = "127.0.0.1:0";
  r.given.bootstrap_single = true;
  r.given.given.insert(r.given.given.end(), {"data", "bind", "bootstrap"});
  r.settings = configured(r.given);
}

}  // namespace

node_request node_request::read() {
  node_request r;
  r.line = read_request_line();
  r.waits_for_stop = is_in_container();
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
  r.settings = configured(r.given);
  choose_mode(r);
  return r;
}

}  // namespace coterie::command
