// Snapshots of the cluster's state as files, and new clusters made of them. It does not know the format of the files.
#include <array>
#include <cerrno>
#include <fstream>
#include <optional>
#include <string>
#include <thread>

#include <unistd.h>

#include <fmt/format.h>

#include "api/snapshot_stream.hpp"
#include "base/address.hpp"
#include "base/shell_word.hpp"
#include "commands.hpp"
#include "coterie/backup.hpp"
#include "run/settings.hpp"
#include "services/snapshots/protocol.hpp"
#include "shell/new_file.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

new_home new_home_of(const backup_options& o) {
  if (o.config.empty()) {
    if (o.data.empty() || o.name.empty())
      throw command_error(wrong_usage, fmt::format("{} is required: pass --data and --name, or else --config",
                                                   o.data.empty() ? "--data" : "--name"));
    return {o.data, o.name, o.bind, o.cluster};
  }
  run_options given;
  given.config = o.config;
  const auto node = in_force(configured(given));
  if (node.local_home.empty())
    throw command_error(wrong_usage,
                        fmt::format("{} does not set data: set it there, or pass --data and --name instead", o.config));
  return {node.local_home, node.name, node.advertise, node.cluster};
}

std::string run_arguments(const backup_options& o, const restored& r) {
  if (!o.config.empty()) return "--config " + shell_word(o.config);
  const auto at = address::parse(o.bind);
  return fmt::format("--name {0} --cluster {1} --bind {2} --seeds {2} --data {3}{4}", shell_word(o.name),
                     shell_word(r.cluster), shell_word(o.bind), shell_word(o.data),
                     at && at->is_loopback() ? "" : " --key FILE");
}

int tell(const common& c, const backup_options& o, const new_home& first, const restored& r,
         const json& more = json::object()) {
  if (c.as_json) {
    json all{{"cluster", r.cluster},
             {"cluster_id", r.cluster_id},
             {"index", r.index},
             {"warning", or_null(r.warning)},
             {"lost_jobs", r.lost_jobs}};
    all.update(more);
    print(all);
    return ok;
  }
  if (!r.warning.empty()) print_text(fmt::format("{} {}\n", paint(colour::yellow, "warning:"), r.warning));
  print_text(
      fmt::format("{0} holds the first node of a new cluster {1} ({2}), with the state after entry {3}\n"
                  "for an embedded or managed node, start the application with {4}\n"
                  "for a standalone node, start it with: coterie run {5}\n"
                  "then start the other nodes with empty data directories, and with {6} among their seeds\n",
                  first.local_home.string(), r.cluster, r.cluster_id, r.index,
                  o.config.empty() ? "this directory as its data setting" : "its settings unchanged",
                  run_arguments(o, r), first.advertise));
  return ok;
}

void print_summary(const common& c, const backup_options& o, const detail::snapshot_summary& s) {
  if (c.as_json)
    print(json{{"file", o.file},
               {"cluster", s.cluster},
               {"cluster_id", s.cluster_id},
               {"index", s.index},
               {"keys", s.keys},
               {"bytes", s.size}});
  else
    print_text(fmt::format("saved the state of cluster {} up to log entry {} in {} ({} bytes)\n", s.cluster, s.index,
                           o.file, s.size));
}

/// Unlike print_text(), this fails if the reader is gone, because the backup is then incomplete.
void write_to_standard_output(byte_view data) {
  if (!write_fully(STDOUT_FILENO, data))
    throw command_error(failed, fmt::format("the snapshot can't be written to standard output ({}): check the file "
                                            "or the program that receives it",
                                            reason(errno)));
}

/// Returns a path that leads to standard input. A socket cannot be opened by its path, and neither can another user's
/// pipe or file, as under sudo. A thread then copies the input into a new pipe, which takes its place.
std::string path_of_standard_input() {
  constexpr auto path = "/dev/stdin";
  char nothing = 0;
  const bool is_readable = ::read(STDIN_FILENO, &nothing, 0) == 0;
  if (is_readable && std::ifstream(path)) return path;
  const int input = is_readable ? ::dup(STDIN_FILENO) : -1;
  std::array<int, 2> ends{};
  if (input < 0 || ::pipe(ends.data()) != 0 || ::dup2(ends[0], STDIN_FILENO) < 0)
    throw command_error(failed, fmt::format("standard input cannot be read ({}): specify a file name", reason(errno)),
                        errc::bad_argument);
  ::close(ends[0]);
  std::thread([input, output = ends[1]] {
    std::array<std::byte, 1 << 16> buffer{};
    for (ssize_t n = 0; (n = TEMP_FAILURE_RETRY(::read(input, buffer.data(), buffer.size()))) > 0;)
      if (!write_fully(output, byte_view(buffer).first(static_cast<std::size_t>(n)))) break;
    ::close(output);
  }).detach();
  return path;
}

}  // namespace

int cluster_snapshot(const common& c, const backup_options& o) {
  std::optional<new_file> file;
  if (o.file != "-")
    file.emplace(o.file);
  else if (stdout_is_terminal())
    throw command_error(wrong_usage, "a snapshot is binary data: redirect standard output, or specify a file name");
  auto node = c.connect();
  const auto read_page = [&](const wire::read_snapshot& r) { return node.ask(r, c.patience()); };
  const auto write_frame = [&](byte_view frame) {
    if (file)
      file->write(frame);
    else
      write_to_standard_output(frame);
    return result<void>();
  };
  const auto summary = detail::stream_snapshot(o.stale, read_page, write_frame).value();  // Both functions throw.
  if (!file) return ok;
  file->finish();
  print_summary(c, o, summary);
  return ok;
}

int cluster_restore(const common& c, const backup_options& o) {
  try {
    const auto first = new_home_of(o);
    return tell(c, o, first, restore_snapshot(o.file == "-" ? path_of_standard_input() : o.file, first));
  } catch (const error& e) {
    raise(e);
  }
}

int cluster_recover(const common& c, const backup_options& o) {
  try {
    const auto first = new_home_of(o);
    json left_out{{"skipped", json::array()}, {"omitted", json::array()}};
    const auto on_entry = [&](const recovery_entry& e) {
      if (e.action == recovery_action::apply) {
        if (o.verbose) complain(fmt::format("applying log entry {} of term {}", e.index, e.term));
        return;
      }
      const auto* verb = e.action == recovery_action::skip ? "skipped" : "omitted";
      if (c.as_json)
        left_out[verb].push_back(json{{"index", e.index}, {"term", e.term}, {"bytes", e.bytes}});
      else
        print_text(fmt::format("{} log entry {} of term {} ({} bytes)\n", verb, e.index, e.term, e.bytes));
    };
    const auto made = recover_from_home(o.from, first, {o.before, on_entry});
    return tell(c, o, first, made, left_out);
  } catch (const error& e) {
    raise(e);
  }
}

}  // namespace coterie::command
