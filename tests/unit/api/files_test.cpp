// Files that are whole or not there: what readers get while others write, and of what is damaged.
#include <atomic>
#include <fstream>
#include <iterator>
#include <thread>

#include <sys/stat.h>

#include "base/bytes.hpp"
#include "base/random.hpp"
#include "catch.hpp"
#include "nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

std::string contents(const std::filesystem::path& p) {
  std::ifstream in(p, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}
void put(const std::filesystem::path& p, const std::string& text) { std::ofstream(p, std::ios::binary) << text; }

}  // namespace

TEST_CASE("what was written is read, and replaces what was there") {
  const temporary_directory d;
  const auto p = d.path() / "f";
  for (const std::size_t size : {0u, 1u, 100'000u}) {
    const bytes content(size, std::byte{7});
    atomic_write(p, content);
    CHECK(atomic_read(p) == content);
  }
  CHECK(std::distance(std::filesystem::directory_iterator(d.path()), {}) == 1);
  ::chmod(p.c_str(), 0640);
  atomic_write(p, to_bytes("x"));
  struct stat s {};
  REQUIRE(::stat(p.c_str(), &s) == 0);
  CHECK((s.st_mode & 0777) == 0640);
}

TEST_CASE("the atomic files of the client libraries are verified with SHA-256") {
  const temporary_directory d;
  const auto header =
      std::string("coterie2\0\0\0\0\0\0\0\3", 16) + "\xba\x78\x16\xbf\x8f\x01\xcf\xea\x41\x41\x40\xde\x5d\xae\x22\x23";
  put(d.path() / "f", header + "abc");
  CHECK(atomic_read(d.path() / "f") == to_bytes("abc"));
  put(d.path() / "f", header + "abd");
  CHECK_THROWS_WITH(atomic_read(d.path() / "f"), Catch::Matchers::ContainsSubstring("checksum"));
}

TEST_CASE("a file that was cut off, changed or written by others is refused") {
  const temporary_directory d;
  const auto p = d.path() / "f";
  atomic_write(p, to_bytes("some content that matters"));
  const auto good = contents(p);
  const auto refused = [&](const std::string& text) {
    put(p, text);
    return code_of([&] { atomic_read(p); }) == errc::bad_argument;
  };
  for (std::size_t n = 0; n < good.size(); ++n) CHECK(refused(good.substr(0, n)));
  for (std::size_t n = 0; n < good.size(); ++n) {
    auto bad = good;
    bad[n] = static_cast<char>(bad[n] ^ 1);
    CHECK(refused(bad));
  }
  CHECK(refused(good + "x"));
  CHECK(refused("a text of somebody else, longer than any header is"));
  rng random(1);
  for (int i = 0; i < 200; ++i) {
    std::string noise(random.below(100), ' ');
    for (auto& c : noise) c = static_cast<char>(random.next());
    CHECK(refused(i % 2 == 0 ? noise : good.substr(0, 16) + noise));
  }
  CHECK(code_of([&] { atomic_read(d.path()); }) == errc::bad_argument);
  REQUIRE(::mkfifo((d.path() / "pipe").c_str(), 0600) == 0);
  CHECK(code_of([&] { atomic_read(d.path() / "pipe"); }) == errc::bad_argument);
  std::error_code ec;
  CHECK(atomic_read(d.path() / "none", ec).empty());
  CHECK(ec == errc::not_found);
}

TEST_CASE("a write that fails leaves the old file, and nothing else") {
  const temporary_directory d;
  CHECK(code_of([&] { atomic_write(d.path() / "none" / "f", {}); }) == errc::not_found);
  const auto p = d.path() / "folder";
  std::filesystem::create_directories(p / "full");
  std::error_code ec;
  atomic_write(p, to_bytes("x"), ec);  // a directory can't be replaced
  CHECK(ec == errc::unavailable);
  CHECK(std::distance(std::filesystem::directory_iterator(d.path()), {}) == 1);
}

TEST_CASE("who reads while several write gets one of their files whole") {
  const temporary_directory d;
  const auto p = d.path() / "f";
  atomic_write(p, bytes(1, std::byte{0}));
  std::atomic<int> writing = 3;
  std::vector<std::thread> writers;
  for (int w = 0; w < 3; ++w)
    writers.emplace_back([&, w] {
      for (std::size_t i = 1; i <= 50; ++i) atomic_write(p, bytes(1'000 * i, static_cast<std::byte>(w)));
      --writing;
    });
  int reads = 0;
  bool whole = true;
  while (writing > 0 || reads == 0) {
    const auto b = atomic_read(p);
    whole &= std::ranges::all_of(b, [&](std::byte x) { return x == b.front(); });
    ++reads;
  }
  for (auto& t : writers) t.join();
  CHECK(whole);
}
