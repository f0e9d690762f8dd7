#include "words/suggestions.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string_view>

#include <fmt/format.h>

#include "base/spelling.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"
#include "words/parse_position.hpp"

namespace coterie::command {

namespace {

/// Words that other tools use for the same action. Earlier ones are suggested first.
constexpr std::array<std::string_view, 9> command_synonyms{
    "put set write",        "remove delete del rm", "list ls",
    "add create new",       "get show info read",   "run start agent server serve",
    "members nodes member", "passivate drain",      "send publish"};

constexpr std::array<std::string_view, 12> option_synonyms{"seeds join retry-join peers peer initial-cluster",
                                                           "data data-dir datadir data-directory",
                                                           "name node-name",
                                                           "json format output",
                                                           "state status",
                                                           "node rpc-addr http-addr",
                                                           "verbose detailed",
                                                           "key encrypt keyring-file",
                                                           "config config-file config-dir",
                                                           "log log-level",
                                                           "tag node-meta",
                                                           "cluster datacenter"};

/// Commands that users of Serf and Consul try, separated by commas, and the command that they are looking for.
struct equivalent {
  std::string_view guesses, command;
};
constexpr std::array equivalents{
    equivalent{"info,health,reachability,cluster status,cluster info,cluster health", "status"},
    equivalent{"catalog,peers,cluster members,cluster nodes,cluster list", "members"},
    equivalent{"operator,raft", "cluster voters"},
    equivalent{"join,cluster join", "run --seeds HOST:PORT"},
    equivalent{"cluster leave", "leave"},
    equivalent{"force-leave,cluster remove", "remove NODE"},
    equivalent{"maint", "passivate"},
    equivalent{"monitor,watch,logs", "events"},
    equivalent{"query", "ask"},
    equivalent{"keygen", "key generate"},
    equivalent{"keyring", "key list"},
    equivalent{"acl", "token"},
    equivalent{"snapshot,backup", "cluster snapshot"},
    equivalent{"restore", "cluster restore"},
    equivalent{"validate", "config"},
    equivalent{"session,sessions,services", "instances"},
    equivalent{"ui", "dashboard"},
    equivalent{"journal add,journal put,journal write", "journal append"},
    equivalent{"journal retention,journal retain,journal keep", "journal set NAME --retention DURATION"}};

constexpr ms completion_timeout{500};

std::string path_of_command(const CLI::App* command) {
  return command->get_parent() == nullptr ? command->get_name()
                                          : path_of_command(command->get_parent()) + " " + command->get_name();
}

/// Returns the options and arguments of the command, followed by those of its parents.
std::vector<const CLI::Option*> options_at(const CLI::App* command) {
  std::vector<const CLI::Option*> all;
  for (const auto* at = command; at != nullptr; at = at->get_parent())
    for (const auto* o : own_options(*at))
      if (at == command || (o != at->get_help_ptr() && o != at->get_version_ptr())) all.push_back(o);
  return all;
}

std::optional<std::string> known_synonym(std::span<const std::string_view> lines, const std::string& word,
                                         const std::vector<std::string>& known) {
  for (const auto line : lines) {
    const auto synonyms = CLI::detail::split(std::string(line), ' ');
    const auto found = std::ranges::find_first_of(synonyms, known);
    if (found != synonyms.end() && std::ranges::count(synonyms, word) > 0) return *found;
  }
  return std::nullopt;
}

std::optional<std::string> command_meant(const CLI::App* parent, const std::string& word) {
  const auto path = path_of_command(parent) + " " + word;
  const auto typed = path.substr(path.find(' ') + 1);
  for (const auto& [guesses, command] : equivalents)
    if (std::ranges::count(CLI::detail::split(std::string(guesses), ','), typed) > 0)
      return fmt::format("'coterie {}'", command);
  std::vector<std::string> known;
  for (const auto* s : parent->get_subcommands(nullptr)) known.push_back(s->get_name());
  if (auto synonym = known_synonym(command_synonyms, word, known)) return synonym;
  return nearest(word, known);
}

std::optional<std::string> option_meant(const CLI::App* command, const std::string& word) {
  std::vector<std::string> known, longer;
  const auto typed = word.substr(word.starts_with("--") ? 2 : 1);
  for (const auto* o : options_at(command)) {
    if (o->get_lnames().empty()) continue;
    known.push_back(o->get_lnames().front());
    if (known.back().starts_with(typed)) longer.push_back(known.back());
  }
  if (auto synonym = known_synonym(option_synonyms, typed, known)) return synonym;
  return longer.size() == 1 ? longer.front() : nearest(typed, known);
}

std::string no_such_command(const parse_position& p) {
  const auto path = path_of_command(p.command);
  const auto meant = command_meant(p.command, p.unknown_command);
  return fmt::format("{} has no command '{}': {}", path, p.unknown_command,
                     meant ? "did you mean " + *meant + "?" : "see " + path + " --help");
}

std::vector<std::string> values_for(const CLI::Option& o, const std::string& node) {
  const auto type = o.get_type_name();
  if (const auto at = type.find(":{"); at != type.npos)
    return CLI::detail::split(type.substr(at + 2, type.size() - at - 3), ',');
  std::vector<std::string> names;
  try {
    if (o.get_name() == "--node") {
      for (const auto& n : running_nodes()) names.push_back(n.name);
    } else if (o.get_name() == "NODE" || o.get_name() == "NODES" || type == "NODE") {
      for (const auto& m :
           client(find_node(node, completion_timeout)).ask(wire::get_members{}, completion_timeout).members)
        names.push_back(m.name);
    }
  } catch (const command_error&) {
    return {};  // A completion must not print errors.
  }
  // Bash inserts a candidate without quoting it, and other machines choose these names.
  std::erase_if(names, [](const std::string& name) { return shell_word(name) != name; });
  return names;
}

/// Bash passes --name=value as three words.
void drop_equals_signs(std::vector<std::string>& words) {
  if (words.size() > 1 && words.back() == "=") words.emplace_back();
  for (auto i = words.size(); i-- > 1;)
    if (words[i] == "=" && words[i - 1].starts_with("--")) words.erase(words.begin() + static_cast<std::ptrdiff_t>(i));
}

}  // namespace

std::string advice(const CLI::App& all, const std::vector<std::string>& words, bool has_program) {
  const auto p = position_after(all, words);
  const auto path = path_of_command(p.command);
  if (const auto meant = p.unknown_option.empty() ? std::nullopt : option_meant(p.command, p.unknown_option))
    return fmt::format("{} has no option {}: did you mean --{}?", path, p.unknown_option, *meant);
  if (!p.unknown_command.empty()) return no_such_command(p);
  // Without the separator, an unknown option probably belongs to the user's program.
  const auto name = has_program ? "" : p.command->get_name();
  if (name == "answer") return "write the command to run after --: coterie answer CHANNEL -- COMMAND";
  if (name == "lead") return "write the command to run after --: coterie lead NAME -- COMMAND";
  if (name == "exec" || name == "process" || name == "work")
    return fmt::format("write the command that {} runs after --: {} NAME -- COMMAND", name, path);
  return p.unknown_option.empty() ? "" : fmt::format("{0} has no option {1}: see {0} --help", path, p.unknown_option);
}

std::string help_for(const std::vector<std::string>& names) {
  const grammar g(names);
  const auto p = position_after(g.app, names);
  if (!p.unknown_command.empty()) throw command_error(wrong_usage, no_such_command(p));
  const auto* parent = p.command->get_parent();
  return p.command->help(parent == nullptr ? "" : path_of_command(parent));
}

std::string completions_for(std::vector<std::string> words) {
  drop_equals_signs(words);
  if (words.empty()) words.emplace_back();
  const auto begun = words.back();
  words.pop_back();
  if (!words.empty() && words.front() == "help") words.erase(words.begin());
  std::string prefix;
  if (const auto equals = begun.find('='); begun.starts_with("--") && equals != begun.npos) {
    words.push_back(begun.substr(0, equals));
    prefix = begun.substr(0, equals + 1);
  }

  const grammar g(words);
  const auto p = position_after(g.app, words);
  std::string lines;
  const auto offer = [&](const std::string& word, const std::string& help) {
    const auto summary = help.substr(0, std::min({help.find("; "), help.find(". "), help.find(" [")}));
    if ((prefix + word).starts_with(begun)) lines += prefix + word + (help.empty() ? "" : "\t") + summary + "\n";
  };
  if (p.awaits_value == nullptr && begun.starts_with('-')) {
    for (const auto* o : options_at(p.command))
      if (!o->get_positional()) offer(o->get_name(), o->get_description());
  } else if (const auto* o = p.receiver()) {
    for (const auto& value : values_for(*o, p.node)) offer(value, "");
  } else {
    for (const auto* s : p.command->get_subcommands(nullptr)) offer(s->get_name(), s->get_description());
  }
  return lines;
}

}  // namespace coterie::command
