// Settings as options of the command line: one function for each type. Knows no setting by its name.
#include "run/settings.hpp"

#include <fmt/format.h>

#include "settings/assign.hpp"
#include "settings/check.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

struct option_maker {
  CLI::App* app;
  const settings::setting& row;
  run_options& all;
  // Help and errors show only the first of two names.
  const std::string name = released_name(row) == row.name ? fmt::format("--{}", row.name)
                                                          : fmt::format("--{},--{}", row.name, released_name(row));
  const std::string help = std::holds_alternative<settings::range>(row.may)
                               ? fmt::format("{} [range: {}]", row.help, allowed(row))
                               : std::string(row.help);

  CLI::Option* text(const std::function<void(const std::string&)>& set) const {
    auto* o = app->add_option_function<std::string>(name, set, help);
    const auto* only = std::get_if<settings::one_of>(&row.may);
    return only == nullptr ? o : o->check(CLI::IsMember(only->list()));
  }

  void operator()(bool& to) const {
    if (std::holds_alternative<settings::one_of>(row.may)) {
      text([&to](const std::string&) { to = true; });
    } else if (std::holds_alternative<settings::or_text>(row.may)) {
      app->add_flag(name, help)->each([&values = all, &s = row](const std::string& word) {
        if (const auto valid = settings::assign(values, s, word, s.name); !valid) raise(valid.error());
      });
    } else {
      app->add_flag(name, to, help);
    }
  }
  void operator()(std::unsigned_integral auto& to) const {
    const auto set = [&to](unsigned n) { to = n; };
    app->add_option_function<unsigned>(name, set, help)->default_str(std::to_string(to));
  }
  void operator()(ms& to) const {
    const auto set = [&to](ms d) { to = d; };
    add_duration(app, name, set, fmt::format("{} [default: {}]", help, value_of(row, all).get<std::string>()));
  }
  void operator()(std::string& to) const {
    text([&to](const std::string& s) { to = s; })->default_str(to);
  }
  void operator()(std::filesystem::path& to) const {
    text([&to](const std::string& s) { to = s; });
  }
  void operator()(settings::texts& to) const { app->add_option(name, to, help)->delimiter(','); }
  void operator()(settings::pairs& to) const {
    const auto set = [&to, option = name](const settings::texts& said) {
      for (const auto& pair : said) {
        auto [key, value] = parse_tag(option, pair);
        to[key] = std::move(value);
      }
    };
    app->add_option_function<settings::texts>(name, set, help + "; can be repeated")->allow_extra_args(false);
  }
};

}  // namespace

void add_settings(CLI::App* app, run_options& to) {
  app->add_option("--config", to.config,
                  "Read the node's settings and job commands from this TOML file. Settings are named like the "
                  "command-line options. An environment variable such as COTERIE_NODE_SEEDS overrides the file, and an "
                  "option overrides both")
      ->type_name("FILE");
  for (const auto& s : settings::table()) {
    with_value(s, to, option_maker{app, s, to});
    auto* option = app->get_option(fmt::format("--{}", s.name));
    option->group(std::string(s.heading));
    if (!s.placeholder.empty()) option->type_name(std::string(s.placeholder));
  }
}

}  // namespace coterie::command
