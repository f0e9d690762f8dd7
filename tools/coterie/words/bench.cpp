// The commands and options for `coterie bench`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class bench_words : word_group {
 public:
  explicit bench_words(grammar& g) : word_group(g) { benches(); }

 private:
  static void add_lasts(CLI::App* b, ms& to, const std::string& help) {
    add_duration(
        b, "--lasts", [&to](ms d) { to = d; }, help);
  }

  void benches() {
    auto* g = add_group("bench", "measure a throw-away cluster on this machine, and the machine's floor");
    const auto add_bench = [&](const std::string& name, const std::string& help) {
      auto* b = add(g, name, help, [this, name] {
        bench_.what = name;
        return bench(c, bench_);
      });
      b->add_option("--data", bench_.data, "keep the nodes' data here [a temporary directory, removed at the end]");
      b->add_option("--size", bench_.size, "bytes of an entry")->check(CLI::Range(1, 65'536))->capture_default_str();
      return b;
    };
    auto* reads = add_bench("read", "linearizable reads at a follower");
    reads->add_option("--nodes", bench_.nodes, "how many")->check(CLI::Range(2, 9))->capture_default_str();
    add_duration(
        reads, "--read-lease", [this](ms d) { bench_.read_lease = d; },
        "at the leader as well, and all again with read leases of that length");
    auto* appends = add_bench("append", "durable appends to a journal, acknowledged by a majority");
    appends->add_flag("--key", bench_.keyed, "the same by nodes with a key as well, in turns");
    auto* kv = add_bench("kv", "values put, durable on a majority, and read at a follower");
    kv->add_option("--keys", bench_.keys, "how many are used in turns")
        ->check(CLI::Range(1, 1'000'000))
        ->capture_default_str();
    auto* gone = add_bench("invalidate", "from a client that invalidates a key to one of another node that hears it");
    auto* queue = add_bench("queue", "entries added, taken and done; how soon a free worker has one, beside an append");
    for (auto* b : {appends, reads, kv, gone, queue}) {
      b->add_option("--in-flight", bench_.in_flight, "requests under way at a time, several with commas")
          ->delimiter(',')
          ->check(CLI::Range(1, 4'096))
          ->capture_default_str();
      add_lasts(b, bench_.lasts, "how long each is measured [5s]");
      if (b == appends || b == reads)
        b->add_flag("--host", bench_.hosted, "by threads of a host with a node in its process, instead of a client");
    }
    add_bench("failover", "from a leader's end (killed, stopped, asked) to the next acknowledged append")
        ->add_option("--times", bench_.times, "how often each")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    auto* lock = add_bench("lock", "a lock taken and given back by one client, then wanted by several on all nodes");
    add_lasts(lock, bench_.lasts, "how long each is measured [5s]");
    lock->add_option("--clients", bench_.contenders, "how many want it")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    auto* job = add_bench("job", "how late jobs begin: one by one, and many that are due at once");
    add_lasts(job, bench_.lasts, "how long single ones are measured [5s]");
    job->add_option("--jobs", bench_.jobs, "due at once")->check(CLI::Range(1, 90'000))->capture_default_str();
    add_bench("grow", "from one voter to three, to five, and back, while a client appends");
    auto* catchup = add_bench("catchup", "an empty node joins a cluster with state, while a client appends");
    add_lasts(catchup, bench_.lasts, "how long appends are measured before [5s]");
    catchup->add_option("--state", bench_.state_mib, "MiB of journal entries that it has to get")
        ->check(CLI::Range(1, 65'536))
        ->capture_default_str();
    without_log(g);
  }

  void without_log(CLI::App* g) {
    auto* m = add(g, "membership", "agents of gossip alone: how soon they know of each other, and what they cost",
                  [this] { return bench_membership(c, membership_); });
    m->add_option("--nodes", membership_.nodes, "how many agents")->check(CLI::Range(2, 500))->capture_default_str();
    m->add_option("--peer", membership_.peer, "measure as many agents of this system too: serf")
        ->check(CLI::IsMember({"serf"}));
    m->add_flag("--key", membership_.keyed, "measure as many agents with a key too");
    m->add_option("--rounds", membership_.rounds, "starts, kills and stops; the median counts")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    add_lasts(m, membership_.lasts, "how long they are watched while nothing happens [20s]");
    auto* k = add(g, "cache", "values that a node's cache has: how soon threads get them, and how often they are there",
                  [this] { return bench_cache(c, cache_); });
    k->add_option("--entries", cache_.entries, "how many")->check(CLI::Range(100, 100'000))->capture_default_str();
    k->add_option("--threads", cache_.threads, "how many get at a time, several with commas")
        ->delimiter(',')
        ->check(CLI::Range(1, 1'024))
        ->capture_default_str();
    k->add_option("--peer", cache_.peer, "measure this library with the same keys too: caffeine")
        ->check(CLI::IsMember({"caffeine"}));
    k->add_option("--rounds", cache_.rounds, "measurements of each, in turns; the median counts")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    add_lasts(k, cache_.lasts, "how long each takes [500ms]");
  }

  bench_options bench_;
  bench_membership_options membership_;
  bench_cache_options cache_;
};

}  // namespace

void add_bench_words(grammar& g) { g.groups.push_back(std::make_shared<bench_words>(g)); }

}  // namespace coterie::command
