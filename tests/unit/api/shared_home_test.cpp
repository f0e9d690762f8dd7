// The shared home: its mark, its folders, and a node that goes on when it hangs or vanishes.
#include "api/shared_home.hpp"

#include <fstream>
#include <thread>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "catch.hpp"
#include "nodes.hpp"

using namespace coterie;
using namespace coterie::test;
using runtime::home_marker;

namespace fs = std::filesystem;

namespace {

/// A mark that keeps whoever reads it, as the server of a network file system does that is gone.
struct hanging_home {
  temporary_directory at;
  hanging_home() {
    if (::mkfifo((at.path() / ".coterie-home").c_str(), 0600) != 0) throw std::runtime_error("no pipe");
  }
  ~hanging_home() { release(); }
  void release() const {  // whoever waits for a writer has one
    const int fd = ::open((at.path() / ".coterie-home").c_str(), O_RDWR | O_NONBLOCK);
    if (fd >= 0) ::close(fd);
  }
};

}  // namespace

TEST_CASE("all who look see the mark that the first one left") {
  const temporary_directory d;
  const auto p = d.path() / "new" / "home";
  home_marker a(p), b(p), elsewhere(d.path() / "other");
  const auto seen = a.look();
  CHECK(seen.trouble.empty());
  REQUIRE(seen.mark);
  CHECK(b.look() == seen);
  CHECK(a.look() == seen);
  CHECK(elsewhere.look().mark != seen.mark);

  SECTION("many at once") {
    const auto q = d.path() / "many";
    std::vector<home_marker> all(16, home_marker(q));
    std::vector<std::thread> looking;
    for (auto& m : all) looking.emplace_back([&] { eventually([&] { return static_cast<bool>(m.look().mark); }); });
    for (auto& t : looking) t.join();
    for (auto& m : all) CHECK(m.look() == home_marker(q).look());
  }
  SECTION("a mark that stays a part of one is made anew") {
    std::ofstream(p / ".coterie-home") << "0123";
    CHECK(b.look() == engine::shared_home_seen());
    CHECK(b.look() == engine::shared_home_seen());
    b.look();
    CHECK(b.look().mark);
    CHECK(a.look() == b.look());
  }
  SECTION("a mount that is gone gets no mark") {
    fs::remove_all(p);
    CHECK_THAT(a.look().trouble, Catch::Matchers::ContainsSubstring("is missing"));
    CHECK_FALSE(fs::exists(p));
  }
}

TEST_CASE("what is no directory, or can't be written, is trouble and no more") {
  const temporary_directory d;
  std::ofstream(d.path() / "file") << "x";
  for (const fs::path& p : {d.path() / "file", d.path() / "file" / "below", fs::path("/proc/self/none")}) {
    const auto seen = home_marker(p).look();
    CHECK_FALSE(seen.mark);
    CHECK_FALSE(seen.trouble.empty());
  }
}

TEST_CASE("folders are made on first use, and a home that hangs is left alone") {
  const temporary_directory d;
  {
    mailbox<engine::shared_home_seen> told;
    runtime::shared_home h(d.path() / "home", [&](const auto& s) { told.put(s); });
    CHECK(told.take().mark);
    CHECK_FALSE(fs::exists(h.path() / "export"));
    CHECK(*h.folder(shared_folder::exports, patience) == h.path() / "export");
    CHECK(fs::is_directory(h.path() / "export"));
    std::ofstream(h.path() / "data") << "x";
    CHECK(h.folder(shared_folder::data, patience).error().code == errc::unavailable);
    h.stop();
    CHECK(h.folder(shared_folder::data, patience).error().code == errc::closed);
  }
  const hanging_home gone;
  runtime::shared_home h(gone.at, [](const auto&) {});
  CHECK(eventually([&] {  // from its first look on
    const auto made = h.folder(shared_folder::imports, 1s);
    return !made && made.error().code == errc::timeout;
  }));
  CHECK(h.folder(shared_folder::data, 20ms).error().code == errc::timeout);
  CHECK(eventually([&] {
    gone.release();
    return h.folder(shared_folder::caches, 20ms).has_value();
  }));
  CHECK_FALSE(fs::exists(h.path() / "data"));  // nobody waited for it any more
}

TEST_CASE("a node has its homes for life, and folders where there is a shared one") {
  {
    one_node plain;
    CHECK(plain.n.shared_home().empty());
    CHECK(code_of([&] { std::ignore = plain.n.shared_home(shared_folder::data); }) == errc::no_shared_home);
    CHECK(plain.n.data_directory() == plain.home.path() / "a");
  }
  const temporary_directory d;
  const auto before = fs::current_path();
  fs::current_path(d.path());
  one_node w({.others = node_settings().set("shared-home", "shared")});
  fs::current_path(before);
  CHECK(fs::equivalent(w.n.shared_home().parent_path(), d.path()));
  CHECK(w.n.shared_home(shared_folder::caches) == w.n.shared_home() / "caches");
  CHECK(fs::is_directory(d.path() / "shared" / "caches"));
  w.n.stop();
  CHECK(w.n.shared_home().filename() == "shared");
  CHECK(code_of([&] { std::ignore = w.n.shared_home(shared_folder::data); }) == errc::closed);
}

TEST_CASE("a node whose shared home hangs works, and ends in time") {
  const hanging_home gone;
  const auto began = std::chrono::steady_clock::now();
  {
    one_node w({.others = node_settings().set("shared-home", gone.at.path())});
    auto m = w.n.locks().get("x");
    const std::scoped_lock hold(m);
    CHECK(m.held());
    w.n.open_journal("j").append({"t", "m"});
    std::error_code ec;
    w.n.stop(ms(1'000), ec);
    CHECK_FALSE(ec);
  }
  CHECK(std::chrono::steady_clock::now() - began < patience);
}
