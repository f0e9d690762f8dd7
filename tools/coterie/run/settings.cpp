#include "run/settings.hpp"

#include <algorithm>
#include <array>

#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>

#include "doctor/node_user.hpp"
#include "net/control_place.hpp"
#include "run/manifests.hpp"
#include "run/run_notes.hpp"
#include "settings/assign.hpp"
#include "settings/check.hpp"
#include "settings/environment.hpp"
#include "settings/record.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

namespace {

// ---- values as JSON and back ---------------------------------------------------------------------------------------

void read(const json& j, std::string& to) { to = j.is_null() ? "" : j.get<std::string>(); }
void read(const json& j, fs::path& to) { to = j.is_null() ? "" : j.get<std::string>(); }
void read(const json& j, bool& to) { to = j.is_boolean() ? j.get<bool>() : !j.is_null(); }
void read(const json& j, ms& to) { to = parse_duration(j.get<std::string>()).value_or(to); }
template <class T>
void read(const json& j, T& to) {
  to = j.get<T>();
}

json value_of(const runner_options& r) {
  json names = json::array();
  for (const auto& [k, v] : r.environment) names.push_back(k);
  return {{"command", r.command},
          {"user", or_null(r.user)},
          {"directory", or_null(r.directory)},
          {"timeout", r.timeout ? json(settings::duration_text(*r.timeout)) : json(nullptr)},
          {"grace", settings::duration_text(r.grace)},
          {"env", std::move(names)}};
}

std::string host_name() {
  std::array<char, 256> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 && name[0] != '\0' ? name.data() : "node";
}

/// As people write it in the file.
std::string words(const json& v) {
  if (v.is_null()) return "-";
  if (v.is_string()) return v.get<std::string>();
  if (v.is_array()) {
    std::string all;
    for (const auto& x : v) all += (all.empty() ? "" : ", ") + words(x);
    return all.empty() ? "-" : all;
  }
  if (!v.is_object()) return v.dump();
  std::string all;
  for (const auto& [k, x] : v.items()) all += fmt::format("{}{}={}", all.empty() ? "" : " ", k, words(x));
  return all.empty() ? "-" : all;
}

// ---- nodes ---------------------------------------------------------------------------------------------------------

/// Who is at its socket, also one that hangs.
void find_process(looked_at& l) {
  try {
    const client c(l.socket);
    l.pid = process_behind(c);
    l.node = in_force(l.options).name;
  } catch (const command_error&) {  // nobody
  }
}

/// Returns false if the record cannot be read.
bool add_notes(looked_at& l, const std::optional<json>& notes, bool options_too) {
  if (!notes) return false;
  try {
    l.clock_at_start = notes->at("clock_ms").get<std::int64_t>();
    if (options_too) l.options = options_from(notes->at("settings"));
    return true;
  } catch (const json::exception&) {
    return false;
  }
}

/// Returns nothing if the node has stopped or hangs.
std::optional<wire::status_info> status_if_responding(const fs::path& socket, ms patience) {
  try {
    return client(socket).ask(wire::get_status{}, patience);
  } catch (const command_error&) {
    return std::nullopt;
  }
}

looked_at look_at_node(const fs::path& socket, ms patience) {
  looked_at l;
  l.socket = socket;
  l.home = home_of(socket).value_or(fs::path());
  l.options.local_home = l.home;
  std::error_code ec;
  const bool has_directory = fs::is_directory(l.home, ec);
  const auto notes = has_directory ? run_notes{l.home}.settings() : std::nullopt;
  const auto status = has_directory ? status_if_responding(socket, std::min(patience, ms(1'000)))
                                    : client(socket).ask(wire::get_status{}, patience);
  l.noted = add_notes(l, notes, true);
  l.has_settings = l.noted;
  if (!l.noted && status) l.options.name = status->node;
  find_process(l);
  return l;
}

/// Returns true if the command is about a node that is named or running, rather than about the given settings.
bool means_a_node(const common& c, const run_options& said) {
  return said.given.empty() && (!c.node.empty() || std::getenv("COTERIE_NODE") != nullptr || !running_nodes().empty());
}

}  // namespace

pid_t process_behind(const client& c) {
  ucred who{};
  socklen_t size = sizeof who;
  return ::getsockopt(c.fd(), SOL_SOCKET, SO_PEERCRED, &who, &size) == 0 ? who.pid : 0;
}

json value_of(const settings::setting& s, const settings::values& all) {
  return json::parse(settings::value_as_json(s, all));
}

std::string standard_name(const std::string& name) {
  const auto* s = settings::find(name);
  return s == nullptr ? name : std::string(s->name);
}

run_options in_force(run_options o) {
  if (o.name.empty()) o.name = host_name();
  if (o.bind.empty()) o.bind = "127.0.0.1";
  if (const auto a = address::parse(o.bind)) o.bind = a->str();
  if (o.advertise.empty())
    o.advertise = o.bind;
  else if (const auto a = address::parse(o.advertise, address::parse(o.bind).value_or(address{"", default_port}).port))
    o.advertise = a->str();
  return o;
}

json to_json(const run_options& o) {
  auto all = json::parse(settings::describe(o, o.from));
  for (const auto& [runner, r] : o.runners) {
    const auto name = "runner." + runner;
    all.push_back(
        {{"name", name}, {"value", value_of(r)}, {"from", o.from.contains(name) ? o.from.at(name) : "default"}});
  }
  return all;
}

run_options options_from(const json& all) {
  run_options o;
  for (const auto& s : all) {
    const auto name = standard_name(s.at("name").get<std::string>());
    const auto& value = s.at("value");
    if (const auto from = s.at("from").get<std::string>(); from != "default") o.from[name] = from;
    if (const auto* known = settings::find(name)) with_value(*known, o, [&](auto& to) { read(value, to); });
    if (name == settings::key_data_name) {
      const char* own = std::getenv(settings::variable_of(name).c_str());
      o.key_data = secret_text(own == nullptr ? "" : own);
    }
    if (!name.starts_with("runner.")) continue;
    auto& r = o.runners[name.substr(7)];
    r.command = value.at("command").get<std::vector<std::string>>();
    read(value.at("user"), r.user);
    read(value.at("directory"), r.directory);
    if (!value.at("timeout").is_null()) r.timeout = parse_duration(value.at("timeout").get<std::string>());
    read(value.at("grace"), r.grace);
    for (const auto& e : value.at("env")) r.environment.emplace_back(e.get<std::string>(), "");
  }
  return o;
}

void refuse_what_cannot_run(const run_options& o) {
  if (const auto within = settings::check(o); !within)
    throw command_error(failed, within.error().message, within.error().code);
  settings::values all = o;
  add_manifests(all, [](const std::string&) {});
  try {
    node::check(settings::to_public(std::move(all)));
  } catch (const error& e) {
    throw error_of(e);
  }
}

std::string missing_settings(const looked_at& l) {
  return fmt::format(
      "{} has not recorded its settings (a node records them only in a data directory): pass "
      "the node's options instead, e.g. --config FILE",
      l.node.empty() ? l.home.string() : l.node);
}

looked_at look_at(const common& c, const run_options& said) {
  auto l = locate(c, said);
  if (!l.has_settings && l.node.empty()) throw command_error(failed, missing_settings(l));
  return l;
}

looked_at locate(const common& c, const run_options& said) {
  if (means_a_node(c, said)) return look_at_node(find_node(c.node, c.timeout), c.timeout);
  looked_at l;
  l.options = configured(said);
  if (l.options.local_home.empty()) return l;
  l.home = l.options.local_home;
  l.socket = l.home / "control.sock";
  find_process(l);
  add_notes(l, run_notes{l.home}.settings(), false);
  return l;
}

int show_config(const common& c, const run_options& said) {
  const bool of_node = means_a_node(c, said);
  const auto l = look_at(c, said);
  if (!of_node && l.options.from.empty()) find_node(c.node, c.timeout);  // Reports that no node is running.
  for (const auto& warning : settings::all_warnings(l.options)) complain(warning);
  if (!l.has_settings) throw command_error(failed, missing_settings(l));
  if (!of_node) check_as_node_user(l);
  const auto all = to_json(in_force(l.options));
  if (c.as_json) {
    print(all);
    return ok;
  }
  table t({"SETTING", "VALUE", "FROM"});
  for (const auto& s : all)
    t.add({standard_name(s["name"].get<std::string>()), words(s["value"]), s["from"].get<std::string>()});
  print_text(t.text());
  if (of_node)
    print_text(fmt::format("node {} {} with these settings; to check a file, run coterie config --config FILE\n",
                           l.options.name, l.node.empty() ? "last ran" : "is running"));
  return ok;
}

}  // namespace coterie::command
