// The commands that describe the CLI itself: help, version and completion.
#include <string_view>

#include "base/version.hpp"
#include "shell/completion_scripts.hpp"
#include "shell/output.hpp"
#include "words/grammar.hpp"
#include "words/suggestions.hpp"

namespace coterie::command {

namespace {

class help_words : word_group {
 public:
  explicit help_words(grammar& g) : word_group(g) {
    add(&app, "help", "Print the help of a command", [this] {
      print_text(help_for(names_));
      return ok;
    })->add_option("NAMES", names_, "The command and its subcommand, e.g. kv put [default: all commands]");
    add(&app, "version", "Print the version of the CLI", [this] {
      c.as_json ? print({{"version", coterie_version}}) : print_text(app.version() + "\n");
      return ok;
    });
    auto* completion = add(&app, "completion", "Print the script that completes commands in a shell", [this] {
      print_text(shell_ == "bash" ? bash_completion : shell_ == "zsh" ? zsh_completion : fish_completion);
      return ok;
    });
    completion->add_option("SHELL", shell_, "The shell")->check(CLI::IsMember({"bash", "zsh", "fish"}))->required();
  }

 private:
  std::vector<std::string> names_;
  std::string shell_;
};

}  // namespace

void add_help_words(grammar& g) {
  g.groups.push_back(std::make_shared<help_words>(g));
  g.add_example("help", "coterie help kv put");
  g.add_note("completion",
             "The script completes commands, options, their values and the names of nodes. The packages install it. "
             "Otherwise, add the line for your shell to its startup file; in zsh, put it after compinit.");
  g.add_example("completion", "source <(coterie completion bash)");
  g.add_example("completion", "source <(coterie completion zsh)");
  g.add_example("completion", "coterie completion fish | source");
}

}  // namespace coterie::command
