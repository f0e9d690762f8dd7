#include "commands/crontab_runner.hpp"

#include <cstddef>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/bytes.hpp"
#include "base/utf8.hpp"
#include "secure/tokens.hpp"

namespace coterie::command {

namespace {

constexpr std::size_t runner_digest_digits = 16;

/// Escapes all control characters, including those that TOML allows but a terminal obeys.
std::string toml_string(std::string_view text) {
  std::string quoted = "\"";
  for (std::size_t at = 0; at < text.size();) {
    const auto begin = at;
    const auto point = next_point(text, at).value();
    if (point == U'"' || point == U'\\')
      quoted += {'\\', text[begin]};
    else if (point == U'\n')
      quoted += "\\n";
    else if (point < 0x20 || (point >= 0x7f && point < 0xa0))
      quoted += fmt::format("\\u{:04x}", static_cast<unsigned>(point));
    else
      quoted += text.substr(begin, at - begin);
  }
  return quoted + '"';
}

std::string toml_key(std::string_view name) {
  constexpr std::string_view bare = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
  return name.find_first_not_of(bare) == name.npos ? std::string(name) : toml_string(name);
}

}  // namespace

std::string runner_name(std::string_view prefix, const crontab_job& job) {
  // No line of a crontab contains a zero byte.
  std::string all = job.user + '\0' + job.script + '\0' + job.input;
  for (const auto& [name, value] : job.variables) all += '\0' + name + '=' + value;
  return fmt::format("{}-{}{}-{}", prefix, job.user.empty() ? "" : job.user + "-", job.program,
                     to_hex(secure::sha_256_of(as_bytes(all))).substr(0, runner_digest_digits));
}

bool is_same_command(std::string_view runner, std::string_view other) {
  return runner.substr(runner.rfind('-') + 1) == other.substr(other.rfind('-') + 1);
}

// A line may contain secrets, so it stays out of the arguments, which every user of the machine can see.
std::string runner_toml(std::string_view name, const crontab_job& job) {
  auto variables = job.variables;
  const auto shell = variables.contains("SHELL") ? variables.at("SHELL") : "/bin/sh";
  variables["COTERIE_COMMAND"] = job.script;
  const std::string script = R"(eval "$COTERIE_COMMAND")";
  std::vector<std::string> command{shell, "-c", script};
  if (!job.input.empty()) {
    variables["COTERIE_STDIN"] = job.input;
    command = {"/bin/sh", "-c", R"(printf %s "$COTERIE_STDIN" | "$0" -c "$1")", shell, script};
  }
  for (auto& word : command) word = toml_string(word);
  auto text = fmt::format("[runner.{}]\ncommand = [{}]\n", toml_key(name), fmt::join(command, ", "));
  if (!job.user.empty()) text += fmt::format("user = {}\n", toml_string(job.user));
  const bool has_home = variables.contains("HOME") && variables.at("HOME").starts_with('/');
  text += fmt::format("directory = {}\n", toml_string(has_home ? variables.at("HOME") : "~"));
  for (const auto& [variable, value] : variables) text += fmt::format("env.{} = {}\n", variable, toml_string(value));
  return text;
}

}  // namespace coterie::command
