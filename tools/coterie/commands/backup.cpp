// Snapshots of the cluster's state as files, and new clusters made of them. Knows the file, which is the node's answers
// frame by frame, not what is in them.
#include <cerrno>
#include <optional>

#include <unistd.h>

#include <fmt/format.h>

#include "base/address.hpp"
#include "commands.hpp"
#include "coterie/backup.hpp"
#include "services/snapshots/protocol.hpp"
#include "shell/new_file.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

new_home new_home_of(const backup_options& o) { return {o.data, o.name, o.bind, o.cluster}; }

int tell(const common& c, const backup_options& o, const restored& r) {
  if (c.as_json) {
    print(json{
        {"cluster", r.cluster}, {"cluster_id", r.cluster_id}, {"index", r.index}, {"warning", or_null(r.warning)}});
    return ok;
  }
  if (!r.warning.empty()) print_text(fmt::format("{} {}\n", paint(colour::yellow, "warning:"), r.warning));
  const auto at = address::parse(o.bind);
  const bool stays_here = at && at->is_loopback();
  print_text(
      fmt::format("{} holds the first node of a new cluster {} ({}), with the state after entry {}\n"
                  "start it with: coterie run --name {} --cluster {} --bind {} --seeds {} --data {}{}\n"
                  "and the others with the same --seeds and empty directories\n",
                  o.data, r.cluster, r.cluster_id, r.index, o.name, r.cluster, o.bind, o.bind, o.data,
                  stays_here ? "" : " --key FILE"));
  return ok;
}

void print_summary(const common& c, const backup_options& o, const wire::snapshot_page& last, std::size_t keys,
                   std::size_t size) {
  if (c.as_json)
    print(json{{"file", o.file},
               {"cluster", last.cluster},
               {"cluster_id", last.id.str()},
               {"index", last.index.value},
               {"keys", keys},
               {"bytes", size}});
  else
    print_text(fmt::format("{}: cluster {} after entry {}, {} keys, {:.1f} MiB\n", o.file, last.cluster,
                           last.index.value, keys, static_cast<double>(size) / (1 << 20)));
}

/// Unlike print_text(), this fails if the reader is gone, because the backup is then incomplete.
void write_to_standard_output(byte_view data) {
  if (!write_fully(STDOUT_FILENO, data))
    throw command_error(failed, fmt::format("the snapshot can't be written to standard output ({}): check the file "
                                            "or the program that receives it",
                                            reason(errno)));
}

}  // namespace

int cluster_snapshot(const common& c, const backup_options& o) {
  std::optional<new_file> file;
  if (o.file != "-")
    file.emplace(o.file);
  else if (stdout_is_terminal())
    throw command_error(wrong_usage, "a snapshot is binary data: redirect standard output, or specify a file name");
  auto node = c.connect();
  wire::read_snapshot next{0, {}, o.stale};
  std::size_t keys = 0, size = 0;
  for (std::uint64_t number = 1;; ++number) {
    const auto page = node.ask(next, c.patience());
    const auto frame = wire::encode(number, page, !page.more);
    if (file)
      file->write(frame);
    else
      write_to_standard_output(frame);
    keys += page.items.size();
    size += frame.size();
    if (!page.more) {
      if (!file) return ok;
      file->finish();
      print_summary(c, o, page, keys, size);
      return ok;
    }
    next.view = page.view;
    next.from = page.items.back().first;
    next.from.push_back(std::byte{0});
  }
}

int cluster_restore(const common& c, const backup_options& o) {
  try {
    return tell(c, o, restore_snapshot(o.file == "-" ? "/dev/stdin" : o.file, new_home_of(o)));
  } catch (const error& e) {
    raise(e);
  }
}

int cluster_recover(const common& c, const backup_options& o) {
  try {
    return tell(c, o, recover_from_home(o.from, new_home_of(o)));
  } catch (const error& e) {
    raise(e);
  }
}

}  // namespace coterie::command
