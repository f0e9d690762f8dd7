#include "commands/job_arguments.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/shell_word.hpp"
#include "render/job_definition.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

/// Returns the option for a field of the definition's JSON.
std::string option_for(std::string field) {
  static const std::map<std::string, std::string> renamed{{"on_misfire", "misfire"},
                                                          {"on_overlap", "overlap"},
                                                          {"params", "param"},
                                                          {"retry_pause_ms", "retry-backoff"},
                                                          {"tags", "tag"}};
  if (const auto it = renamed.find(field); it != renamed.end()) return "--" + it->second;
  if (field.ends_with("_ms")) field.resize(field.size() - 3);
  std::ranges::replace(field, '_', '-');
  return "--" + field;
}

std::string exact_duration(std::int64_t ms) {
  constexpr std::pair<std::int64_t, std::string_view> units[] = {
      {86'400'000, "d"}, {3'600'000, "h"}, {60'000, "m"}, {1'000, "s"}};
  for (const auto& [size, unit] : units)
    if (ms != 0 && ms % size == 0) return fmt::format("{}{}", ms / size, unit);
  return fmt::format("{}ms", ms);
}

std::string argument_of(const render::json& value) {
  return value.is_string() ? value.get<std::string>() : value.dump();
}

/// Returns true if `--param KEY=VALUE` can express the parameter on one line.
bool is_plain_param(const std::string& name, const render::json& value) {
  const auto text = argument_of(value);
  return name.find('=') == name.npos && visible(text) == text && !value.is_number_float() &&
         std::visit([](const auto& v) { return render::json(v); }, param_of(text)) == value;
}

}  // namespace

machine::job_param param_of(const std::string& s) {
  if (s == "true" || s == "false") return s == "true";
  std::int64_t n = 0;
  const auto r = std::from_chars(s.data(), s.data() + s.size(), n);
  if (r.ec == std::errc{} && r.ptr == s.data() + s.size()) return n;
  return s;
}

std::string add_command(const std::string& id, const machine::job_config& config, bool is_local) {
  const auto definition = render::definition_of(config), defaults = render::definition_of({});
  std::string line;
  const auto add = [&](const std::string& option, const std::string& value) {
    line += fmt::format(" {}{}{}", option, value.starts_with('-') ? '=' : ' ', shell_word(value));
  };
  auto typed_params = render::json::object();
  for (const auto& field : definition.items()) {
    const auto& value = field.value();
    const auto option = option_for(field.key());
    if (defaults.contains(field.key()) && defaults[field.key()] == value) continue;
    if (value.is_boolean()) {
      line += " " + option;
    } else if (value.is_array()) {
      for (const auto& item : value) add(option, argument_of(item));
    } else if (value.is_object()) {
      for (const auto& pair : value.items())
        if (field.key() == "tags" || is_plain_param(pair.key(), pair.value()))
          add(option, pair.key() + "=" + argument_of(pair.value()));
        else
          typed_params[pair.key()] = pair.value();
    } else {
      add(option, field.key().ends_with("_ms") ? exact_duration(value.get<std::int64_t>()) : argument_of(value));
    }
  }
  if (!typed_params.empty()) add("--params", typed_params.dump(-1, ' ', true));
  if (is_local) line += " --local";
  return id.starts_with('-') ? fmt::format("coterie job add{} -- {}", line, shell_word(id))
                             : fmt::format("coterie job add {}{}", shell_word(id), line);
}

std::vector<std::string> differing_options(const machine::job_config& a, const machine::job_config& b) {
  const auto first = render::definition_of(a), second = render::definition_of(b);
  // As JSON values, 1 and 1.0 would be equal.
  const auto text = [](const render::json& in, const std::string& key) { return in.value(key, render::json()).dump(); };
  auto both = first;
  both.update(second);
  std::vector<std::string> options;
  for (const auto& field : both.items())
    if (text(first, field.key()) != text(second, field.key())) options.push_back(option_for(field.key()));
  return options;
}

}  // namespace coterie::command
