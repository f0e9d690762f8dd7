#include "runtime/rejoining.hpp"

#include <system_error>

#include <fmt/format.h>

#include "runtime/start.hpp"
#include "store/directory.hpp"

namespace coterie::runtime {

namespace {
constexpr const char* rejoin_link = "rejoining";
}

// The link comes first, because it needs no space on a full disk. The database moves before the other files, which mean
// nothing without it. A crash therefore leaves either the whole store or none.
result<void> begin_rejoin(const std::filesystem::path& home, cluster_id former) {
  namespace fs = std::filesystem;
  const fs::path parent = "given-up";
  const auto name = former ? former.str() : "unknown";
  std::error_code ec;
  auto target = parent / name;
  for (int n = 2; fs::exists(home / target / "db", ec); ++n) target = parent / fmt::format("{}.{}", name, n);
  const auto to = home / target;
  fs::remove(home / rejoin_link, ec);
  if (!ec) fs::create_directory_symlink(target, home / rejoin_link, ec);
  if (!ec) fs::create_directories(to, ec);
  if (!ec) fs::permissions(home / parent, fs::perms::owner_all, ec);
  const auto sync = [&] { return sync_directory(to) && sync_directory(to.parent_path()) && sync_directory(home); };
  if (!ec && !sync()) ec = make_error_code(std::errc::io_error);
  if (!ec) fs::rename(home / "db", to / "db", ec);
  for (const auto* file : store_files)
    if (!ec && fs::exists(home / file, ec)) fs::rename(home / file, to / file, ec);
  if (!ec && !sync()) ec = make_error_code(std::errc::io_error);
  if (!ec) return {};
  return fail(errc::unavailable, fmt::format("the node's previous data cannot be moved to {} ({}): check that "
                                             "directory, and start the node again; {}",
                                             to.string(), ec.message(), advice_for_full_disk(home / "db")));
}

std::optional<std::filesystem::path> pending_rejoin(const std::filesystem::path& home) {
  std::error_code ec;
  const auto target = std::filesystem::read_symlink(home / rejoin_link, ec);
  // Whatever the link says, nothing outside of `given-up` is ever deleted.
  return ec ? std::nullopt : std::optional(home / "given-up" / target.filename());
}

// The path comes last, so that it can be copied.
std::string advice_for_full_disk(const std::filesystem::path& previous) {
  return fmt::format("if the disk is full, check that the other nodes have a quorum, and then move away or delete {}",
                     previous.string());
}

wire::condition rejoin_condition(const std::filesystem::path& previous) {
  return wire::make_condition(
      "rejoining", "the node has not caught up yet, and keeps its previous data until then",
      "if the cluster has lost its quorum for good, coterie cluster recover can read that data; " +
          advice_for_full_disk(previous));
}

std::string complete_rejoin(const std::filesystem::path& home, cluster_id joined) {
  const auto previous = pending_rejoin(home).value_or(std::filesystem::path());
  const bool is_obsolete = joined && previous.filename().string().starts_with(joined.str());
  std::error_code ec;
  if (is_obsolete) std::filesystem::remove_all(previous, ec);
  std::filesystem::remove(home / "given-up", ec);  // This fails unless it is empty.
  std::filesystem::remove(home / rejoin_link, ec);
  if (!std::filesystem::exists(previous, ec)) return "this node has caught up, and its previous data was deleted";
  return fmt::format("this node has caught up, and its previous data stays in {} until you delete it",
                     previous.string());
}

}  // namespace coterie::runtime
