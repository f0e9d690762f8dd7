import static java.util.Map.entry;

import coterie.Cache;
import coterie.CacheSettings;
import coterie.Coterie;
import coterie.EntryFilter;
import coterie.EntryStatus;
import coterie.Journal;
import coterie.LockOptions;
import coterie.QueueItem;
import coterie.Result;
import coterie.ValueEvent;
import coterie.Watch;
import coterie.spring.CoterieCacheManager;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The driver for the Java client and for Spring's cache. ../rig.py describes its protocol. */
public final class Driver {
  private static final int PERMITS = 10;
  private static final int OWN_KEYS = 20;
  private static final Duration PATIENCE = Duration.ofMinutes(2);

  /** Takes the step's number, and returns the number of correct results. */
  interface Step {
    long run(int number) throws Exception;
  }

  /** Prepares an operation. It returns a step, or else a subscription that only receives. */
  interface Operation {
    Object prepare(Driver scene) throws Exception;
  }

  private static final Map<String, Operation> CLIENT = Map.ofEntries(
      entry("get", s -> (Step) i ->
          one(s.cluster.values().get(s.key(i)).orElseThrow().bytes().length == s.data.length)),
      entry("put", s -> (Step) i -> one(s.cluster.values().put(s.key(i), s.data) > 0)),
      entry("get_many", s -> (Step) i -> s.cluster.values().getMany(s.keys).size()),
      entry("put_many", s -> (Step) i -> s.cluster.values().putMany(
          s.keys.stream().collect(Collectors.toMap(key -> key, key -> s.text.getBytes()))).size()),
      entry("transact", s -> (Step) i -> {
        var transaction = s.cluster.values().transaction();
        s.keys.forEach(key -> transaction.put(key, s.text));
        return s.count * one(transaction.commit().revision() > 0);
      }),
      entry("list", s -> (Step) i ->
          s.cluster.values().list(s.name).filter(found -> found.text().equals(s.text)).count()),
      entry("watch", s -> s.receive(
          s.cluster.values().watch(s.name), event -> event.kind() == ValueEvent.Kind.PUT)),
      entry("append", s -> (Step) i -> s.cluster.journal(s.name)
          .append(Collections.nCopies(s.count, new Journal.Item("", s.text)), null, null).size()),
      entry("follow", s -> (Step) i -> s.follow()),
      entry("process", s -> s.cluster.journal(s.name).process("bench", 100, entries -> {
        entries.forEach(entry -> s.arrived(true));
        return Result.done();
      })),
      entry("add", s -> (Step) i -> s.cluster.queue(s.name)
          .addAll(Collections.nCopies(s.count, new QueueItem(s.text))).size()),
      entry("add_binary", s -> (Step) i ->
          one(s.cluster.queue(s.name).add(QueueItem.ofBytes(s.data)) > 0)),
      entry("work", s -> s.cluster.queue(s.name)
          .work(s.count, work -> s.arrived(work.bytes().length == s.data.length))),
      entry("list_ready", s -> (Step) i -> s.cluster.queue(s.name)
          .entries(new EntryFilter().states(EntryStatus.State.READY)).count()),
      entry("lock", Driver::lock),
      entry("semaphore", Driver::semaphore),
      entry("hit", s -> {
        var cache = s.fullCache(s.name, s.count);
        long loaded = cache.get("0");
        return (Step) i -> one(cache.get("0") == loaded);
      }),
      entry("miss", s -> {
        var cache = s.fullCache(s.name, s.count);
        return (Step) i -> one(s.loads < cache.get(String.valueOf(s.count + i)));
      }),
      entry("invalidate", s -> {
        var caches = s.keys.stream().map(name -> s.fullCache(name, 1)).toList();
        return (Step) i -> {
          s.cluster.caches().invalidateAndWait(s.keys.get(0), "0");
          return one(s.loads < caches.get(0).get("0"));
        };
      }),
      entry("listen", s ->
          s.receive(s.cluster.messaging().watch(s.name), message -> message.text().equals(s.text))),
      entry("ask", s -> {
        var questions = s.cluster.questions();
        questions.answer(s.name, question -> question.bytes());
        return (Step) i ->
            one(questions.askAll(s.name, s.text.getBytes(), PATIENCE).get(0).text().equals(s.text));
      }),
      entry("run_jobs", s ->
          s.cluster.scheduler().registerJobRunner(s.name, run -> s.arrived(true))),
      entry("list_jobs", s -> (Step) i ->
          s.cluster.scheduler().getJobsByJobRunnerKey(s.name).count()),
      entry("watch_instances", Driver::watchInstances));

  private static final Map<String, Operation> SPRING = Map.of(
      "get", s -> {
        var cache = CoterieCacheManager.builder(s.cluster).build().getCache(s.name);
        int own = Math.min(OWN_KEYS, s.count);
        IntStream.range(0, own).forEach(key -> cache.put(key, s.data));
        return (Step) i -> one(Arrays.equals(cache.get(i % own, byte[].class), s.data));
      },
      "put", s -> {
        var cache = CoterieCacheManager.builder(s.cluster).build().getCache(s.name);
        return (Step) i -> {
          cache.put(s.key(i), s.data);
          return one(i % 100 != 0 || Arrays.equals(cache.get(s.key(i), byte[].class), s.data));
        };
      },
      "near_hit", s -> {
        var far = CoterieCacheManager.builder(s.cluster).build().getCache(s.name);
        s.inThreads(64, s.keys.stream().map(key -> Executors.callable(
            () -> far.put(key, s.text), 1L)).toList()).run(0);
        var near = CoterieCacheManager.builder(s.cluster)
            .nearCache(s.count, Duration.ofMinutes(10)).build().getCache(s.name);
        s.keys.forEach(near::get);
        return (Step) i -> one(s.text.equals(near.get(s.keys.get(0), String.class)));
      });

  private final Coterie cluster;
  private final String name;
  private final int count;
  private final int tally;
  private final String text;
  private final byte[] data;
  private final List<String> keys;
  private final AtomicLong arrivals = new AtomicLong();
  private long loads;

  private Driver(Coterie cluster, String[] words) {
    this.cluster = cluster;
    name = words[1];
    count = Integer.parseInt(words[2]);
    data = new byte[Integer.parseInt(words[3])];
    tally = Integer.parseInt(words[4]);
    new Random().nextBytes(data);
    text = "v".repeat(data.length);
    keys = IntStream.range(0, count).mapToObj(i -> name + "/" + i).toList();
  }

  public static void main(String[] arguments) throws Exception {
    var operations = arguments[0].equals("spring") ? SPRING : CLIENT;
    if (arguments.length == 1) {
      System.out.println(String.join(" ", operations.keySet()));
      return;
    }
    var cluster = Coterie.builder().timeout(PATIENCE).sessionTtl(PATIENCE).connect();
    var input = new BufferedReader(new InputStreamReader(System.in));
    var prepared = new ArrayList<>();
    int number = 0;
    for (var line = input.readLine(); line != null; line = input.readLine()) {
      var words = line.split(" ");
      long tally = 0;
      if (words[0].equals("prepare")) {
        prepared.add(operations.get(arguments[1]).prepare(new Driver(cluster, words)));
      } else {
        var step = (Step) prepared.get(prepared.size() - 1);
        for (int left = Integer.parseInt(words[1]); left > 0; left--) {
          tally += step.run(number++);
        }
      }
      System.out.println(tally);
    }
  }

  private static long one(boolean isCorrect) {
    return isCorrect ? 1 : 0;
  }

  private String key(int number) {
    return keys.get((int) (number * 7919L % count));
  }

  private Result arrived(boolean isCorrect) {
    if (isCorrect && arrivals.incrementAndGet() % tally == 0) {
      System.out.println(tally);
    }
    return Result.done();
  }

  private <T> Object receive(Watch<T> watch, Predicate<T> accept) {
    return keys.stream().map(key -> watch.listen(event -> arrived(accept.test(event)))).toList();
  }

  private long follow() throws InterruptedException {
    var left = new CountDownLatch(count);
    var following = cluster.journal(name).follow(0).listen(event -> {
      if (event instanceof Journal.Entry entry && entry.message().equals(text)) {
        left.countDown();
      }
    });
    left.await();
    following.close();
    return count;
  }

  private long turn(String lock, LockOptions options) throws InterruptedException {
    try (var held = cluster.lock(lock, options)) {
      return one(held.fence() > 0);
    }
  }

  private Step lock() throws InterruptedException {
    for (var key : keys) {
      cluster.lock(key);
    }
    return i -> turn(name + "." + i, new LockOptions());
  }

  private Step semaphore() {
    return inThreads(count,
        Collections.nCopies(count, () -> turn(name, new LockOptions().permits(PERMITS))));
  }

  private Step inThreads(int threads, List<Callable<Long>> calls) {
    var pool = (ThreadPoolExecutor) Executors.newFixedThreadPool(threads);
    pool.prestartAllCoreThreads();
    return i -> {
      long correct = 0;
      for (var result : pool.invokeAll(calls)) {
        correct += result.get();
      }
      return correct;
    };
  }

  private Cache<Long> fullCache(String cacheName, int entries) {
    Cache<Long> cache = cluster.caches()
        .getCache(cacheName, key -> ++loads, new CacheSettings().maxEntries(entries));
    IntStream.range(0, entries).forEach(key -> cache.get(String.valueOf(key)));
    return cache;
  }

  private Object watchInstances() throws InterruptedException {
    var subscriptions = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      var first = new CountDownLatch(1);
      subscriptions.add(cluster.watchInstances(name).listen(instances -> {
        arrived(first.getCount() == 0 && instances.size() == count);
        first.countDown();
      }));
      first.await();
    }
    return subscriptions;
  }
}
