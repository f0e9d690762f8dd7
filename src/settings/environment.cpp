#include "settings/environment.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/spelling.hpp"
#include "settings/assign.hpp"

namespace coterie::settings {

namespace {

constexpr std::string_view variable_prefix = "COTERIE_NODE_";

/// Returns the name of the setting that a variable with the prefix stands for.
std::string setting_name_of(std::string_view variable) {
  std::string name(variable.substr(variable_prefix.size()));
  for (auto& c : name) c = c == '_' ? '-' : c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return name;
}

/// For a Service named coterie-node or coterie-node-X, Kubernetes defines variables with the prefix. They end in
/// _SERVICE_HOST, _SERVICE_PORT[_NAME], _PORT or _PORT_NUMBER_PROTOCOL[_PART].
bool is_service_link(std::string_view variable, std::string_view value) {
  const auto has = [&](std::string_view part) { return variable.find(part) != variable.npos; };
  if (variable.ends_with("_PORT") && value.find("://") != value.npos) return true;
  return has("_SERVICE_HOST") || has("_SERVICE_PORT") || (has("_PORT_") && (has("_TCP") || has("_UDP")));
}

result<void> note_unknown(values& to, std::string_view variable) {
  auto known = names();
  known.emplace_back(key_data_name);
  const auto name = setting_name_of(variable);
  const auto* alias = find(name);
  if (const auto meant = alias != nullptr ? std::string(alias->name) : nearest(name, known))
    return fail(errc::bad_argument, fmt::format("the environment variable {} is not a known setting: did you mean {}?",
                                                variable, variable_of(*meant)));
  to.warnings.push_back(fmt::format(
      "the environment variable {} is not a known setting and is ignored: `coterie config --sample` lists all settings",
      variable));
  return {};
}

result<void> apply_variable(values& to, const std::string& name, const std::string& value, used_by user) {
  if (name == key_data_name) return assign(to, name, value);
  const auto& s = *find(name);
  if (user == used_by::application && is_for_cli_only(s))
    return fail(errc::bad_argument,
                fmt::format("{} applies only to the CLI, not to an embedded node: unset it", variable_of(name)));
  return assign(to, s, value, variable_of(name));
}

}  // namespace

std::string variable_of(std::string_view name) {
  std::string variable(variable_prefix);
  for (const char c : name) variable += c == '-' ? '_' : c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return variable;
}

texts all_variables() {
  texts all{variable_of(key_data_name)};
  for (const auto& s : table()) all.push_back(variable_of(s.name));
  return all;
}

result<texts> read_environment(values& to, const char* const* environment, used_by user, const texts& fixed) {
  const auto contains = [](const texts& list, std::string_view x) { return std::ranges::count(list, x) > 0; };
  const auto known = all_variables();
  auto changed = to;
  texts applied;
  for (; environment != nullptr && *environment != nullptr; ++environment) {
    const std::string_view entry(*environment), variable = entry.substr(0, entry.find('='));
    const auto value = entry.substr(std::min(variable.size() + 1, entry.size()));
    if (!variable.starts_with(variable_prefix) || value.empty() || is_service_link(variable, value)) continue;
    if (!contains(known, variable)) {
      if (const auto ok = note_unknown(changed, variable); !ok) return tl::unexpected(ok.error());
      continue;
    }
    auto name = setting_name_of(variable);
    if (contains(fixed, name == key_data_name ? "key" : name)) continue;
    if (const auto ok = apply_variable(changed, name, std::string(value), user); !ok) return tl::unexpected(ok.error());
    applied.push_back(std::move(name));
  }
  if (contains(applied, "key") && contains(applied, key_data_name))
    return fail(errc::bad_argument, fmt::format("{} and {} both set the cluster key: unset one of them",
                                                variable_of("key"), variable_of(key_data_name)));
  to = std::move(changed);
  return applied;
}

}  // namespace coterie::settings
