#include "words/grammar.hpp"

#include <algorithm>
#include <array>
#include <string_view>

#include <fmt/format.h>

#include "base/version.hpp"
#include "connection/remote.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"
#include "words/help_formatter.hpp"

namespace coterie::command {

namespace {

struct group_of_words {
  void (*add)(grammar&);
  const char* heading;     ///< in --help
  std::string_view names;  ///< of its commands; one that is missing here only starts later
  bool has(const std::string& name) const {
    return fmt::format(" {} ", names).find(fmt::format(" {} ", name)) != std::string::npos;
  }
};

/// In the order of --help.
constexpr std::array all_groups{
    group_of_words{add_init_words, "Node commands", "init"},
    group_of_words{add_node_words, "Node commands", "run config doctor debug dev attach stop"},
    group_of_words{add_bench_words, "Node commands", "bench"},
    group_of_words{add_lock_words, "Service commands", "lock lead leader"},
    group_of_words{add_job_words, "Service commands", "job"},
    group_of_words{add_queue_words, "Service commands", "queue"},
    group_of_words{add_journal_words, "Service commands", "journal"},
    group_of_words{add_kv_words, "Service commands", "kv"},
    group_of_words{add_message_words, "Service commands", "cache send listen ask answer"},
    group_of_words{add_cluster_words, "Cluster commands",
                   "members status events why rtt remove leave activate passivate tag key cluster home plugin"},
    group_of_words{add_instance_words, "Cluster commands", "instances instance"},
    group_of_words{add_token_words, "Security commands", "token"},
    group_of_words{add_help_words, "Other commands", "help version completion"},
};

void append_to_footer(CLI::App* command, const std::string& path, const std::string& line) {
  for (const auto& name : CLI::detail::split(path, ' ')) command = command->get_subcommand(name);
  command->footer(command->get_footer() + line + "\n");
}

/// The first word that is neither an option of all commands nor the value of one; empty when that is no name.
std::string first_name(const CLI::App& app, const std::vector<std::string>& words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    const auto& w = words[i];
    if (!w.starts_with("--")) return w.find(' ') == std::string::npos ? w : "";
    const auto equals = w.find('=');
    const auto* option = app.get_option_no_throw(w.substr(0, equals));
    if (option == nullptr || w.ends_with('=')) break;
    if (equals == std::string::npos && option->get_items_expected_max() > 0) ++i;
  }
  return {};
}

}  // namespace

grammar::grammar(const std::vector<std::string>& words) {
  app.require_subcommand(0, 1);
  app.fallthrough();
  app.get_help_ptr()->description("Print this help");
  app.set_version_flag("--version", std::string("coterie ") + coterie_version)->description("Print the version");
  app.formatter(std::make_shared<help_formatter>(false));
  app.add_option("--node", c.node,
                 "Choose the node to connect to, by name, address, data directory or control socket. The commands "
                 "members, status, events and cluster voters also accept https://HOST:PORT,... [default: "
                 "$COTERIE_NODE, or the only node on this machine]")
      ->type_name("NODE");
  app.add_option_function<std::string>(
         "--cluster-key", [](const std::string& file) { use_cluster_key(expand_home(file)); },
         "Authenticate to a remote node with this cluster key file. Set --node to the address on which that node "
         "accepts CLI connections (its --control setting)")
      ->type_name("FILE");
  app.add_option("--token-file", c.api.token_file,
                 "Authenticate to the HTTP API with the token in this file [default: the token in $COTERIE_TOKEN]")
      ->type_name("FILE")
      ->check(not_empty());
  app.add_option("--ca-file", c.api.ca_file,
                 "Verify the HTTP API's certificate with the CAs in this PEM file [default: $COTERIE_CA, or the "
                 "system's CAs]")
      ->type_name("FILE")
      ->check(not_empty());
  app.add_flag("--allow-http", c.api.allow_http, "Send the token unencrypted to an http:// address on another machine");
  app.add_flag("--json", c.as_json, "Print JSON; streaming commands print one document per line");
  add_duration(
      &app, "--timeout", [this](ms d) { c.timeout = d; },
      "Wait this long for a response, e.g. 500ms, 30s or 2m [default: 5s]");
  // To make all groups takes longer than to ask a node. Help and advice need them all.
  const auto name = first_name(app, words);
  const auto named = std::ranges::find_if(all_groups, [&](const group_of_words& g) { return g.has(name); });
  for (const auto& g : all_groups) {
    if (named != all_groups.end() && &g != &*named) continue;
    app.group(g.heading);  // New commands inherit it.
    g.add(*this);
  }
  check_all_numbers(app);
  // Set last, because new commands would inherit it too.
  app.footer(
      "Run 'coterie help COMMAND' for the options and examples of a command.\n"
      "  coterie dev\n"
      "  coterie --node a status\n");
}

void grammar::add_note(const std::string& path, const std::string& text) { append_to_footer(&app, path, text); }

void grammar::add_example(const std::string& path, const std::string& line) {
  append_to_footer(&app, path, "  " + line);
}

void show_command_argument(CLI::App* app) { app->formatter(std::make_shared<help_formatter>(true)); }

CLI::App* word_group::add(CLI::App* to, const std::string& name, const std::string& help, action a) {
  auto* s = to->add_subcommand(name, help);
  s->fallthrough();
  if (to != &app) s->group("Commands");
  s->callback([this, a = std::move(a)] { all_.chosen = a; });
  return s;
}

CLI::App* word_group::add_group(const std::string& name, const std::string& help) {
  auto* g = app.add_subcommand(name, help);
  g->fallthrough();
  g->require_subcommand(1);
  return g;
}

void word_group::add_stale(CLI::App* to) {
  to->add_flag(
      "--stale", stale_.stale,
      "Read from the node's local replica, and report how out of date the result may be. This works without a quorum");
  add_duration(
      to, "--max-age", [this](ms d) { stale_.max_age = d; },
      "Read from the node's local replica (implies --stale), but fail if the replica may be more than DURATION out of "
      "date");
}

std::vector<std::string> word_group::command_of(const char* what) const {
  if (all_.behind.empty())
    throw command_error(wrong_usage, fmt::format("{} needs a command to run: add it after --", what));
  return all_.behind;
}

CLI::Option* add_duration(CLI::App* app, const std::string& name, std::function<void(ms)> set,
                          const std::string& help) {
  return app
      ->add_option_function<std::string>(
          name,
          [set = std::move(set), shown = name.substr(0, name.find(','))](const std::string& s) {
            const auto d = parse_duration(s);
            if (!d)
              throw CLI::ValidationError(
                  shown,
                  fmt::format("'{}' is not a duration: use a number with a unit, e.g. 500ms, 5s, 1m30s or 1h", s));
            set(*d);
          },
          help)
      ->type_name("DURATION");
}

CLI::Validator not_an_option_of(const CLI::App* app) {
  return {[app](const std::string& s) {
            const auto is_named = [&](const CLI::Option* o) { return o->check_name(s); };
            return s.starts_with("--") && std::ranges::any_of(own_options(*app), is_named)
                       ? "a value is missing before " + s
                       : "";
          },
          ""};
}

CLI::Validator not_empty() {
  return {[](const std::string& s) { return s.empty() ? std::string("the value must not be empty") : ""; }, ""};
}

}  // namespace coterie::command
