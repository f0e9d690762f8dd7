// Snapshots that an embedded node saves, in C++ and C.
#include <filesystem>
#include <iterator>
#include <string>
#include <vector>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

std::size_t files_in(const std::filesystem::path& directory) {
  return static_cast<std::size_t>(std::distance(std::filesystem::directory_iterator(directory), {}));
}

/// Returns the keys of the cluster that the snapshot restores.
std::vector<coterie::kv_entry> keys_of_snapshot(const std::filesystem::path& file) {
  const temporary_directory home;
  coterie::restore_snapshot(file, {.local_home = home / "copy", .name = "copy", .advertise = "127.0.0.1:1"});
  auto copy = start_node("copy", home, {});
  REQUIRE(copy.wait_ready(patience));
  return copy.kv().list().entries;
}

}  // namespace

TEST_CASE("a snapshot that a node saves can be restored, and replaces no file") {
  using coterie::errc;
  namespace fs = std::filesystem;
  const temporary_directory backups;
  const auto file = backups / "snapshot";
  one_node c;
  const std::string large(1'000'000, 'x');
  for (int i = 0; i < 10; ++i) c.n.kv().put(std::to_string(i), large);  // These need several pages.
  const auto saved = c.n.save_snapshot(file);
  CHECK((saved.size() == fs::file_size(file) && saved.index() >= 10 && saved.cluster_id().size() == 32));
  CHECK(fs::status(file).permissions() == (fs::perms::owner_read | fs::perms::owner_write));

  const auto error_at = [&](const fs::path& path) {
    std::error_code ec;
    c.n.save_snapshot(path, ec);
    return ec;
  };
  CHECK(error_at(file) == errc::exists);
  CHECK(error_at(backups / "missing/snapshot") == errc::not_found);
  CHECK(error_at("") == errc::bad_argument);
  mailbox<std::error_code> in_callback;
  const auto watch = c.n.watch_members([&](const auto&) { in_callback.put(error_at(backups / "other")); });
  CHECK(in_callback.take() == errc::in_callback);
  c.n.stop();
  CHECK(error_at(backups / "other") == errc::closed);
  CHECK(files_in(backups) == 1);

  const auto keys = keys_of_snapshot(file);
  CHECK((keys.size() == 10 && keys.back().value == large));
}

TEST_CASE("C saves a snapshot, without a quorum only a stale one, and leaves no partial file") {
  const temporary_directory backups;
  two_languages w;
  const auto save = [&](const char* name, int stale) {
    return coterie_node_save_snapshot(w.n, (backups / name).c_str(), stale);
  };
  w.other.n.kv().put("k", "v");
  const auto saved = succeeds(save("current", 0));
  CHECK(coterie_call_number(saved.get()) > 0);
  CHECK(coterie_call_item(saved.get(), 0)->number == std::filesystem::file_size(backups / "current"));
  CHECK((end_of(save("current", 0)) == COTERIE_EXISTS && is_told("current already exists")));
  CHECK(end_of(coterie_node_save_snapshot(w.n, nullptr, 0)) == COTERIE_BAD_ARGUMENT);

  w.other.n.stop(0ms);
  succeeds(save("stale", 1));
  const c_call cancelled(save("cancelled", 0)), interrupted(save("interrupted", 0));
  REQUIRE(eventually([&] { return files_in(backups); }, 4));
  coterie_call_cancel(cancelled.get());
  CHECK(coterie_call_wait(cancelled.get()) == COTERIE_CANCELLED);
  REQUIRE(coterie_node_stop(w.n, 0) == COTERIE_OK);
  CHECK(coterie_call_wait(interrupted.get()) == COTERIE_CLOSED);
  CHECK(end_of(save("late", 1)) == COTERIE_CLOSED);
  CHECK(eventually([&] { return files_in(backups); }, 2));
  CHECK(keys_of_snapshot(backups / "stale").at(0).key == "k");
}
