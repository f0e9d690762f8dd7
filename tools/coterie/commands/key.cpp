// The keys of a cluster: made, looked at, and changed on all nodes. The file is for its owner alone, wherever it came
// from.
#include <array>
#include <cerrno>
#include <ctime>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/time_text.hpp"
#include "commands.hpp"
#include "connection/client.hpp"
#include "secure/algorithms.hpp"
#include "secure/key_edit.hpp"
#include "secure/key_file.hpp"
#include "secure/keyring.hpp"
#include "shell/new_file.hpp"
#include "shell/output.hpp"
#include "shell/synced.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

void write_all(int fd, std::string_view text, const std::string& where) {
  if (!write_fully(fd, as_bytes(text))) throw command_error(failed, fmt::format("{}: {}", where, reason(errno)));
}

secret_text read_keys_given(const std::string& file) {
  if (file != "-") {
    auto text = secure::read_keys(expand_home(file));
    if (!text) throw command_error(failed, text.error().message, text.error().code);
    return std::move(*text);
  }
  const secure::secret_memory memory(64u << 10);
  std::size_t size = 0;
  for (const auto all = memory.all(); size < all.size();) {
    const auto n = ::read(STDIN_FILENO, all.data() + size, all.size() - size);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) throw command_error(failed, fmt::format("standard input: {}", reason(errno)));
    if (n == 0) break;
    size += static_cast<std::size_t>(n);
  }
  return secret_text(as_text(memory.all().first(size)));
}

/// `so`: what is told of a member where there was nothing to do.
int change_all(const common& c, const wire::change_keys& what, const char* so) {
  constexpr std::array words{"done", "already", "refused"};  // of key_outcome
  const auto r = c.connect().ask(what, c.patience());
  json all = json::array();
  table t({"NODE", "OUTCOME"});
  bool good = true;
  for (const auto& n : r.nodes) {
    const char* said = words.at(static_cast<std::size_t>(n.outcome));
    good &= n.outcome != wire::key_outcome::refused;
    all.push_back({{"node", n.node}, {"outcome", said}, {"why", or_null(n.why)}});
    t.add({n.node, !n.why.empty() ? n.why : n.outcome == wire::key_outcome::already ? so : said});
  }
  if (c.as_json)
    print(all);
  else
    print_text(t.text());
  return good ? ok : failed;
}

}  // namespace

std::string new_key_file_text() {
  return fmt::format("# A coterie cluster key, generated on {}. Every node needs it. Keep it secret.\n{}\n",
                     utc_day(wall_now()), secure::new_key());
}

int key_generate(const common&, const std::string& file) {
  if (const auto able = secure::check_algorithms(); !able)
    throw command_error(failed, able.error().message, able.error().code);
  const auto text = new_key_file_text();
  if (!file.empty()) {
    const auto path = expand_home(file);
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
      throw command_error(
          failed, errno == EEXIST
                      ? fmt::format("{} exists, and a key file is never overwritten: choose another file name", path)
                      : fmt::format("{}: {}", path, reason(errno)));
    write_all(fd, text, path);
    if (::fsync(fd) != 0 && errno != EINVAL) throw command_error(failed, fmt::format("{}: {}", path, reason(errno)));
    ::close(fd);
    sync_name(path);
    return ok;
  }
  // As in `coterie key generate > cluster.key`, where the shell made a file that all may read.
  struct stat about {};
  if (::fstat(STDOUT_FILENO, &about) == 0 && S_ISREG(about.st_mode) && ::fchmod(STDOUT_FILENO, 0600) != 0)
    throw command_error(failed, fmt::format("cannot restrict the key file's permissions: {}", reason(errno)));
  write_all(STDOUT_FILENO, text, "standard output");
  return ok;
}

/// Before the next step of a change all members have to have it. Of those that are away it is what they said last.
int keys_of_members(const common& c) {
  const auto list = c.connect().ask(wire::get_members{}, c.patience());
  json all = json::array();
  table t({"NODE", "STATE", "ENCRYPTS WITH", "UNDERSTANDS ALSO"});
  for (const auto& m : list.members) {
    if (m.state == wire::member_standing::left) continue;
    const auto first = m.keys.substr(0, m.keys.find(' '));
    const auto others = m.keys.size() > first.size() ? m.keys.substr(first.size() + 1) : "";
    const std::string state(to_string(m.state));
    all.push_back({{"node", m.name}, {"state", state}, {"sends", or_null(first)}, {"understands", or_null(others)}});
    t.add({m.name, state, first.empty() ? "-" : first, others.empty() ? "-" : others});
  }
  if (c.as_json)
    print(all);
  else
    print_text(t.text());
  return ok;
}

int key_list(const common& c, const std::string& file) {
  if (file.empty()) return keys_of_members(c);
  const auto keys = secure::load_keys(expand_home(file), "");
  if (!keys) throw command_error(failed, keys.error().message, keys.error().code);
  json all = json::array();
  table t({"KEY", "USE"});
  for (std::size_t i = 0; i < (*keys)->size(); ++i) {
    const auto id = (*keys)->id(i).str();
    all.push_back({{"key", id}, {"sends", i == 0}});
    t.add({id, i == 0 ? "encrypts, and is understood" : "is understood"});
  }
  if (c.as_json)
    print(all);
  else
    print_text(t.text());
  return ok;
}

int key_install(const common& c, const std::string& file) {
  const auto text = read_keys_given(file);
  const auto where = file == "-" ? "standard input" : file;
  if (const auto keys = secure::keyring::parse(text.view(), ""); !keys)
    throw command_error(failed, fmt::format("{}: {}", where, keys.error().message), keys.error().code);
  const auto alone = secure::with_keys("", text.view());  // without its comments
  return change_all(c, {{wire::key_change::install, *alone, ""}}, "already there");
}

namespace {

/// The message omits the argument, which may be the key itself.
void check_key_name(std::string_view name) {
  if (name.size() != secure::key_id().str().size() || name.find_first_not_of("0123456789abcdefABCDEF") != name.npos)
    throw command_error(wrong_usage, "name the key by its six hexadecimal digits, as coterie key list shows them");
}

}  // namespace

int key_use(const common& c, const std::string& name, bool force) {
  check_key_name(name);
  return change_all(c, {{wire::key_change::use, {}, name}, force}, "already in use");
}

int key_remove(const common& c, const std::string& name) {
  check_key_name(name);
  return change_all(c, {{wire::key_change::remove, {}, name}}, "has no such key");
}

}  // namespace coterie::command
