// From the words of the user to the command that they name, and its exit status. Knows no node.
#include <algorithm>
#include <csignal>

#include <unistd.h>

#include <fmt/format.h>

#include "keeper/launch.hpp"
#include "shell/output.hpp"
#include "shell/process.hpp"
#include "words/brackets.hpp"
#include "words/grammar.hpp"
#include "words/suggestions.hpp"

namespace coterie::command {

namespace {

/// `--param a=1 b=2` as well as `--param a=1 --param b=2`, and no word that is something else.
void spread_values(std::vector<std::string>& words) {
  const auto is_pair = [](const std::string& w) { return w.find('=') != w.npos; };
  const auto is_date = [](const std::string& w) { return w.find_first_not_of("0123456789-,") == w.npos; };
  for (std::size_t i = 0; i + 2 < words.size(); ++i) {
    const auto name = words[i];
    const auto& next = words[i + 2];
    const bool more = name == "--param" || name == "--tag" ? is_pair(next) : name == "--except" && is_date(next);
    if (more && !next.starts_with('-')) words.insert(words.begin() + static_cast<std::ptrdiff_t>(i + 2), name);
  }
}

int start(std::vector<std::string> words) {
  run_if_keeper(words);
  if (!words.empty() && words.front() == "__complete") {  // The completion scripts call this.
    print_text(completions_for({words.begin() + 1, words.end()}));
    return ok;
  }
  grammar g(words);
  g.c.arguments = words;
  // What stands behind -- is the user's own command, in the commands that take one.
  const auto dashes = std::find(words.begin(), words.end(), "--");
  if (std::find(words.begin(), dashes, "--json") != dashes) complain_in_json();
  const auto command = std::find_if(words.begin(), dashes, [&](const std::string& w) {
    return !g.app.get_subcommands([&](const CLI::App* a) { return a->get_name() == w; }).empty();
  });
  const auto says = [&](const char* first, const char* second) {
    return command != dashes && *command == first && std::find(command, dashes, second) != dashes;
  };
  std::vector<std::string> behind;
  if (dashes != words.end() && (says("lock", "exec") || says("journal", "process") || says("queue", "work") ||
                                says("answer", "answer") || says("lead", "lead"))) {
    behind.assign(dashes + 1, words.end());
    words.erase(dashes, words.end());
  }
  if (!says("cache", "invalidate")) spread_values(words);  // its --tag is not KEY=VALUE
  const bool separated = !behind.empty();
  g.behind = std::move(behind);
  const auto usage_error = [&](const CLI::ParseError& e) {
    const auto better = advice(g.app, words, separated);
    return command_error(wrong_usage, !better.empty()
                                          ? better
                                          : fmt::format("{}: see coterie --help, or coterie COMMAND --help", e.what()));
  };
  auto guarded = protect_brackets(g.app, words);
  std::ranges::reverse(guarded);  // CLI11 reads them from the back.
  try {
    g.app.parse(guarded);
  } catch (const CLI::Success& e) {
    return g.app.exit(e) == 0 ? ok : failed;
  } catch (const CLI::ExtrasError&) {  // Its message would end at the first guarded word.
    throw usage_error(CLI::ExtrasError(unexpected_words(g.app)));
  } catch (const CLI::ParseError& e) {
    throw usage_error(e);
  }
  if (!g.chosen) {
    print_text(g.app.help());
    return ok;
  }
  return g.chosen();
}

}  // namespace
}  // namespace coterie::command

int main(int argc, char** argv) {
  coterie::command::reserve_standard_descriptors();
  std::signal(SIGPIPE, SIG_IGN);
  // Process 1 inherits all orphans of its container. Both calls also undo a caller's choice to ignore SIGCHLD.
  if (::getpid() == 1)
    coterie::command::discard_exit_statuses();
  else
    coterie::command::keep_exit_statuses();
  try {
    return coterie::command::start({argv + 1, argv + argc});
  } catch (const std::exception& e) {
    const auto why = coterie::command::error_of(e);
    coterie::command::complain(why);
    return why.exit_status();
  }
}
