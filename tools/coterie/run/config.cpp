// The settings of `coterie run`. An option overrides an environment variable, which overrides the TOML file. Errors in
// the file name their line.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "commands.hpp"
#include "run/settings.hpp"
#include "run/toml.hpp"
#include "settings/assign.hpp"
#include "settings/check.hpp"
#include "settings/environment.hpp"
#include "shell/account.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

/// The value, and where it stands.
struct entry {
  const toml::node& value;
  const std::string& file;
  std::string key;

  std::string described() const {
    return fmt::format("{}: line {}: {}", file, value.source().begin.line, beginning_of(key, 100));
  }
  [[noreturn]] void wrong(const std::string& what) const { throw command_error(wrong_usage, described() + what); }
  [[noreturn]] void unknown(const std::vector<std::string>& known) const {
    const auto meant = nearest(key.substr(key.rfind('.') + 1), known);
    wrong(" is not a known setting: " +
          (meant ? "did you mean " + *meant + "?" : "coterie config --sample lists all settings"));
  }
};

std::string text(const entry& e) {
  if (const auto s = e.value.value_exact<std::string>()) return *s;
  e.wrong(" must be a string in quotes");
}

unsigned number(const entry& e) {
  const auto v = e.value.value_exact<std::int64_t>();
  if (!v || *v < 0 || *v > 1'048'576) e.wrong(" must be a whole number from 0 to 1048576");
  return static_cast<unsigned>(*v);
}
bool flag(const entry& e) {
  if (const auto b = e.value.value_exact<bool>()) return *b;
  e.wrong(" must be true or false");
}

ms duration_in(const entry& e) {
  const auto d = e.value.is_string() ? parse_duration(text(e)) : std::nullopt;
  if (!d) e.wrong(" must be a duration in quotes, e.g. \"5s\" or \"1m30s\"");
  return *d;
}

std::vector<std::string> texts(const entry& e) {
  std::vector<std::string> r;
  if (const auto* a = e.value.as_array()) {
    for (const auto& x : *a) r.push_back(text({x, e.file, e.key}));
    return r;
  }
  e.wrong(" must be a list of strings, e.g. [\"a\", \"b\"]");
}

runner_options runner_of(const entry& e) {
  const auto* t = e.value.as_table();
  if (t == nullptr) e.wrong(fmt::format(" must be a table, e.g. [{}]", e.key));
  runner_options r;
  for (const auto& [k, v] : *t) {
    const std::string key(k.str());
    const entry x{v, e.file, e.key + "." + key};
    if (key == "command") {
      r.command = texts(x);
    } else if (key == "user") {
      r.user = text(x);
      try {
        account_to_run_as(r.user);
      } catch (const command_error& why) {
        x.wrong(fmt::format(": {}", why.what()));
      }
    } else if (key == "directory") {
      r.directory = text(x);
      if (r.directory != "~" && !r.directory.starts_with("~/") && !r.directory.starts_with('/'))
        x.wrong(" must begin with / or ~/");
    } else if (key == "timeout") {
      r.timeout = duration_in(x);
    } else if (key == "grace") {
      r.grace = duration_in(x);
    } else if (key == "env") {
      if (!v.is_table()) x.wrong(" must be a table, e.g. env = {TARGET = \"/srv\"}");
      for (const auto& [ek, ev] : *v.as_table())
        r.environment.emplace_back(std::string(ek.str()), text({ev, e.file, x.key}));
    } else {
      x.unknown({"command", "user", "directory", "timeout", "grace", "env"});
    }
  }
  if (r.command.empty()) e.wrong(" needs a command, e.g. command = [\"/usr/bin/backup\"]");
  return r;
}

// ---- each kind of setting ------------------------------------------------------------------------------------------

std::string word_in(const entry& e, const settings::setting& s) {
  auto word = text(e);
  const auto* only = std::get_if<settings::one_of>(&s.may);
  if (only == nullptr) return word;
  const auto known = only->list();
  if (std::find(known.begin(), known.end(), word) != known.end()) return word;
  e.wrong(fmt::format(" must be {}, not '{}'", allowed(s), word));
}

bool switch_in(const entry& e, const settings::setting& s, run_options& o) {
  if (std::holds_alternative<settings::one_of>(s.may)) return !word_in(e, s).empty();
  const auto* other = std::get_if<settings::or_text>(&s.may);
  if (other == nullptr || !e.value.is_string()) return flag(e);
  o.*other->where = text(e);
  return true;
}

settings::pairs pairs_in(const entry& e, const settings::setting& s) {
  if (!e.value.is_table()) e.wrong(fmt::format(" must be a table, e.g. {} = {}", s.name, s.example));
  settings::pairs all;
  for (const auto& [k, x] : *e.value.as_table()) all.emplace(std::string(k.str()), text({x, e.file, e.key}));
  return all;
}

void take(run_options& o, const entry& e) {
  const auto* s = settings::find(e.key);
  if (s == nullptr) {
    auto names = settings::names();
    names.emplace_back("runner");
    e.unknown(names);
  }
  with_value(*s, o,
             overloaded{
                 [&](bool& to) { to = switch_in(e, *s, o); },
                 [&](std::unsigned_integral auto& to) { to = number(e); },
                 [&](ms& to) { to = duration_in(e); },
                 [&](std::string& to) { to = word_in(e, *s); },
                 [&](std::filesystem::path& to) { to = text(e); },
                 [&](settings::texts& to) { to = texts(e); },
                 [&](settings::pairs& to) { to = pairs_in(e, *s); },
             });
  if (const auto valid = check(*s, o, e.described()); !valid)
    throw command_error(failed, valid.error().message, valid.error().code);
}

void read_config_file(run_options& o) {
  const auto place = [&](const toml::node& n) { return fmt::format("{}:{}", o.config, n.source().begin.line); };
  const auto document = parse_toml(o.config_text ? *o.config_text : read_text(expand_home(o.config)));
  std::map<std::string, std::string> keys_used;  // by the name of their setting
  for (const auto& [k, v] : document) {
    std::string key(k.str());
    std::replace(key.begin(), key.end(), '_', '-');
    const entry e{v, o.config, key};
    const auto setting_name = standard_name(key);
    if (const auto& first = keys_used.emplace(setting_name, key).first->second; first != key)
      e.wrong(fmt::format(" and {} are two names for the same setting: keep only {}", first, setting_name));
    if (key == settings::key_data_name)
      e.wrong(" cannot be set in a configuration file: set key to the path of a key file");
    const bool is_overridden = o.from.contains(setting_name) || (key == "key" && o.key_data);
    if (key == "runner") {
      if (!v.is_table()) e.wrong(" must be a table, e.g. [runner.backup]");
      for (const auto& [name, r] : *v.as_table()) {
        const std::string n(name.str());
        o.runners[n] = runner_of({r, o.config, "runner." + n});
        o.from["runner." + n] = place(r);
      }
    } else if (!is_overridden) {
      take(o, e);
      o.from[setting_name] = place(v);
    }
  }
}

}  // namespace

run_options configured(const run_options& said) {
  auto o = said;
  for (const auto& name : o.given) o.from[name] = "option";
  const auto from_environment = settings::read_environment(o, environ, settings::used_by::cli, o.given);
  if (!from_environment) throw command_error(wrong_usage, from_environment.error().message);
  for (const auto& name : *from_environment) o.from[name] = "$" + settings::variable_of(name);
  try {
    if (!o.config.empty()) read_config_file(o);
  } catch (const toml::parse_error& e) {
    throw command_error(wrong_usage, fmt::format("{}: line {}: {}", o.config, e.source().begin.line, e.description()));
  }
  for (const auto& s : settings::table())
    if (const auto* file = std::get_if<std::filesystem::path settings::values::*>(&s.where))
      o.** file = expand_home(o.**file);
  return o;
}

}  // namespace coterie::command
