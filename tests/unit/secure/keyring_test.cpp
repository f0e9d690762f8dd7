// Key files as people make, copy and save them, and who may read them.
#include "secure/keyring.hpp"

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <set>

#include <sys/stat.h>
#include <unistd.h>

#include "secure/key_file.hpp"
#include "secure/safe_file.hpp"
#include "support/catch.hpp"

using namespace coterie;
using namespace coterie::secure;

namespace {

const std::string one = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";
const std::string two = "ffeeddccbbaa99887766554433221100ffeeddccbbaa99887766554433221100";

std::shared_ptr<const keyring> ring(const std::string& text, const std::string& cluster = "c") {
  auto r = keyring::parse(text, cluster);
  INFO((r ? "" : r.error().message));
  REQUIRE(r);
  return *r;
}
std::string refusal(const std::string& text) {
  const auto r = keyring::parse(text, "c");
  REQUIRE_FALSE(r);
  return r.error().message;
}

}  // namespace

TEST_CASE("a key is the same however its file was saved") {
  const auto id = ring(one)->id(0);
  CHECK(id.str().size() == 6);
  for (const std::string& text : std::initializer_list<std::string>{
           one + "\n", one + "\r\n", "\xef\xbb\xbf" + one + "\r\n\r\n", "# our cluster\n\n  " + one + "  # since May\n",
           "00112233445566778899AABBCCDDEEFF00112233445566778899AABBCCDDEEFF\n",
           std::string("ABEiM0RVZneImaq7zN3u/wARIjNEVWZ3iJmqu8zd7v8=\n")}) {
    INFO(text);
    CHECK(ring(text)->size() == 1);
    CHECK(ring(text)->id(0) == id);
  }
}

TEST_CASE("the first key is used, all are known, and one that is there twice counts once") {
  const auto r = ring(two + "\n" + one + "\n" + two + "\n");
  REQUIRE(r->size() == 2);
  CHECK(r->id(0) == ring(two)->id(0));
  CHECK(r->find(ring(one)->id(0)) == 1u);
  CHECK_FALSE(r->find(ring(new_key())->id(0)));
}

TEST_CASE("each use, each cluster and each key has secrets of its own") {
  const auto here = ring(one + "\n" + two), there = ring(one, "other");
  const auto text = [](byte_view b) { return to_hex(b); };
  const std::set<std::string> all{text(here->for_datagrams(0)),
                                  text(here->for_streams(0)),
                                  text(here->for_datagrams(1)),
                                  text(here->for_streams(1)),
                                  text(there->for_datagrams(0)),
                                  text(there->for_streams(0)),
                                  one};
  CHECK(all.size() == 7);
}

TEST_CASE("what is no key file is refused with the reason, and without its text") {
  CHECK(refusal("") == "the file has no key: make one with coterie key generate");
  CHECK(refusal("# nothing\n\n") == "the file has no key: make one with coterie key generate");
  CHECK(refusal("\n" + one.substr(1)) ==
        "line 2 is not a valid key: a key has 64 hexadecimal digits, and this line has 63 characters");
  CHECK(refusal(one.substr(1) + "x").find(one.substr(1, 8)) == std::string::npos);
  CHECK(refusal("ABEiM0RVZneImaq7zN3u/wARIjNEVWZ3iJmqu8zd7w==").starts_with("line 1 is not a valid key"));
  CHECK(refusal(std::string("\xff\xfe"
                            "0\0"
                            "0\0",
                            6))
            .starts_with("the file is not plain text"));
  std::string many;
  for (std::size_t i = 0; i < max_keys; ++i) many += new_key() + "\n";
  CHECK(ring(many)->size() == max_keys);
  CHECK(refusal(many + one) == "the file has more than 8 keys: remove old ones");
}

TEST_CASE("keys are in memory that no core file and no child process has", "[native]") {
  const auto keys = ring(one);
  const auto at = reinterpret_cast<std::uintptr_t>(keys->for_streams(0).data());
  std::ifstream maps("/proc/self/smaps");
  std::string flags;
  bool here = false;
  for (std::string line; std::getline(maps, line);) {
    std::uintptr_t from = 0, to = 0;
    if (std::sscanf(line.c_str(), "%lx-%lx ", &from, &to) == 2) here = from <= at && at < to;
    if (here && line.starts_with("VmFlags:")) flags = line + " ";
  }
  CHECK(flags.find(" dd ") != std::string::npos);  // not dumped
  CHECK(flags.find(" wf ") != std::string::npos);  // wiped at a fork
}

TEST_CASE("a key file is for its owner alone, and a change of it is seen") {
  std::string path = "/tmp/coterie-key-XXXXXX";
  const int fd = ::mkstemp(path.data());
  REQUIRE(fd >= 0);
  ::close(fd);
  std::ofstream(path) << one << "\n";
  const auto loaded = load_keys(path, "c");
  REQUIRE(loaded);
  CHECK((*loaded)->id(0) == ring(one)->id(0));
  const auto mark = mark_of(path);
  CHECK(mark == mark_of(path));
  const bool root = ::geteuid() == 0;
  if (root) REQUIRE(::chown(path.c_str(), 0, 54'321) == 0);
  for (const auto mode : {0640u, 0604u, 0660u, 0610u}) {
    ::chmod(path.c_str(), mode);
    const auto refused = load_keys(path, "c");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message.find("chmod 600 " + path) != std::string::npos);
  }
  ::chmod(path.c_str(), 0600);
  CHECK_FALSE(mark == mark_of(path));
  std::ofstream(path) << std::string(70'000, '\n');
  CHECK(load_keys(path, "c").error().message.find("longer than 64 KiB") != std::string::npos);
  ::unlink(path.c_str());
  CHECK(load_keys(path, "c").error().message.find("No such file") != std::string::npos);
  CHECK(mark_of(path) == file_mark{});
  CHECK(load_keys("/dev/null", "c").error().message.find("it is not a regular file") != std::string::npos);
}

TEST_CASE("a file of root is taken by who is in its group, as Kubernetes and systemd hand secrets over",
          "[privileged]") {
  if (::geteuid() != 0) {
    WARN("skipped: only root can make one");
    return;
  }
  std::string path = "/tmp/coterie-key-XXXXXX";
  const int fd = ::mkstemp(path.data());
  REQUIRE(fd >= 0);
  ::close(fd);
  std::ofstream(path) << one << "\n";
  const auto loads = [&](::gid_t of, unsigned mode, ::gid_t group, ::uid_t user) {
    REQUIRE(::chown(path.c_str(), 0, of) == 0);
    REQUIRE(::chmod(path.c_str(), mode) == 0);
    REQUIRE(::setegid(group) == 0);
    REQUIRE(::seteuid(user) == 0);
    const auto r = load_keys(path, "c");
    REQUIRE(::seteuid(0) == 0);
    REQUIRE(::setegid(0) == 0);
    return r ? "" : r.error().message;
  };
  CHECK(loads(54'321, 0440, 54'321, 54'321) == "");
  CHECK(loads(54'321, 0440, 54'321, 0) == "");
  CHECK(loads(54'321, 0440, 0, 0).find("chmod 600") != std::string::npos);
  for (const auto mode : {0444u, 0460u, 0640u | 01u})
    CHECK(loads(54'321, mode, 54'321, 54'321).find("defaultMode") != std::string::npos);
  ::unlink(path.c_str());
}

TEST_CASE("a change leaves a whole file for its owner, or what was there") {
  std::string folder = "/tmp/coterie-keys-XXXXXX";
  REQUIRE(::mkdtemp(folder.data()) != nullptr);
  const auto file = std::filesystem::path(folder) / "key";
  std::ofstream(file) << one << "\n";
  ::chmod(file.c_str(), 0400);
  const auto before = mark_of(file);
  const auto to = [](const std::string& text) { return [=](std::string_view) { return secret_text(text); }; };
  const auto same = change_keys(file, "c", to(one + "\n"));
  REQUIRE(same);
  CHECK_FALSE(same->written);
  CHECK(same->mark == before);
  CHECK(change_keys(file, "c", to("no key")).error().message.find("line 1 is not a valid key") != std::string::npos);
  CHECK(mark_of(file) == before);
  const auto changed = change_keys(file, "c", to(two + "\n"));
  REQUIRE(changed);
  CHECK(changed->written);
  CHECK(changed->keys->id(0) == ring(two)->id(0));
  CHECK(changed->mark == mark_of(file));
  CHECK((std::filesystem::status(file).permissions() & std::filesystem::perms::all) ==
        (std::filesystem::perms::owner_read | std::filesystem::perms::owner_write));
  CHECK((*load_keys(file, "c"))->id(0) == ring(two)->id(0));
  CHECK(std::distance(std::filesystem::directory_iterator(folder), {}) == 1);
  std::filesystem::remove_all(folder);
}
