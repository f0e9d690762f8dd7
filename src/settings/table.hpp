// Each setting of a node, once. Options, keys of the TOML file, checks, `coterie config`, the sample file, completions
// and manual pages all walk this table. Knows no node, and no syntax.
//
// A new setting is a member (of start_terms when hosts have it, for the size of node_options is fixed; else of
// `values`), a row in table.cpp, and a line where it acts: usually api/core/options.cpp.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coterie/node.hpp"

namespace coterie::settings {

/// What hosts can set, and what only `coterie run` has.
struct values : node_options, start_terms {
  std::string log_level = "info", log_format = "text";
  unsigned job_places = 16;
};

using texts = std::vector<std::string>;
using pairs = std::map<std::string, std::string>;
using member = std::variant<bool values::*, unsigned values::*, unsigned long values::*, ms values::*,
                            std::string values::*, std::filesystem::path values::*, texts values::*, pairs values::*>;

/// Numbers, or the milliseconds of a duration.
struct range {
  std::int64_t least = 0, most = 0, step = 1;
};
/// A text is one of these, or its default. People turn a switch on by naming its one word.
struct one_of {
  std::array<std::string_view, 4> words;
  texts list() const;
};
/// People may give a switch a text instead of `true`, which goes there.
struct or_text {
  std::string_view for_hosts;
  std::string values::*where;
};

struct setting {
  std::string_view name;       ///< the option without its dashes, and the key in the file
  std::string_view for_hosts;  ///< as "node_options::seeds"; empty = only the command has it
  member where;
  std::variant<std::monostate, range, one_of, or_text> may;
  std::string_view since;        ///< the release that brought it
  std::string_view heading;      ///< its section in --help
  std::string_view placeholder;  ///< for its value in --help; empty for flags, numbers and durations
  std::string_view help;         ///< one line, for --help and the sample file
  std::string_view example{};    ///< a TOML value for the sample file; empty = the default
  std::string_view more{};       ///< sentences that only the sample file and its manual page have
};

/// In the order in which people read them.
std::span<const setting> table() noexcept;
/// Returns the name that the setting had before 0.4.0. It remains an alias, and JSON output still uses it.
std::string_view released_name(const setting&) noexcept;
/// Returns the setting with this name or released name, or null.
const setting* find(std::string_view name) noexcept;

/// Calls `f` with that member of `all`.
template <class Values, class F>
decltype(auto) with_value(const setting& s, Values& all, F f) {
  return std::visit([&](auto where) { return f(all.*where); }, s.where);
}

}  // namespace coterie::settings
