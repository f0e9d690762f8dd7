// The words of the command line: which commands there are, with which options. Each group of commands has a file beside
// this one. Knows no node.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "commands.hpp"
#include "words/own_options.hpp"

namespace coterie::machine {
struct queue_item;
}

namespace coterie::command {

using action = std::function<int()>;

struct grammar {
  /// With the commands that these words may mean.
  explicit grammar(const std::vector<std::string>& words);
  /// Adds a paragraph to the help of a command, e.g. "kv put".
  void add_note(const std::string& path, const std::string& text);
  /// Adds a command line to the help of a command. The help of its parent repeats the first one.
  void add_example(const std::string& path, const std::string& line);

  CLI::App app{"coterie: distributed locks, jobs, queues and shared state for a cluster of processes", "coterie"};
  common c;
  std::vector<std::string> behind;            ///< the words behind --
  action chosen;                              ///< parsing sets it
  std::vector<std::shared_ptr<void>> groups;  ///< they own what their options are parsed into
};

/// What each group of commands is written with.
class word_group {
 protected:
  explicit word_group(grammar& g) : app(g.app), c(g.c), all_(g) {}
  CLI::App* add(CLI::App* to, const std::string& name, const std::string& help, action);
  CLI::App* add_group(const std::string& name, const std::string& help);
  /// Lets a read do without a majority.
  void add_stale(CLI::App* to);
  /// The user's own command. Throws when there is none.
  std::vector<std::string> command_of(const char* what) const;

  CLI::App& app;
  const common& c;
  stale_options stale_;

 private:
  grammar& all_;
};

/// Shows `-- COMMAND` in the help of a command that runs a program.
void show_command_argument(CLI::App*);
/// The caller ends `help` with "[default: ...]" if there is one.
CLI::Option* add_duration(CLI::App*, const std::string& name, std::function<void(ms)> set, const std::string& help);
/// For an option that changes what a command may do: an empty variable of a script must not be taken for none.
CLI::Validator not_empty();
/// Refuses the name of one of the command's options, which moves up if an unquoted variable before it is empty.
CLI::Validator not_an_option_of(const CLI::App*);
/// Transformers for a 64-bit whole number. It is decimal unless it begins with 0x.
CLI::Validator signed_number();
CLI::Validator unsigned_number();
/// Transforms a size such as 500MB or 1.5GiB into a number of bytes.
CLI::Validator byte_size();
/// Adds one of them to every integer option of a command and its subcommands, unless that has a custom type name.
void check_all_numbers(CLI::App&);
/// --config, and an option for each row of settings/table.cpp.
void add_settings(CLI::App*, run_options& to);
/// Adds the options of a new queue entry that `queue add` and `kv txn` share, and returns them.
std::vector<CLI::Option*> add_entry_options(CLI::App*, machine::queue_item& to);

void add_init_words(grammar&);
void add_node_words(grammar&);
void add_cluster_words(grammar&);
void add_bench_words(grammar&);
void add_lock_words(grammar&);
void add_job_words(grammar&);
void add_journal_words(grammar&);
void add_queue_words(grammar&);
void add_kv_words(grammar&);
void add_message_words(grammar&);
void add_instance_words(grammar&);
void add_token_words(grammar&);
void add_help_words(grammar&);

}  // namespace coterie::command
