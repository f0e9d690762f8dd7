// What a host does by the ten thousands, with three nodes in this process: locks held, listeners, jobs, journals and
// values, one after the other. Each time the node that does it keeps a lock of its own, and the leader stays.
//   limits_host [--part 0.1] [WHAT...]
// Fails when that is not so. How long it took is printed, and decides nothing.
#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "limits/arguments.hpp"
#include "unit/api/nodes.hpp"

namespace {

using namespace coterie;
using clock_type = std::chrono::steady_clock;

double seconds_since(clock_type::time_point t) { return std::chrono::duration<double>(clock_type::now() - t).count(); }

[[noreturn]] void fail(const std::string& why) {
  std::printf("  failed: %s\n", why.c_str());
  std::fflush(stdout);
  test::temporary_directory::keep_all();
  std::_Exit(1);
}

std::string leader_of(node& n) {
  for (const auto& m : n.members())
    if (m.leader) return m.name;
  return "";
}

/// f(0) to f(n - 1), by many threads.
void by_many(std::size_t n, const std::function<void(std::size_t)>& f, int many = 64) {
  std::atomic<std::size_t> next = 0;
  std::vector<std::thread> threads;
  for (int t = 0; t < many; ++t)
    threads.emplace_back([&] {
      for (std::size_t i; (i = next++) < n;) f(i);
    });
  for (auto& t : threads) t.join();
}

/// Of MiB, that no disk can make smaller.
std::string large_value(std::size_t number) {
  std::string text(1u << 20, '\0');
  std::mt19937_64 random(number);
  for (std::size_t at = 0; at < text.size(); at += sizeof(std::uint64_t)) {
    const std::uint64_t word = random();
    std::memcpy(&text[at], &word, sizeof word);
  }
  return text;
}

void fill_with_keys(test::three_nodes&, node& n, std::size_t count) {
  constexpr std::size_t at_once = 1'000;
  for (std::size_t i = 0; i < count;) {
    kv_transaction step;
    for (const auto end = i + at_once; i < end; ++i)
      step.put("session/" + std::to_string(i), std::string(100, 'x'), std::chrono::hours(1));
    if (!n.kv().commit(step)) fail("a step was not done");
  }
  std::size_t listed = 0;
  auto pages = n.kv().pages();
  for (auto page = pages.next(); !page.empty(); page = pages.next()) listed += page.size();
  if (listed != count || n.kv().remove_all("session/") != count) fail("not all keys are there");
}

template <class F>
void timed(const char* what, F f) {
  const auto began = clock_type::now();
  f();
  std::printf("  %s: %.1f s\n", what, seconds_since(began));
  std::fflush(stdout);
}

std::uintmax_t mebibytes_of_tables(const std::filesystem::path& homes) {
  std::uintmax_t sum = 0;
  for (const auto* name : {"a", "b", "c"})
    for (const auto& file : std::filesystem::directory_iterator(homes / name / "db")) {
      std::error_code gone;
      if (const auto size = file.file_size(gone); !gone && file.path().extension() == ".sst") sum += size;
    }
  return sum >> 20;
}

/// Each node may keep a third more than it has, and what is too little to be given back.
void wait_for_room(const std::filesystem::path& homes, std::size_t values) {
  const auto is_small = [&](std::uintmax_t mebibytes) { return mebibytes <= 3 * (values + values / 3 + 72); };
  test::eventually([&] { return mebibytes_of_tables(homes); }, is_small, std::chrono::minutes(15));
  std::printf("  %zu values take %ju MiB on three disks\n", values, mebibytes_of_tables(homes));
}

/// Every second value is removed, then the others.
void fill_and_remove(test::three_nodes& w, node& n, std::size_t count) {
  const auto key = [](std::size_t i) { return "v/" + std::to_string(std::mt19937_64(i)()); };
  timed("written", [&] {
    by_many(
        count, [&](std::size_t i) { n.kv().put(key(i), large_value(i)); }, 4);
  });
  by_many(count / 2, [&](std::size_t i) { n.kv().remove(key(2 * i)); });
  timed("half is given back", [&] { wait_for_room(w.home.path(), count - count / 2); });
  n.kv().remove_all("v/");
  timed("all is given back", [&] { wait_for_room(w.home.path(), 0); });
}

/// Then a fourth node comes while values are replaced, and starts once more.
void fill_with_bytes(test::three_nodes&, node& n, std::size_t count) {
  const auto key = [](std::size_t i) { return std::to_string(std::mt19937_64(i)()); };
  const auto put = [&](std::size_t i) { n.kv().put(key(i), large_value(i)); };
  timed("written", [&] { by_many(count, put, 4); });
  const test::temporary_directory home;
  std::optional<node> fourth;
  const auto start = [&] {
    fourth.emplace(test::start_node("d", home, {n.address()}));
    if (!fourth->wait_ready(std::chrono::minutes(10))) fail("the fourth node is not ready");
  };
  std::size_t replaced = 0;
  {
    const std::jthread writer([&](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds(200)))
        put(replaced++ % count);
    });
    timed("a new node is ready", start);
  }
  std::printf("  %zu were replaced meanwhile\n", replaced);
  fourth.reset();
  timed("it is ready again", start);
  const auto get = [&](std::size_t i) {
    if (fourth->kv().get(key(i)).value_or(kv_entry()).value != large_value(i)) fail("a value came back as another");
  };
  timed("read there", [&] { by_many(count, get, 4); });
}

struct task {
  std::string_view name;
  std::size_t count;
  std::function<void(test::three_nodes&, node&, std::size_t)> run;
  ms session_ttl{1'000};
};

constexpr ms default_ttl{5'000};

const std::vector<task> tasks{
    {"locks", 100'000,
     [](test::three_nodes&, node& n, std::size_t count) {
       std::vector<lock_lease> held(count);
       std::atomic<std::size_t> got = 0;
       for (std::size_t i = 0; i < count; ++i) {
         n.locks().get("tenant-" + std::to_string(i)).async_lock().start([&, i](call_result<lock_lease> r) {
           if (!r) fail("a lock was refused: " + r.what());
           held[i] = std::move(r.value());
           ++got;
           got.notify_one();
         });
         for (auto now = got.load(); now + 1'000 < i; now = got) got.wait(now);  // so many at a time
       }
       for (auto now = got.load(); now < count; now = got) got.wait(now);
       std::this_thread::sleep_for(std::chrono::seconds(6));  // more than a session's time
       for (const auto& l : held)
         if (!l.held()) fail("a lock was lost");
     }},
    {"listeners", 200'000,
     [](test::three_nodes&, node& n, std::size_t count) {
       std::vector<subscription> all;
       for (std::size_t i = 0; i < count; ++i)
         all.push_back(n.messages().listen("channel-" + std::to_string(i), [](const message&) {}));
     }},
    {"jobs", 100'000,
     [](test::three_nodes&, node& n, std::size_t count) {
       const auto runner = n.jobs().register_runner("r", [](const job_run&) { return job_result{}; });
       by_many(count, [&](std::size_t i) {
         n.jobs().schedule_job("job-" + std::to_string(i), {.runner = "r", .when = interval{std::chrono::hours(1)}});
       });
       if (n.jobs().jobs().size() != count) fail("not all jobs are listed");
     }},
    {"journals", 100'000,
     [](test::three_nodes&, node& n, std::size_t count) {
       by_many(count, [&](std::size_t i) { n.open_journal("journal_" + std::to_string(i)).append({"t", "x"}); });
     }},
    {"keys", 2'000'000, fill_with_keys, default_ttl},
    {"mebibytes", 8'192, fill_with_bytes, default_ttl},  // three nodes write to one disk
    {"room", 8'192, fill_and_remove, default_ttl},
};

}  // namespace

int main(int argc, char** argv) try {
  const arguments a(argc, argv);
  for (const auto& t : tasks) {
    if (!a.want(t.name)) continue;
    test::three_nodes w({.session_ttl = t.session_ttl});
    const auto leader = leader_of(w[0]);
    auto& n = w[leader == "b" ? 2 : 1];
    auto mine = n.locks().get("mine");
    mine.lock();
    const auto count = a.part_of(t.count);
    const auto began = clock_type::now();
    t.run(w, n, count);
    const auto took = seconds_since(began);
    if (!mine.held() || mine.lost().stop_requested()) fail("the node lost its lock");
    if (leader_of(n) != leader) fail("another node leads");
    mine.unlock();
    std::printf("%s: %zu of %zu in %.1f s\n", std::string(t.name).c_str(), count, t.count, took);
    std::fflush(stdout);
  }
} catch (const std::exception& e) {
  fail(e.what());
}
