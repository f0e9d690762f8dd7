#include "words/brackets.hpp"

#include <algorithm>

#include "words/own_options.hpp"
#include "words/parse_position.hpp"

namespace coterie::command {

namespace {

/// Hides the first or last character of a word from CLI11. No argument of a process can contain it.
constexpr char guard = '\0';

std::string without_guards(std::string word) {
  std::erase(word, guard);
  return word;
}

void remove_guards_in(CLI::App& command) {
  for (auto* option : own_options(command)) option->transform(without_guards);
  for (auto* below : command.get_subcommands([](CLI::App*) { return true; })) remove_guards_in(*below);
}

/// Recognises `[a,b]`, but not the IPv6 addresses `[::1],[::2]`.
bool is_list(const std::string& word) {
  const auto second = word.find('[', 1);
  const bool lists_ipv6 = second != word.npos && second > word.find(']');
  return word.starts_with('[') && word.ends_with(']') && !lists_ipv6;
}

/// Appends each element of a list, or else the value itself. The first guard keeps an element from being an option.
void append_elements(const std::string& value, std::vector<std::string>& words) {
  if (is_list(value)) {
    for (const auto& element : CLI::detail::split(value.substr(1, value.size() - 2), ','))
      append_elements(element, words);
  } else if (!value.empty()) {
    words.push_back(guard + value + guard);
  }
}

}  // namespace

std::vector<std::string> protect_brackets(CLI::App& app, const std::vector<std::string>& words) {
  if (std::ranges::none_of(words, [](const std::string& word) { return word.ends_with(']'); })) return words;
  std::vector<std::string> guarded;
  parse_position position{&app};
  const CLI::Option* receiver = nullptr;  // It stays for further words, as in `--seeds a [b,c]`.
  for (const auto& word : words) {
    const auto* option = position.option_in(word);
    if (const auto* next = option != nullptr ? option : position.receiver()) receiver = next;
    const auto value = option != nullptr ? word.substr(word.find('=') + 1) : word;
    if (receiver != nullptr && receiver->get_allow_extra_args() && is_list(value)) {
      if (option != nullptr) guarded.push_back(option->get_name());
      append_elements(value, guarded);
    } else {
      guarded.push_back(word.ends_with(']') ? word + guard : word);
    }
    position.advance(word);
  }
  remove_guards_in(app);
  return guarded;
}

std::vector<std::string> unexpected_words(const CLI::App& app) {
  auto words = app.remaining(true);
  if (const auto separator = std::ranges::find(words, "--"); separator != words.end()) words.erase(separator);
  std::ranges::transform(words, words.begin(), without_guards);
  return words;
}

}  // namespace coterie::command
