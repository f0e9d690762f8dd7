// The layout of --help. tools/packaging/command_help.py parses it to generate the manual pages and the CLI reference,
// so change both together.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

#include "words/own_options.hpp"

namespace coterie::command {

/// Unlike CLI11's formatter, this one shows only an option's first name, and wraps long lines. In a command's footer,
/// each indented line is an example, and each other line is a paragraph.
class help_formatter : public CLI::FormatterBase {
 public:
  explicit help_formatter(bool runs_program) : runs_program_(runs_program) {}

  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode) const override {
    auto page = wrap("", app->get_description()) + "\n" + wrap("Usage: ", name + usage(*app));
    for (const auto& paragraph : footer_lines(*app, false)) page += "\n" + wrap("", paragraph);
    page += sections(argument_rows(*app)) + sections(command_rows(*app)) + sections(option_rows(*app));
    if (app->get_parent() != nullptr)
      page += "\nGlobal options:\n  See 'coterie --help' for --node, --cluster-key, --json and --timeout.\n";
    const auto lines = examples(*app);
    if (!lines.empty()) page += "\nExamples:\n";
    for (const auto& line : lines) page += wrap_example(line);
    return page;
  }

 private:
  static constexpr std::size_t page_width = 80;
  struct row {
    std::string heading, label, text;
  };

  std::string usage(const CLI::App& app) const {
    std::string line = " [OPTIONS]";
    for (const auto* o : own_options(app)) {
      if (!o->get_positional()) continue;
      const auto name = o->get_name() + (o->get_expected_max() > 1 ? "..." : "");
      line += o->get_required() ? " " + name : " [" + name + "]";
    }
    if (runs_program_) return line + " -- COMMAND...";
    return app.get_subcommands(nullptr).empty() ? line : line + " COMMAND";
  }

  std::vector<row> argument_rows(const CLI::App& app) const {
    std::vector<row> all;
    for (const auto* o : own_options(app))
      if (o->get_positional()) all.push_back({"Arguments", o->get_name(), describe(*o)});
    if (runs_program_) all.push_back({"Arguments", "COMMAND", "The program to run, followed by its arguments"});
    return all;
  }

  static std::vector<row> command_rows(const CLI::App& app) {
    std::vector<row> all;
    for (const auto* s : app.get_subcommands(nullptr))
      all.push_back({s->get_group(), s->get_name(), s->get_description()});
    return all;
  }

  static std::vector<row> option_rows(const CLI::App& app) {
    std::vector<row> all;
    for (const auto* o : own_options(app)) {
      if (o->get_positional()) continue;
      auto label = (o == app.get_help_ptr() ? "-h, " : "") + o->get_name();
      if (o->get_items_expected_max() > 0) label += " " + type_of(*o).first;
      // Newer versions of CLI11 name their default group in capitals.
      all.push_back({o->get_group() == "OPTIONS" ? "Options" : o->get_group(), label, describe(*o)});
    }
    return all;
  }

  /// Splits CLI11's "TEXT:{a,b}" or "UINT:INT in [1 - 9]" into a placeholder and the allowed values.
  static std::pair<std::string, std::string> type_of(const CLI::Option& o) {
    const auto type = o.get_type_name();
    const auto list_from = [&](std::size_t start, const char* separator, const char* shown) {
      return CLI::detail::find_and_replace(type.substr(start, type.size() - start - 1), separator, shown);
    };
    if (const auto at = type.find(":{"); at != type.npos)
      return {type.substr(0, at), " [values: " + list_from(at + 2, ",", ", ") + "]"};
    if (const auto at = type.find(" in ["); at != type.npos)
      return {"N", " [range: " + list_from(at + 5, " - ", " to ") + "]"};
    return {type == "INT" || type == "UINT" ? "N" : type, ""};
  }

  static std::string describe(const CLI::Option& o) {
    auto text = o.get_description() + type_of(o).second;
    if (const auto value = o.get_default_str(); !value.empty() && o.get_items_expected_max() > 0)
      text += fmt::format(" [default: {}]", CLI::detail::trim_copy(value, "[]"));
    if (o.get_required() && !o.get_positional()) text += " [required]";
    return text + relation("requires", o.get_needs()) + relation("conflicts with", o.get_excludes());
  }

  static std::string relation(const char* kind, const std::set<CLI::Option*>& others) {
    std::set<std::string> names;
    for (const auto* o : others) names.insert(o->get_name());
    return names.empty() ? "" : fmt::format(" [{}: {}]", kind, fmt::join(names, ", "));
  }

  static std::vector<std::string> footer_lines(const CLI::App& app, bool indented) {
    auto lines = CLI::detail::split(app.get_footer(), '\n');
    std::erase_if(lines, [&](const std::string& line) { return line.empty() || line.starts_with(' ') != indented; });
    return lines;
  }

  /// Returns the command's own examples, or else the first example of each subcommand.
  static std::vector<std::string> examples(const CLI::App& app) {
    auto lines = footer_lines(app, true);
    if (!lines.empty()) return lines;
    for (const auto* s : app.get_subcommands(nullptr))
      if (const auto below = footer_lines(*s, true); !below.empty()) lines.push_back(below.front());
    return lines;
  }

  /// Breaks a long command line before options, with a backslash, so that it can still be pasted into a shell.
  static std::string wrap_example(const std::string& line) {
    const auto at = line.rfind(" --", page_width - 2);
    if (line.size() <= page_width || at == line.npos || at < line.find_first_not_of(' ')) return line + "\n";
    return line.substr(0, at) + " \\\n" + wrap_example("     " + line.substr(at));
  }

  /// Prints the rows under their headings, in the order in which the headings first appear.
  static std::string sections(const std::vector<row>& all) {
    std::size_t width = 0;
    for (const auto& r : all) width = std::max(width, r.label.size());
    std::string text;
    std::set<std::string> printed;
    for (const auto& first : all) {
      if (!printed.insert(first.heading).second) continue;
      text += "\n" + first.heading + ":\n";
      for (const auto& r : all)
        if (r.heading == first.heading) text += wrap(fmt::format("  {:{}}  ", r.label, width), r.text);
    }
    return text;
  }

  /// Appends `text` to `line`, and indents continuation lines by the length of `line`.
  static std::string wrap(std::string line, const std::string& text) {
    const auto indent = line.size();
    std::string done;
    const auto parts = CLI::detail::split(text, ' ');
    std::size_t at = 0;
    for (const auto& word : parts) {
      // A note such as "[default: 5s]" moves to the next line as a whole.
      const auto close = word.starts_with('[') ? text.find(']', at) : text.npos;
      const auto needed = close == text.npos ? word.size() : std::max(word.size(), close + 1 - at);
      if (line.size() > indent && line.size() + 1 + needed > page_width)
        done += std::exchange(line, std::string(indent, ' ')) + "\n";
      line += line.size() > indent ? " " + word : word;
      at += word.size() + 1;
    }
    return done + line + "\n";
  }

  bool runs_program_;
};

}  // namespace coterie::command
