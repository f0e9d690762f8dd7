// Tokens of the HTTP API from the shell. A token is made here: the node gets its hash alone.
#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text_encoding.hpp"
#include "commands.hpp"
#include "secure/safe_file.hpp"
#include "secure/tokens.hpp"
#include "services/tokens/protocol.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

std::string read_token_file(const std::string& file) {
  std::array<std::byte, 1'024> all{};
  if (file == "-") return read_standard_input("token", all.size());
  const auto size = secure::read_public(expand_home(file), all);
  if (!size) throw command_error(wrong_usage, fmt::format("{}: {}", file, size.error().message));
  return std::string(as_text(std::span(all).first(*size)));
}

/// Ignores surrounding white space.
std::string token_in_file(const token_options& o) {
  const std::string source = o.from == "-" ? "standard input" : o.from;
  const auto content = decode_text(read_token_file(o.from));
  if (!content) throw command_error(wrong_usage, fmt::format("{}: {}", source, content.error().message));
  std::string_view text = *content;
  constexpr std::string_view space = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(space), text.size()));
  text = text.substr(0, text.find_last_not_of(space) + 1);
  if (secure::id_in_token(text) != o.id)
    throw command_error(wrong_usage, fmt::format("{} does not contain a token that matches the given token name: "
                                                 "expected cot_{}_ followed by 32 to 256 random letters and digits",
                                                 source, o.id));
  return std::string(text);
}

}  // namespace

int token_add(const common& c, const token_options& o) {
  const auto token = o.from.empty() ? secure::new_token(o.id) : token_in_file(o);
  const auto role = std::ranges::find(render::role_names, o.role) - render::role_names.begin();
  const machine::token_record record{o.id, secure::hash_of_token(token), static_cast<machine::role>(role), o.names,
                                     o.lasts ? wall_now() + *o.lasts : wall_time()};
  c.connect().ask(wire::add_token{record}, c.patience());
  auto j = to_json(record);
  if (o.from.empty()) j["token"] = token;
  if (c.as_json)
    print(j);
  else
    print_text(o.from.empty() ? token + "\n" : fmt::format("{} may {}\n", o.id, o.role));
  return ok;
}

int token_list(const common& c) {
  const auto all = c.connect().ask(wire::list_tokens{}, c.patience()).tokens;
  auto list = json::array();
  table t({"TOKEN", "ROLE", "NAMES", "ENDS"});
  for (const auto& one : all) {
    list.push_back(to_json(one));
    t.add({one.id, list.back()["role"], one.names.empty() ? "all" : fmt::format("{}", fmt::join(one.names, ", ")),
           one.ends == wall_time() ? "never" : human(std::chrono::floor<std::chrono::seconds>(one.ends))});
  }
  c.as_json ? print(list) : print_text(t.text());
  return ok;
}

int token_remove(const common& c, const std::string& id) {
  c.connect().ask(wire::remove_token{id}, c.patience());
  c.as_json ? print({{"id", id}, {"removed", true}}) : print_text(fmt::format("{} is removed\n", id));
  return ok;
}

}  // namespace coterie::command
