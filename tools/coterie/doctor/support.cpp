#include "doctor/support.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <deque>
#include <fstream>
#include <iterator>
#include <system_error>

#include <fcntl.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/version.hpp"
#include "connection/answers.hpp"
#include "doctor/doctor.hpp"
#include "keeper/child_process.hpp"
#include "run/run_notes.hpp"
#include "services/jobs/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

namespace {

constexpr std::uint32_t most_rows = 1'000;
constexpr std::size_t most_events = 5'000, most_explained = 50;

/// Files of the archive, until they are packed.
class folder {
 public:
  explicit folder(std::string name) : name_(std::move(name)) {
    std::error_code ec;
    auto place = (fs::temp_directory_path(ec) / "coterie-debug-XXXXXX").string();
    if (ec || ::mkdtemp(place.data()) == nullptr)
      throw command_error(failed,
                          fmt::format("cannot create a temporary directory ({}): set TMPDIR to a writable directory",
                                      reason(ec ? ec.value() : errno)));
    place_ = place;
    fs::create_directory(place_ / name_);
  }
  ~folder() {
    std::error_code ignored;
    fs::remove_all(place_, ignored);
  }
  folder(const folder&) = delete;

  void add(const std::string& file, const std::string& text) {
    std::ofstream out(place_ / name_ / file, std::ios::binary);
    out << text;
    if (!out.flush())
      throw command_error(failed, fmt::format("cannot write to {}: free space there, or set TMPDIR", place_.string()));
  }
  void add(const std::string& file, const json& j) {
    add(file, j.dump(2, ' ', false, json::error_handler_t::replace) + "\n");
  }
  void missing(const std::string& what, const std::string& why) { missing_ += fmt::format("  {}: {}\n", what, why); }
  const std::string& all_missing() const { return missing_; }
  const fs::path& place() const { return place_; }
  const std::string& name() const { return name_; }

 private:
  const std::string name_;
  fs::path place_;
  std::string missing_;
};

// ---- what the node says --------------------------------------------------------------------------------------------

/// Asks a node that may hang: after the first question without an answer it is left alone.
class questions {
 public:
  questions(client& c, folder& f, ms patience) : node_(c), to_(f), patience_(patience) {}

  template <class Request, class F>
  void ask(const std::string& what, const Request& r, F&& use) {
    if (hangs_) return to_.missing(what, "the node does not answer");
    try {
      use(node_.ask(r, patience_));
    } catch (const command_error& e) {
      hangs_ = e.exit_status() == timed_out || e.exit_status() == no_node;
      to_.missing(what, e.what());
    }
  }
  template <class Request, class Rows>
  void list(const std::string& what, const Request& r, Rows rows) {
    ask(what, r, [&](const auto& l) {
      json all = json::array();
      for (const auto& x : l.*rows) all.push_back(to_json(x));
      to_.add(what + ".json", all);
    });
  }
  void events() {
    if (hangs_) return to_.missing("events", "the node does not answer");
    std::deque<std::string> last;
    const auto until = in(patience_);
    node_.send(wire::follow_events{0, false});
    while (const auto a = node_.next(until)) {
      if (const auto* f = get_if<failure>(&a->what)) return to_.missing("events", f->message);
      if (const auto* e = get_if<wire::event_out>(&a->what)) {
        auto j = to_json(*e);
        j.erase("key");      // of a cache
        j.erase("message");  // of a run
        j.erase("error");    // of a queue's entry
        last.push_back(j.dump(-1, ' ', false, json::error_handler_t::replace) + "\n");
        if (last.size() > most_events) last.pop_front();
      }
      if (a->last) break;
    }
    std::string all;
    for (const auto& l : last) all += l;
    to_.add("events.jsonl", all);
  }

 private:
  client& node_;
  folder& to_;
  const ms patience_;
  bool hangs_ = false;
};

void ask_node(const fs::path& socket, folder& f, ms patience) {
  try {
    client node(socket);
    questions q(node, f, patience);
    q.ask("status", wire::get_status{}, [&](const auto& s) { f.add("status.json", render::to_json(s)); });
    std::vector<std::string> unwell;
    q.ask("members", wire::get_members{}, [&](const wire::member_list& l) {
      f.add("members.json", render::to_json(l));
      for (const auto& m : l.members)
        if (m.state != wire::member_standing::alive && unwell.size() < most_explained) unwell.push_back(m.id.str());
    });
    json why = json::array();
    for (const auto& m : unwell)
      q.ask("why " + m, wire::explain_member{m}, [&](const auto& e) { why.push_back(to_json(e)); });
    f.add("why.json", why);
    const wire::staleness own{};  // a majority may be missing
    q.list("locks", wire::list_locks{"", own, {"", most_rows}}, &wire::lock_list::locks);
    q.list("jobs", wire::list_jobs{"", "", own, {"", most_rows}}, &wire::job_list::jobs);
    q.list("caches", wire::list_caches{}, &wire::cache_list::caches);
    q.events();
  } catch (const command_error& e) {
    f.missing("the node's reports", e.what());
  }
}

// ---- what the machine says -----------------------------------------------------------------------------------------

std::string text_of(const fs::path& file) {
  std::ifstream in(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

void add_machine(folder& f, const looked_at& l) {
  utsname u{};
  ::uname(&u);
  std::string all =
      fmt::format("coterie {}\n{} {} {} {}\n", coterie_version, u.sysname, u.release, u.version, u.machine);
  const auto process = fs::path("/proc") / fmt::format("{}", l.pid);
  std::vector<fs::path> files{"/etc/os-release",    "/proc/uptime",      "/proc/loadavg",        "/proc/meminfo",
                              "/proc/pressure/cpu", "/proc/pressure/io", "/proc/pressure/memory"};
  if (l.pid != 0)
    for (const auto* name : {"limits", "status", "io"}) files.push_back(process / name);
  for (const auto& p : files)
    if (const auto text = text_of(p); !text.empty()) all += fmt::format("\n---- {}\n{}", p.string(), text);
  f.add("machine.txt", all);
  if (l.pid == 0) return;
  // Where each thread waits tells why a node hangs.
  table t({"THREAD", "NAME", "STATE", "WAITS IN"});
  std::error_code ec;
  for (auto it = fs::directory_iterator(process / "task", ec); !ec && it != fs::directory_iterator();
       it.increment(ec)) {
    auto name = text_of(it->path() / "comm");
    if (name.ends_with('\n')) name.pop_back();
    const auto stat = text_of(it->path() / "stat");
    const auto state = stat.rfind(") ");
    t.add({it->path().filename().string(), name, state == stat.npos ? "?" : stat.substr(state + 2, 1),
           text_of(it->path() / "wchan")});
  }
  f.add("threads.txt", t.text());
}

void add_files(folder& f, const fs::path& home) {
  std::error_code ec;
  std::string all;
  for (auto it = fs::recursive_directory_iterator(home, ec); !ec && it != fs::recursive_directory_iterator();
       it.increment(ec)) {
    std::error_code gone;
    if (it->is_regular_file(gone))
      all += fmt::format("{:>12}  {}\n", it->file_size(gone), it->path().lexically_relative(home).string());
  }
  f.add("files.txt", all);
}

/// Keeps only the program of each runner's command: what follows may be secret.
json without_arguments(json settings) {
  for (auto& s : settings)
    if (s["name"].get<std::string>().starts_with("runner."))
      if (auto& command = s["value"]["command"]; command.size() > 1)
        command = {command[0], fmt::format("({} arguments left out)", command.size() - 1)};
  return settings;
}

std::string readme(const folder& f, const looked_at& l) {
  return fmt::format(
      "`coterie debug` collected these files on {} for {}.\n\nstatus, members, why, events    the node's view of "
      "itself and its cluster\nlocks, jobs, caches             at most {} of each, from this node's local "
      "state\nsettings, doctor                its configuration, and the findings of `coterie doctor`\nmachine, "
      "threads, files         versions, limits and kernel; thread states; names and sizes of data files\nlog           "
      "                  the most recent log lines\n\nThe archive omits data that may be secret: cluster keys, job "
      "parameters and output, runners' arguments and\nenvironment, journal and queue entries and their errors, "
      "messages, and cache keys and values. It does contain\nthe names of nodes, locks, jobs, queues and caches, "
      "addresses and tags. Review it before you share it.\n\nMissing:\n{}",
      rfc3339(wall_now()), l.options.name, most_rows, f.all_missing().empty() ? "  nothing\n" : f.all_missing());
}

// ---- the archive ---------------------------------------------------------------------------------------------------

std::string plain(std::string name) {
  std::replace_if(
      name.begin(), name.end(),
      [](unsigned char c) { return c < 0x80 && std::isalnum(c) == 0 && c != '.' && c != '_'; }, '-');
  return name;
}

void pack(const folder& f, const std::string& file) {
  const int out = ::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (out < 0)
    throw command_error(failed, errno == EEXIST ? fmt::format("{} already exists: choose another file name", file)
                                                : fmt::format("{} can't be written ({}): choose another file name",
                                                              file, reason(errno)));
  int status = -1;
  std::string why = "tar failed";
  try {
    const auto end =
        child_process({.command = {"tar", "-czf", "-", "-C", f.place().string(), f.name()}, .output = out}).wait();
    if (end.start_error) throw *end.start_error;
    status = end.exit_status();
  } catch (const command_error& e) {
    why = e.what();
  }
  const bool whole = status == 0 && ::fsync(out) == 0;
  ::close(out);
  if (whole) return;
  ::unlink(file.c_str());
  throw command_error(failed, why + ": check that tar and gzip are installed, and that the disk has free space");
}

}  // namespace

int pack_for_support(const common& c, const run_options& said, const std::string& given) {
  looked_at l;
  std::string unknown;
  try {
    l = locate(c, said);
  } catch (const command_error& e) {
    if (e.exit_status() == wrong_usage && said.given.empty()) throw;  // which of several?
    unknown = e.what();
    l.has_settings = false;
  }
  l.options = in_force(l.options);
  auto now = rfc3339(wall_now()).substr(0, 19);
  std::erase_if(now, [](char x) { return x == ':' || x == '-'; });
  const auto name = fmt::format("coterie-{}-{}", plain(l.options.name), now);
  const auto file = given.empty() ? name + ".tar.gz" : expand_home(given);
  if (::access(file.c_str(), F_OK) == 0)
    throw command_error(failed, fmt::format("{} already exists: choose another file name", file));

  folder f(name);
  if (!unknown.empty()) f.missing("the node and its settings", unknown);
  if (!l.socket.empty()) ask_node(l.socket, f, std::min(c.timeout, ms(3'000)));
  if (l.has_settings)
    f.add("settings.json", without_arguments(to_json(l.options)));
  else if (unknown.empty())
    f.missing("settings", missing_settings(l));
  const auto found = l.has_settings || !l.node.empty() ? examine(l, c.timeout) : check_machine(l);
  f.add("doctor.json", to_json(found));
  add_machine(f, l);
  if (!l.home.empty()) {
    add_files(f, l.home);
    const auto log = run_notes{l.home}.log();
    if (log.empty())
      f.missing("log", "this node keeps no log file: see the service manager (journalctl) or the application's log");
    f.add("log.txt", log);
  } else {
    f.missing("log, files", "the node's data directory is not known, or it has none: specify it with --data");
  }
  f.add("README.txt", readme(f, l));
  pack(f, file);
  if (c.as_json)
    print(json{{"file", file}, {"missing", !f.all_missing().empty()}});
  else
    print_text(
        fmt::format("{}\n{}", file, f.all_missing().empty() ? "" : "missing from the archive:\n" + f.all_missing()));
  return ok;
}

}  // namespace coterie::command
