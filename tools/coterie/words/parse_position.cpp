#include "words/parse_position.hpp"

#include <algorithm>
#include <utility>

#include "words/own_options.hpp"

namespace coterie::command {

namespace {

/// Returns true for an option in the style of Go programs, such as -format.
bool has_single_dash(const std::string& name) {
  return name.size() > 2 && name[0] == '-' && name[1] >= 'a' && name[1] <= 'z';
}

}  // namespace

void parse_position::advance(const std::string& word) {
  if (!unknown_command.empty()) return;
  const auto name = word.substr(0, word.find('='));
  const auto below = command->get_subcommands(nullptr);
  if (const auto* awaiting = std::exchange(awaits_value, nullptr)) {
    if (awaiting->get_name() == "--node") node = word;
  } else if (const auto* option = option_in(word)) {
    if (name == word && option->get_items_expected_max() > 0) awaits_value = option;
    if (word.starts_with("--node=")) node = word.substr(name.size() + 1);
  } else if (!is_after_separator && word.starts_with("--")) {
    is_after_separator = word == "--";
    if (!is_after_separator && unknown_option.empty()) unknown_option = name;
  } else if (is_after_separator || below.empty() || word.starts_with('-')) {
    if (!is_after_separator && unknown_option.empty() && has_single_dash(name)) unknown_option = name;
    ++arguments;
  } else if (const auto found = std::ranges::find_if(below, [&](const CLI::App* s) { return s->check_name(word); });
             found != below.end()) {
    command = *found;
  } else {
    unknown_command = word;
  }
}

const CLI::Option* parse_position::option_in(const std::string& word) const {
  if (awaits_value != nullptr || is_after_separator || !word.starts_with('-')) return nullptr;
  for (const auto* at = command; at != nullptr; at = at->get_parent())
    if (const auto* option = at->get_option_no_throw(word.substr(0, word.find('=')))) return option;
  return nullptr;
}

const CLI::Option* parse_position::receiver() const {
  if (awaits_value != nullptr) return awaits_value;
  auto index = arguments;
  for (const auto* o : own_options(*command))
    if (o->get_positional() && (index-- == 0 || o->get_expected_max() > 1)) return o;
  return nullptr;
}

parse_position position_after(const CLI::App& all, const std::vector<std::string>& words) {
  parse_position position{&all};
  for (const auto& word : words) position.advance(word);
  return position;
}

}  // namespace coterie::command
