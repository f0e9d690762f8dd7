#include "words/brackets.hpp"

#include <algorithm>

#include "words/own_options.hpp"
#include "words/suggestions.hpp"

namespace coterie::command {

namespace {

/// Hides a word's closing bracket from CLI11. No argument of a process can contain this character.
constexpr char bracket_guard = '\0';

/// Recognises `[::1],[::2]`.
bool lists_ipv6_addresses(const std::string& word) {
  return std::ranges::count(word.substr(0, word.find(']')), '[') == 1 && std::ranges::count(word, '[') > 1;
}

void remove_guards_in(CLI::App& command) {
  for (auto* option : own_options(command))
    option->transform([](std::string word) {
      std::erase(word, bracket_guard);
      return word;
    });
  for (auto* below : command.get_subcommands([](CLI::App*) { return true; })) remove_guards_in(*below);
}

}  // namespace

void protect_brackets(CLI::App& app, std::vector<std::string>& words) {
  if (std::ranges::none_of(words, [](const std::string& word) { return word.ends_with(']'); })) return;
  const bool takes_list =
      std::ranges::any_of(own_options(command_named_by(app, words)), &CLI::Option::get_allow_extra_args);
  for (auto& word : words)
    if (word.ends_with(']') && (!takes_list || lists_ipv6_addresses(word))) word += bracket_guard;
  remove_guards_in(app);
}

}  // namespace coterie::command
