// One byte of a home turns over, at any place of any file: the next start refuses and says what to do, or tells what is
// damaged so that others heal it, or answers exactly as before. Never are there fewer rows.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include <fmt/format.h>

#include "base/random.hpp"
#include "contract/store_disks.hpp"
#include "store/manifest_end.hpp"

namespace coterie::test {
namespace {

namespace fs = std::filesystem;

std::string key(std::uint64_t i) { return fmt::format("{:06}", i); }
std::string value(rng& random, std::size_t size) {
  std::string r(size, '\0');
  for (auto& c : r) c = static_cast<char>('a' + random.below(26));
  return r;
}

/// As a node's home is after some hours: state in several levels and in the memory that a crash takes, one that was
/// installed, entries of which the oldest are cut off, and records of all kinds in the write-ahead log.
void live(store& s, rng& random) {
  must(s.install_begin());
  std::vector<disk::item> items;
  for (std::uint64_t i = 0; i < 400; ++i) items.push_back(item(key(i), value(random, 300)));
  must(s.install_chunk(items));
  must(s.install_commit({put(space::meta, "installed", "1")}));
  for (std::uint64_t i = 1; i <= 1'500; ++i) {
    disk::batch logged{put(space::log, "logs" + key(i), value(random, 100))};
    if (i % 7 == 0) logged.push_back(put(space::meta, "term", key(i)));
    if (i % 50 == 0) logged.push_back(put(space::local, "cursor" + key(i % 400), key(i)));
    must(s.write(logged, i % 10 == 0));
    const disk::batch derived{put(space::state, "j" + key(random.below(300)), value(random, 200)),
                              put(space::state, "E" + key(i), value(random, 400)),
                              put(space::state, "new" + key(random.below(50)), value(random, 100))};
    const disk::batch* one[] = {&derived};
    must(s.write_derived(one));
    if (i % 500 != 0) continue;
    const disk::batch cut{disk::erase_range(space::log, to_bytes("logs"), to_bytes("logs" + key(i - 300))),
                          erase_range(space::state, "E" + key(i - 490), "E" + key(i - 400))};
    const disk::batch* two[] = {&cut};
    must(s.write_derived(two));
  }
  must(s.mark_synced());
}

/// As the engine reads what is on disk alone: a part at a time, from either end.
result<std::vector<disk::item>> read_in_parts(store& s, space in, bool reverse) {
  std::vector<disk::item> all;
  query q;
  q.in = in;
  q.max_items = 100;
  q.reverse = reverse;
  for (bool more = true; more;) {
    auto page = s.range(q);
    if (!page) return tl::unexpected(page.error());
    more = page->more;
    all.insert(all.end(), page->items.begin(), page->items.end());
    if (all.empty()) break;
    if (reverse) {
      q.to = all.back().first;
    } else {
      q.from = all.back().first;
      q.from.push_back(std::byte{0});
    }
  }
  if (reverse) std::reverse(all.begin(), all.end());
  return all;
}

enum class outcome { as_before, healed, refused };

/// What the next start does, and the one after an error that it meets.
outcome start(const fs::path& home, const disk::image& before, int tries = 2) {
  auto s = store::open(home, small_options());
  if (!s) {
    INFO(s.error().message);
    CHECK(s.error().code == errc::unavailable);
    CHECK(s.error().message.find(home.string()) != std::string::npos);
    CHECK(s.error().message.find("start") != std::string::npos);  // the remedy
    return outcome::refused;
  }
  const auto again = [&] {
    REQUIRE(tries > 1);
    REQUIRE((*s)->failed());
    s->reset();
    return start(home, before, tries - 1);
  };
  const auto now = (*s)->load({}, {});
  if (!now) return again();
  if ((*s)->damage()) return outcome::refused;  // it starts as a new one
  if (now->log_damage.empty()) CHECK(now->log == before.log);
  // Others have them, and the end is there, or nothing.
  for (const auto& row : now->log) CHECK(std::binary_search(before.log.begin(), before.log.end(), row));
  if (!now->log.empty()) CHECK(now->log.back() == before.log.back());
  CHECK(now->meta == before.meta);
  CHECK(now->local == before.local);
  if (!now->state_damage.empty()) return outcome::healed;
  CHECK(now->state == before.state);
  for (const bool reverse : {false, true}) {
    const auto state = read_in_parts(**s, space::state, reverse);
    if (!state) return again();
    CHECK(*state == before.state);
  }
  return now->log_damage.empty() ? outcome::as_before : outcome::healed;
}

struct place {
  fs::path file;  ///< within the home
  std::uint64_t at = 0;
  int mask = 0;
};

/// Any file is as likely as another one, and so is its beginning, its end, and all between.
place draw(const fs::path& home, const std::vector<fs::path>& files, rng& random) {
  place p;
  p.file = files[random.below(files.size())];
  const auto size = fs::file_size(home / p.file);
  const auto near = std::min<std::uint64_t>(size, 80);
  const auto where = random.below(4);
  p.at = where == 0 ? random.below(near) : where == 1 ? size - 1 - random.below(near) : random.below(size);
  p.mask = random.below(2) == 0 ? 1 << random.below(8) : static_cast<int>(1 + random.below(255));
  return p;
}

void flip(const fs::path& home, const place& p) {
  std::fstream f(home / p.file, std::ios::in | std::ios::out | std::ios::binary);
  f.seekg(static_cast<std::streamoff>(p.at));
  const auto c = static_cast<char>(f.get() ^ p.mask);
  f.seekp(static_cast<std::streamoff>(p.at));
  f.put(c);
  REQUIRE(f.good());
}

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
  const char* s = std::getenv(variable);
  return s != nullptr ? std::strtoull(s, nullptr, 10) : otherwise;
}

/// In a home that this version has written, or in one without its sums, as an earlier one leaves it.
void turn_bytes(bool sums) {
  const auto seed = number_from("COTERIE_SEED", 21);
  const auto rounds = number_from("COTERIE_BYTES", 400);
  const auto* only = std::getenv("COTERIE_FILES") != nullptr ? std::getenv("COTERIE_FILES") : "";
  rng random(seed);
  temporary_directory t;
  const auto home = t.path() / "home", copy = t.path() / "copy";
  live(*must(store::open(home, small_options())), random);  // closing writes nothing that a crash would not leave
  if (!sums) {
    for (const auto& f : std::vector(fs::directory_iterator(home / "db"), fs::directory_iterator()))
      if (f.path().extension() == ".sums" || f.path().filename() == "manifest_mark") fs::remove(f);
  }
  std::vector<fs::path> files;
  for (const auto& f : fs::recursive_directory_iterator(home))
    if (const auto name = f.path().lexically_relative(home).string();
        f.is_regular_file() && f.file_size() > 0 && name.find(only) != name.npos)
      files.emplace_back(name);
  std::sort(files.begin(), files.end());

  const auto fresh = [&] {
    fs::remove_all(copy);
    fs::copy(home, copy, fs::copy_options::recursive);
  };
  fresh();
  const auto before = must(must(store::open(copy, small_options()))->load({}, {}));
  REQUIRE(before.log.size() > 300);
  REQUIRE(before.state.size() > 1'400);

  std::map<outcome, std::map<std::string, int>> seen;
  for (std::uint64_t i = 0; i < rounds; ++i) {
    const auto p = draw(home, files, random);
    INFO("seed " << seed << ", round " << i << ": " << p.file << ", byte " << p.at << " of "
                 << fs::file_size(home / p.file) << ", mask " << p.mask);
    fresh();
    flip(copy, p);
    const auto first = start(copy, before);
    ++seen[first][p.file.extension()];
    if (first == outcome::as_before) REQUIRE(start(copy, before) == first);  // also for all who come later
  }
  std::string all;
  for (const auto& [what, kinds] : seen)
    for (const auto& [kind, n] : kinds)
      all += fmt::format("{} {} {}\n",
                         what == outcome::as_before ? "as before"
                         : what == outcome::healed  ? "healed"
                                                    : "refused",
                         kind, n);
  if (std::getenv("COTERIE_BYTES") != nullptr) WARN(all);
  CHECK((!seen[outcome::healed].empty() || *only != 0));
}

}  // namespace

TEST_CASE("no changed byte hides a row", "[store][bytes]") { turn_bytes(true); }

TEST_CASE("nor in a home that an earlier version has written", "[store][bytes]") { turn_bytes(false); }

// The block ends with the number of its restart points, whose top bit makes RocksDB look for a hash index.
TEST_CASE("damage to the properties block of a table is reported instead of aborting", "[store][bytes]") {
  const bool sums = GENERATE(true, false);
  temporary_directory t;
  const auto home = t.path() / "home", copy = t.path() / "copy";
  auto s = must(store::open(home, small_options()));
  must(s->install_begin());
  must(s->install_chunk(std::vector{item("k", "v")}));
  must(s->install_commit({}));
  const auto before = must(s->load({}, {}));
  s.reset();
  int tables = 0;
  for (const auto& f : fs::directory_iterator(home / "db")) {
    if (f.path().extension() != ".sst") continue;
    ++tables;
    std::ifstream in(f.path(), std::ios::binary);
    const auto metaindex = std::string(std::istreambuf_iterator<char>(in), {}).rfind("rocksdb.properties");
    REQUIRE(metaindex != std::string::npos);
    for (auto at = metaindex - 16; at < metaindex; ++at) {
      INFO(f.path() << ", byte " << at);
      const place p{"db" / f.path().filename(), at, 234};
      fs::remove_all(copy);
      fs::copy(home, copy, fs::copy_options::recursive);
      if (!sums) fs::remove((copy / p.file) += ".sums");
      flip(copy, p);
      CHECK(start(copy, before) != outcome::as_before);
    }
  }
  CHECK(tables >= 2);
}

TEST_CASE("nor does any byte of a manifest that an earlier version has written", "[store][bytes]") {
  temporary_directory t;
  rng random(5);
  live(*must(store::open(t.path(), small_options())), random);
  fs::path manifest;
  for (const auto& f : fs::directory_iterator(t.path() / "db"))
    if (f.path().filename().string().starts_with("MANIFEST-")) manifest = f.path();
  std::ifstream in(manifest, std::ios::binary);
  const std::string whole{std::istreambuf_iterator<char>(in), {}};
  REQUIRE(whole.size() == fs::file_size(manifest));
  REQUIRE(is_sound_manifest(whole));
  for (std::size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    auto flipped = whole;
    flipped[bit / 8] = static_cast<char>(whole[bit / 8] ^ (1 << bit % 8));
    INFO("byte " << bit / 8 << " of " << whole.size());
    CHECK_FALSE(is_sound_manifest(flipped));
  }
  for (std::size_t cut = 1; cut < 20; ++cut) CHECK(is_sound_manifest(whole.substr(0, whole.size() - cut)));
}

// A merge that meets damage, and is not told of it, would leave rows out and delete the tables that have them.
TEST_CASE("no merge hides a row that a changed byte did not", "[store][bytes]") {
  temporary_directory t;
  rng random(4);
  live(*must(store::open(t.path(), small_options())), random);
  const auto before = must(must(store::open(t.path(), small_options()))->load({}, {}));
  int met = 0;
  std::vector<place> places;
  for (const auto& f : fs::directory_iterator(t.path() / "db"))
    if (f.path().extension() == ".sst" && f.file_size() > 40'000) places.push_back({"db" / f.path().filename(), 16, 1});
  REQUIRE(places.size() > 5);
  for (const auto& p : places) {
    INFO(p.file);
    const temporary_directory copy;
    fs::copy(t.path(), copy.path(), fs::copy_options::recursive | fs::copy_options::overwrite_existing);
    flip(copy, p);
    {
      auto s = store::open(copy, small_options());
      // The same rows again, so that all tables are merged.
      for (int i = 0; s && i < 20 && !(*s)->failed() && !fs::exists(copy.path() / "suspect"); ++i) {
        for (const auto& [k, v] : before.state) {
          const disk::batch b{disk::put(space::state, k, v)};
          const disk::batch* one[] = {&b};
          if (!(*s)->write_derived(one)) break;
        }
      }
      met += s && (*s)->failed();
    }
    if (!fs::exists(copy.path() / p.file)) continue;  // nothing of it was needed
    flip(copy, p);
    const auto after = must(must(store::open(copy, small_options()))->load({}, {}));
    REQUIRE(after.state_damage.empty());
    REQUIRE(after.state == before.state);
  }
  CHECK(met > 0);
}

}  // namespace coterie::test
