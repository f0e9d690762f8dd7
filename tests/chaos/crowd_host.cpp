// One host of crowd.py: it reads a cache, waits for a lock and follows a journal. The owner of the lock `orders`
// appends, that of `prices` changes a price, so the cluster's work is the same with any number of hosts. It uses only
// what the headers of the previous release have.
//
//   crowd_host FOLDER NAME BIND SEED,... [KEY_FILE]
//
// A line on standard input is an order (see `obey`), and gets one line as its answer; the end of it stops the host.
// FOLDER/NAME.seen gets the journal's entries, FOLDER/NAME.did what the host has done and found, a line each.
#include <coterie/coterie.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <fstream>
#include <iostream>
#include <mutex>
#include <sstream>
#include <thread>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

using namespace std::chrono_literals;

namespace {

constexpr std::size_t articles = 8;
constexpr std::uint64_t unchanging_article = articles;  // Only a clear of the whole cache reloads it.
constexpr auto read_period = 250ms;

/// What all hosts share, as they would a database: a file of zeros that each has in its memory.
struct database {
  /// A price only rises. `forgotten`: all nodes have confirmed that they forgot those below it.
  struct article {
    std::atomic<std::uint64_t> price, forgotten;
  };
  std::array<article, articles> stock;
  std::array<std::atomic<std::uint64_t>, 2> fences;  ///< of the last owner of each lock
};

database& open_database(const std::filesystem::path& file) {
  const int fd = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  void* at = fd < 0 || ::ftruncate(fd, sizeof(database)) != 0
                 ? MAP_FAILED
                 : ::mmap(nullptr, sizeof(database), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (at == MAP_FAILED) throw std::system_error(errno, std::generic_category(), file.string());
  ::close(fd);
  return *static_cast<database*>(at);
}

void raise_to(std::atomic<std::uint64_t>& x, std::uint64_t least) {
  for (auto was = x.load(); was < least && !x.compare_exchange_weak(was, least);) {
  }
}

/// False when it was asked to stop.
bool rest(const std::stop_token& stop, coterie::ms time) {
  std::mutex m;
  std::unique_lock lock(m);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

coterie::wall_time wall_now() { return std::chrono::floor<coterie::ms>(std::chrono::system_clock::now()); }
bool is_living(const coterie::member& m) {
  return m.typed_state() == coterie::member_state::alive || m.typed_state() == coterie::member_state::suspect;
}

class host {
 public:
  host(const std::filesystem::path& folder, const std::string& name, const coterie::node_settings& settings)
      : database_(open_database(folder / "database")),
        seen_file_(folder / (name + ".seen")),
        did_(folder / (name + ".did"), std::ios::app),
        node_(coterie::node::start(settings)) {}

  /// Times are milliseconds of the wall clock.
  ///   started     when its node had opened its home, and listened
  ///   ready       1 or 0
  ///   living      how many members live, and since when the last of them does
  ///   gone NAME   since when it is unreachable; 0 while it is not
  ///   work LOCK   begins to work, with lock 0 or 1
  ///   hold MS     for how long it is to hold the lock each time
  ///   pause       takes the lock no more
  ///   fresh       1 when the cache has the prices of the database
  std::string obey(const std::string& order, const std::string& argument) {
    if (order == "started") return std::to_string(started_.time_since_epoch().count());
    if (order == "ready") return node_.ready() ? "1" : "0";
    if (order == "living") return living();
    if (order == "gone") return gone(argument);
    if (order == "fresh") return fresh() ? "1" : "0";
    if (order == "work")
      work(std::stoul(argument));
    else if (order == "hold")
      hold_ = coterie::ms(std::stol(argument));
    else if (order == "pause")
      owner_ = {};
    else
      throw std::invalid_argument("no such order: " + order);
    return "1";
  }

 private:
  void note(const std::string& line) {
    const std::scoped_lock one(noting_);
    did_ << line << std::endl;
  }

  /// False when it failed. A busy machine may make any call late, so that is told apart from what is wrong.
  template <class F>
  bool attempt(const std::string& what, F f) {
    try {
      f();
      return true;
    } catch (const std::system_error& e) {
      using coterie::errc;
      const auto c = e.code();
      const bool late = c == errc::no_quorum || c == errc::timeout || c == errc::indeterminate || c == errc::lock_lost;
      note((late ? "late " : "failed ") + what + ": " + e.what());
      return false;
    }
  }

  std::string living() const {
    std::size_t count = 0;
    coterie::wall_time last{};
    for (const auto& m : node_.members())
      if (is_living(m)) ++count, last = std::max(last, m.since);
    return std::to_string(count) + " " + std::to_string(last.time_since_epoch().count());
  }

  std::string gone(const std::string& name) const {
    for (const auto& m : node_.members())
      if (m.name == name && !is_living(m)) return std::to_string(m.since.time_since_epoch().count());
    return "0";
  }

  bool fresh() {
    for (std::size_t a = 0; prices_ && a < articles; ++a)
      if (*prices_->get(a) != database_.stock[a].price) return false;
    return prices_.has_value();
  }

  void work(std::size_t lock) {
    if (!prices_) {
      prices_ = node_.caches().get<std::uint64_t, std::uint64_t>(
          "prices", [this](const std::uint64_t& a) { return load_price(a); }, {.max_entries = 16 * articles});
      follow();
      reader_ = std::jthread([this](const std::stop_token& stop) {
        while (rest(stop, read_period)) attempt("get", [&] { read_prices(); });
      });
    }
    owner_ = std::jthread([this, lock](const std::stop_token& stop) {
      while (!stop.stop_requested())
        if (!attempt("lock", [&] { take_turn(lock, stop); })) rest(stop, hold_);
    });
  }

  /// Goes on behind the last entry that an earlier start has seen.
  void follow() {
    std::uint64_t last = 0;
    std::ifstream before(seen_file_);
    for (std::string line; std::getline(before, line);) last = std::stoull(line);
    seen_.open(seen_file_, std::ios::app);
    following_ = node_.open_journal("orders").follow(last, [this](const coterie::journal_page& page) {
      if (page.gap) note("failed follow: a gap");
      for (const auto& e : page.entries) seen_ << e.id << ' ' << e.message << std::endl;
    });
  }

  std::uint64_t load_price(std::uint64_t article) {
    if (article != unchanging_article) return database_.stock[article].price;
    if (has_loaded_.exchange(true)) note("cleared " + std::to_string(wall_now().time_since_epoch().count()));
    return 0;
  }

  void read_prices() {
    std::ignore = prices_->get(unchanging_article);
    for (std::size_t a = 0; a < articles; ++a) {
      const std::uint64_t least = database_.stock[a].forgotten, got = *prices_->get(a);
      if (got < least) note("stale " + std::to_string(got) + " instead of " + std::to_string(least));
    }
  }

  void take_turn(std::size_t which, const std::stop_token& stop) {
    auto turn = node_.locks().get(which == 0 ? "orders" : "prices");
    if (!turn.lock(stop)) return;
    const std::unique_lock owned(turn, std::adopt_lock);
    const auto fence = turn.fence();
    auto& last = database_.fences.at(which);
    const auto before = last.load();
    if (before >= fence && turn.held()) note("shared " + std::to_string(fence) + " after " + std::to_string(before));
    raise_to(last, fence);
    note("owned " + std::to_string(fence));
    if (which == 0)
      append(node_.name() + "-" + std::to_string(fence), stop);
    else
      change_price(fence);
    rest(stop, hold_);
    const auto after = last.load();
    if (after != fence && turn.held()) note("shared " + std::to_string(fence) + " with " + std::to_string(after));
  }

  void append(const std::string& message, const std::stop_token& stop) {
    const auto once = [&] {
      note("appended " +
           std::to_string(node_.open_journal("orders").append({"order", message},
                                                              coterie::append_options().idempotency_key(message))) +
           " " + message);
    };
    while (!attempt("enqueue", once) && rest(stop, hold_)) {
    }
  }

  void change_price(std::uint64_t fence) {
    const auto a = std::hash<std::string>()(std::to_string(fence)) % articles;
    const auto price = ++database_.stock[a].price;
    const auto begun = wall_now();
    if (!attempt("invalidate", [&] { prices_->invalidate_and_wait(a); })) return;
    note("invalidated " + std::to_string((wall_now() - begun).count()));
    // The call promises nothing of a node that did not live all the while.
    const auto lived = [&](const coterie::member& m) { return is_living(m) && m.since < begun; };
    if (std::ranges::all_of(node_.members(), lived)) raise_to(database_.stock[a].forgotten, price);
  }

  database& database_;
  const std::filesystem::path seen_file_;
  std::atomic<coterie::ms> hold_{500ms};
  std::atomic<bool> has_loaded_ = false;
  std::mutex noting_;
  std::ofstream did_, seen_;
  coterie::node node_;
  const coterie::wall_time started_ = wall_now();
  std::optional<coterie::cache<std::uint64_t, std::uint64_t>> prices_;
  coterie::subscription following_;
  std::jthread reader_, owner_;
};

}  // namespace

int main(int argc, char** argv) try {
  if (argc < 5) throw std::invalid_argument("usage: crowd_host FOLDER NAME BIND SEED,... [KEY_FILE]");
  const std::filesystem::path folder = argv[1];
  coterie::node_settings settings;
  settings.set("name", argv[2]).set("bind", argv[3]).set("data", folder / argv[2]).set("seeds", argv[4]);
  if (argc > 5) settings.set("key", argv[5]);
  host h(folder, argv[2], settings.set("insecure", argc == 5));
  for (std::string line; std::getline(std::cin, line);) {
    std::string order, argument;
    std::istringstream(line) >> order >> argument;
    std::cout << h.obey(order, argument) << std::endl;
  }
} catch (const std::exception& e) {
  std::cerr << e.what() << '\n';
  return 1;
}
