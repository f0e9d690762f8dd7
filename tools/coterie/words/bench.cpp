// The commands and options for `coterie bench`.
#include "base/time.hpp"
#include "shell/process.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class bench_words : word_group {
 public:
  explicit bench_words(grammar& g) : word_group(g) { benches(); }

 private:
  static void add_lasts(CLI::App* b, ms& to, const std::string& help) {
    add_duration(
        b, "--lasts", [&to](ms d) { to = saturated(d); }, help);
  }

  void benches() {
    auto* g = add_group("bench", "Benchmark a temporary cluster on this machine");
    const auto add_bench = [&](const std::string& name, const std::string& help) {
      auto* b = add(g, name, help, [this, name] {
        bench_.what = name;
        return bench(c, bench_);
      });
      b->add_option("--data", bench_.data,
                    "Keep the nodes' data in this directory [default: a temporary directory, removed on exit]")
          ->type_name("DIR");
      b->add_option("--size", bench_.size, "Set the size of each entry, in bytes")
          ->check(CLI::Range(1, 65'536))
          ->capture_default_str();
      return b;
    };
    auto* reads = add_bench("read", "Measure linearizable reads on a follower");
    reads->add_option("--nodes", bench_.nodes, "Start this many nodes")->check(CLI::Range(2, 9))->capture_default_str();
    add_duration(
        reads, "--read-lease", [this](ms d) { bench_.read_lease = d; },
        "Compare reads with and without a leader lease of this duration, on both the leader and a follower");
    auto* appends = add_bench("append", "Measure durable journal appends, acknowledged by a quorum");
    appends->add_flag("--key", bench_.keyed, "Compare an encrypted cluster with an unencrypted one");
    auto* kv = add_bench("kv", "Measure durable writes and follower reads in the key-value store");
    kv->add_option("--keys", bench_.keys, "Spread the requests over this many different keys")
        ->check(CLI::Range(1, 1'000'000))
        ->capture_default_str();
    auto* gone =
        add_bench("invalidate", "Measure how long a cache invalidation takes to reach a client on another node");
    auto* queue = add_bench("queue", "Measure queue throughput and the latency of delivery to an idle worker");
    for (auto* b : {appends, reads, kv, gone, queue}) {
      b->add_option("--in-flight", bench_.in_flight,
                    "Keep this many requests in flight; give a comma-separated list to measure several values")
          ->delimiter(',')
          ->check(CLI::Range(1, 4'096))
          ->capture_default_str();
      add_lasts(b, bench_.lasts, "Run each measurement for this long [default: 5s]");
      if (b == appends || b == reads)
        b->add_flag(
            "--host", bench_.hosted,
            "Embed a node in the benchmark process and call it directly, instead of connecting to a node as a client");
    }
    add_bench("failover",
              "Measure how long writes pause when the leader is killed, is stopped or hands over leadership")
        ->add_option("--times", bench_.times, "Repeat each kind of failover this many times")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    auto* lock = add_bench("lock", "Measure acquiring and releasing a lock, with and without contention");
    add_lasts(lock, bench_.lasts, "Run each measurement for this long [default: 5s]");
    lock->add_option("--clients", bench_.contenders, "Make this many clients contend for the lock")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    auto* job = add_bench("job", "Measure how late scheduled jobs start, both one at a time and in a burst");
    add_lasts(job, bench_.lasts, "Spend this long measuring jobs that are due one at a time [default: 5s]");
    job->add_option("--jobs", bench_.jobs, "Measure a burst of this many jobs that are all due at the same time")
        ->check(CLI::Range(1, 90'000))
        ->capture_default_str();
    add_bench("grow", "Measure journal appends while the cluster grows from one voter to five and shrinks again");
    auto* catchup = add_bench("catchup", "Measure how quickly a new node catches up while a client keeps writing");
    add_lasts(catchup, bench_.lasts,
              "Measure baseline write performance for this long before the new node joins [default: 5s]");
    catchup->add_option("--state", bench_.state_mib, "Make the new node copy this many MiB of journal entries")
        ->check(CLI::Range(1, 65'536))
        ->capture_default_str();
    without_log(g);
  }

  void without_log(CLI::App* g) {
    auto* m = add(g, "membership",
                  "Measure how quickly membership changes spread by gossip, and the resources that gossip uses",
                  [this] { return bench_membership(c, membership_); });
    m->add_option("--nodes", membership_.nodes, "Start this many nodes")
        ->check(CLI::Range(2, 500))
        ->capture_default_str();
    m->add_option("--peer", membership_.peer, "Compare coterie with HashiCorp Serf, using the same number of nodes")
        ->type_name("NAME")
        ->check(CLI::IsMember({"serf"}));
    m->add_flag("--key", membership_.keyed, "Compare an encrypted cluster with an unencrypted one");
    m->add_option("--rounds", membership_.rounds,
                  "Repeat the benchmark (starting, killing and stopping nodes) this many times, and report the median")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    add_lasts(m, membership_.lasts, "Measure the idle cluster's resource usage for this long [default: 20s]");
    auto* k = add(g, "cache", "Measure the read speed and hit rate of an in-process cache", [this] {
      keep_exit_statuses();  // The search for Java needs one.
      return bench_cache(c, cache_);
    });
    k->add_option("--entries", cache_.entries, "Fill the cache with this many entries")
        ->check(CLI::Range(100, 100'000))
        ->capture_default_str();
    k->add_option("--threads", cache_.threads,
                  "Read with this many threads; give a comma-separated list to measure several values")
        ->delimiter(',')
        ->check(CLI::Range(1, 1'024))
        ->capture_default_str();
    k->add_option("--peer", cache_.peer, "Compare coterie's cache with the Java library Caffeine, using the same keys")
        ->type_name("NAME")
        ->check(CLI::IsMember({"caffeine"}));
    k->add_option("--rounds", cache_.rounds, "Repeat each measurement this many times, and report the median")
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    add_lasts(k, cache_.lasts, "Run each measurement for this long [default: 500ms]");
  }

  bench_options bench_;
  bench_membership_options membership_;
  bench_cache_options cache_;
};

}  // namespace

void add_bench_words(grammar& g) {
  g.groups.push_back(std::make_shared<bench_words>(g));
  g.add_example("bench append", "coterie bench append --in-flight 1,64");
}

}  // namespace coterie::command
