#include "words/grammar.hpp"

#include <algorithm>
#include <array>
#include <string_view>

#include <fmt/format.h>

#include "base/version.hpp"
#include "node/remote.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

struct group_of_words {
  void (*add)(grammar&);
  std::string_view names;  ///< of its commands; one that is missing here only starts later
  bool has(const std::string& name) const {
    return fmt::format(" {} ", names).find(fmt::format(" {} ", name)) != std::string::npos;
  }
};

/// In the order of --help.
constexpr std::array all_groups{
    group_of_words{add_node_words, "run config doctor debug dev"},
    group_of_words{add_cluster_words,
                   "members status events why rtt remove leave activate passivate tag key cluster home plugin"},
    group_of_words{add_bench_words, "bench"},
    group_of_words{add_lock_words, "lock lead leader"},
    group_of_words{add_job_words, "job"},
    group_of_words{add_journal_words, "journal"},
    group_of_words{add_queue_words, "queue"},
    group_of_words{add_kv_words, "kv"},
    group_of_words{add_message_words, "cache send listen ask answer"},
    group_of_words{add_token_words, "token"},
};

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
  app.set_version_flag("--version", std::string("coterie ") + coterie_version);
  app.get_formatter()->column_width(34);
  app.add_option("--node", c.node,
                 "which node: its name, control socket, directory or address [the only one, or COTERIE_NODE]");
  app.add_option_function<std::string>(
         "--cluster-key", [](const std::string& file) { use_cluster_key(expand_home(file)); },
         "the file with the cluster's keys: --node is a node's --control on another machine then")
      ->type_name("FILE");
  app.add_flag("--json", c.as_json, "print one JSON document, or one a line for streams");
  add_duration(
      &app, "--timeout", [this](ms d) { c.timeout = d; }, "how long to wait for an answer [5s]");
  // To make all groups takes longer than to ask a node. Help and advice need them all.
  const auto name = first_name(app, words);
  const auto named = std::ranges::find_if(all_groups, [&](const group_of_words& g) { return g.has(name); });
  if (named != all_groups.end())
    named->add(*this);
  else
    for (const auto& g : all_groups) g.add(*this);
  check_all_numbers(app);
}

CLI::App* word_group::add(CLI::App* to, const std::string& name, const std::string& help, action a) {
  auto* s = to->add_subcommand(name, help);
  s->fallthrough();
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
  to->add_flag("--stale", stale_.stale, "as this node has it, without a majority; says as of when that is");
  add_duration(
      to, "--max-age", [this](ms d) { stale_.max_age = d; }, "so, but fail when that may be older");
}

std::vector<std::string> word_group::command_of(const char* what) const {
  if (all_.behind.empty()) throw command_error(wrong_usage, fmt::format("{} needs a command: write it after --", what));
  return all_.behind;
}

CLI::Option* add_duration(CLI::App* app, const std::string& name, std::function<void(ms)> set,
                          const std::string& help) {
  return app
      ->add_option_function<std::string>(
          name,
          [set = std::move(set), name](const std::string& s) {
            const auto d = parse_duration(s);
            if (!d)
              throw CLI::ValidationError(name, fmt::format("'{}' is not a duration: write 500ms, 5s, 10m or 1h", s));
            set(*d);
          },
          help)
      ->type_name("DURATION");
}

CLI::Validator not_empty() {
  return {[](const std::string& s) { return s.empty() ? std::string("it is empty") : ""; }, ""};
}

}  // namespace coterie::command
