#include "settings/environment.hpp"

#include <algorithm>
#include <filesystem>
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

/// Returns what is wrong with a value that was written for a shell, which `docker --env-file` does not involve.
std::string_view ambiguity_of(const setting& s, std::string_view value) {
  const bool is_list = std::holds_alternative<texts values::*>(s.where);
  const bool is_table = std::holds_alternative<pairs values::*>(s.where);
  const auto has = [](std::string_view text, std::string_view part) { return text.find(part) != text.npos; };
  if (has(value, " #") || has(value, "\t#")) return "a comment: put it on a line of its own";
  if (value.starts_with('$') || has(value, "${")) return "a variable, which nothing has expanded: write its value";
  for (const auto& item : is_list || is_table ? split_at_commas(value) : texts{std::string(value)}) {
    const auto equals = is_table ? item.find('=') : item.npos, separator = item.find_first_of("; \t\r\n");
    const auto first = item.substr(0, equals), second = equals == item.npos ? "" : item.substr(equals + 1);
    for (const auto& part : {first, second}) {
      if (part.find_first_of("\"'") == 0) return "quotes, which would become part of it: remove them";
      if (trimmed(part) != part) return "a space beside '=': remove it";
    }
    if (s.where == member(&values::seeds)) continue;  // read_seeds() accepts these separators.
    if (separator != item.npos && (is_list || (is_table && item.find('=', separator) != item.npos)))
      return "items that are not separated by commas: write A,B";
  }
  return {};
}

result<void> apply_variable(values& to, const std::string& name, const std::string& untrimmed) {
  if (name == key_data_name) return assign(to, name, untrimmed);
  const std::string value(trimmed(untrimmed));
  const auto& s = *find(name);
  if (const auto why = ambiguity_of(s, value); !why.empty())
    return fail(errc::bad_argument, fmt::format("the value of {} has {}", variable_of(name), why));
  // Versions before 0.6.0 did not trim, so a node may have its data there.
  if (std::error_code ec;
      s.where == member(&values::local_home) && value != untrimmed && std::filesystem::exists(untrimmed, ec))
    return fail(errc::bad_argument,
                fmt::format("{} begins or ends with white space, and a directory of that name exists: rename it to {}",
                            variable_of(name), value));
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
    if (!variable.starts_with(variable_prefix) || trimmed(value).empty() || is_service_link(variable, value)) continue;
    if (!contains(known, variable)) {
      if (const auto ok = note_unknown(changed, variable); !ok) return tl::unexpected(ok.error());
      continue;
    }
    auto name = setting_name_of(variable);
    if (contains(fixed, name == key_data_name ? "key" : name)) continue;
    if (const auto ok = apply_variable(changed, name, std::string(value)); !ok) return tl::unexpected(ok.error());
    if (const auto* s = find(name); user == used_by::application && s != nullptr && is_for_cli_only(*s))
      ignore_cli_settings(changed, variable);
    else
      applied.push_back(std::move(name));
  }
  if (contains(applied, "key") && contains(applied, key_data_name))
    return fail(errc::bad_argument, fmt::format("{} and {} both set the cluster key: unset one of them",
                                                variable_of("key"), variable_of(key_data_name)));
  to = std::move(changed);
  return applied;
}

}  // namespace coterie::settings
