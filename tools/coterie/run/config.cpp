// The settings of `coterie run`. An option overrides an environment variable, which overrides the TOML file.
#include <string>
#include <utility>

#include <unistd.h>

#include "commands.hpp"
#include "settings/config_file.hpp"
#include "settings/environment.hpp"
#include "shell/account.hpp"
#include "shell/errors.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

std::string why_not_runner_user(const std::string& user) try {
  account_to_run_as(user);
  return {};
} catch (const command_error& why) {
  return why.what();
}

void add_config_file(run_options& o) {
  settings::config_source source{o.config, o.config_text, {}, why_not_runner_user};
  for (const auto& [name, place] : o.from) source.overridden.push_back(name);
  if (o.key_data) source.overridden.emplace_back("key");
  const auto contents = settings::read_config_file(o, source);
  if (!contents && contents.error().is_malformed) throw command_error(wrong_usage, contents.error().message);
  if (!contents) throw command_error(failed, contents.error().message, errc::bad_argument);
  for (const auto& [name, place] : contents->sources) o.from[name] = place;
  for (const auto& [name, r] : contents->runners)
    o.runners[name] = {r.command,     r.user,    r.directory,
                       r.environment, r.timeout, r.grace.value_or(runner_options().grace)};
}

}  // namespace

run_options configured(const run_options& said) {
  auto o = said;
  for (const auto& name : o.given) o.from[name] = "option";
  const auto from_environment = settings::read_environment(o, environ, settings::used_by::cli, o.given);
  if (!from_environment) throw command_error(wrong_usage, from_environment.error().message);
  for (const auto& name : *from_environment) o.from[name] = "$" + settings::variable_of(name);
  if (!o.config.empty()) add_config_file(o);
  for (const auto& s : settings::table())
    if (const auto* file = std::get_if<std::filesystem::path settings::values::*>(&s.where))
      o.** file = expand_home(o.**file);
  return o;
}

}  // namespace coterie::command
