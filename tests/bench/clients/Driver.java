import coterie.Coterie;
import coterie.QueueItem;
import coterie.Result;
import coterie.WorkQueue;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.util.Arrays;
import java.util.Collections;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;

/**
 * The Java driver of the client benchmark.
 *
 * <p>Usage: {@code Driver SYSTEM ADDRESS CASE COUNT CONCURRENCY REPLICAS}. The system property
 * {@code warmup} sets the number of operations with which the warm-up begins.
 */
public final class Driver {
  static final String VALUE = "v".repeat(100);
  private static final int WARMUP_THREADS = 16;
  /** The JIT compiler has settled once it works for less than this share of a second of calls. */
  private static final double SETTLED = 0.01;
  private static final int MAX_WARMUP_SECONDS = 5;

  /** The system under test. Each thread passes its own index, which selects its key or lock. */
  interface Store {
    String get(int thread);

    void put(int thread);

    void lockAndUnlock(int thread) throws InterruptedException;

    void add(int thread);

    /** Adds entries in one batch. */
    void fill(int count);

    /** Passes each entry's id and message to the handler, until all are acknowledged. */
    void work(int count, int threads, BiConsumer<Object, String> handler) throws Exception;

    /** Returns the number of entries that are not acknowledged. */
    long backlog();

    /** Deletes the queue and disconnects. */
    void close();
  }

  interface Operation {
    void run(int thread) throws Exception;
  }

  private Driver() { }

  public static void main(String[] arguments) throws Exception {
    var name = arguments[2];
    int count = Integer.parseInt(arguments[3]);
    int threads = Integer.parseInt(arguments[4]);
    int warmup = Integer.getInteger("warmup", 30_000);
    // Concurrent writes share a disk flush, so they reach the JIT compiler's thresholds sooner.
    int warmupThreads = Math.max(threads, WARMUP_THREADS);
    var store = connect(arguments[0], arguments[1], warmupThreads, Integer.parseInt(arguments[5]));
    prepare(store, name, warmup, warmupThreads).call();
    // A lone caller takes other branches, most of which it reaches soonest with reads.
    prepare(store, "get", 2 * warmup, 1).call();
    settleCompiler(store, name, warmup / 10, threads);
    var run = prepare(store, name, count, threads);
    long expectedBacklog = name.equals("add") ? store.backlog() + count : 0;
    awaitIdleCompiler();
    System.out.println("ready");
    System.in.read();

    double cpuBefore = cpuSeconds();
    long start = System.nanoTime();
    var latencies = run.call();
    double seconds = (System.nanoTime() - start) / 1e9;
    double cpu = cpuSeconds() - cpuBefore;

    verify(store.backlog() == expectedBacklog, "the queue has the wrong length");
    verify(!name.equals("put") || VALUE.equals(store.get(0)), "a put was lost");
    Arrays.sort(latencies);
    System.out.printf(Locale.ROOT,
        "{\"operations\": %d, \"seconds\": %f, \"cpu_seconds\": %f, \"p50_ms\": %s}%n",
        count, seconds, cpu, latencies.length == 0 ? null : latencies[count / 2] / 1e6);
    store.close();
  }

  static void verify(boolean condition, String otherwise) {
    if (!condition) {
      throw new IllegalStateException(otherwise);
    }
  }

  static void inParallel(int threads, Operation body) throws Exception {
    var pool = Executors.newFixedThreadPool(threads);
    var futures = IntStream.range(0, threads).mapToObj(thread -> pool.submit(() -> {
      body.run(thread);
      return null;
    })).toList();
    pool.shutdown();
    for (var future : futures) {
      future.get();
    }
  }

  private static Store connect(String system, String address, int threads, int replicas)
      throws IOException {
    var prefix = "bench." + UUID.randomUUID().toString().substring(0, 8);
    return switch (system) {
      case "coterie" -> new CoterieStore(address, prefix);
      case "redis" -> new RedisStore(address, prefix, threads, replicas);
      default -> throw new IllegalArgumentException("unknown system: " + system);
    };
  }

  /** Writes the data that a case needs. The returned task runs it and returns its latencies. */
  private static Callable<long[]> prepare(Store store, String name, int count, int threads)
      throws Exception {
    if (name.equals("get")) {
      inParallel(threads, store::put);
    } else if (name.equals("work")) {
      for (int left = count; left > 0; left -= 1000) {
        store.fill(Math.min(left, 1000));
      }
      return () -> work(store, count, threads);
    }
    Operation operation = switch (name) {
      case "get" -> thread -> verify(VALUE.equals(store.get(thread)), "a value is wrong");
      case "put" -> store::put;
      case "lock" -> store::lockAndUnlock;
      case "add" -> store::add;
      default -> throw new IllegalArgumentException("unknown case: " + name);
    };
    return () -> repeat(operation, count, threads);
  }

  private static long[] repeat(Operation operation, int count, int threads) throws Exception {
    var latencies = new long[count];
    var next = new AtomicInteger(threads);
    inParallel(threads, thread -> {
      for (int i = thread; i < count; i = next.getAndIncrement()) {
        long start = System.nanoTime();
        operation.run(thread);
        latencies[i] = System.nanoTime() - start;
      }
    });
    return latencies;
  }

  /** Returns no latencies, because those of a prefilled queue only reflect its length. */
  private static long[] work(Store store, int count, int threads) throws Exception {
    var intact = ConcurrentHashMap.newKeySet(count);
    store.work(count, threads, (id, message) -> {
      if (VALUE.equals(message)) {
        intact.add(id);
      }
    });
    verify(intact.size() == count, "entries were lost or damaged");
    return new long[0];
  }

  /** Runs the case in rounds of this many operations until the JIT compiler has settled. */
  private static void settleCompiler(Store store, String name, int count, int threads)
      throws Exception {
    var compiler = ManagementFactory.getCompilationMXBean();
    for (int second = 0; second < MAX_WARMUP_SECONDS; second++) {
      long compiledMillis = compiler.getTotalCompilationTime();
      long start = System.nanoTime();
      while (System.nanoTime() - start < TimeUnit.SECONDS.toNanos(1)) {
        prepare(store, name, Math.max(count, threads), threads).call();
      }
      if (compiler.getTotalCompilationTime() - compiledMillis < SETTLED * 1000) {
        return;
      }
    }
  }

  /** Waits for the compilations that the warm-up has queued, which would count as CPU time. */
  private static void awaitIdleCompiler() throws InterruptedException {
    double before;
    do {
      before = cpuSeconds();
      Thread.sleep(200);
    } while (cpuSeconds() > before);
  }

  private static double cpuSeconds() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
  }

  private static final class CoterieStore implements Store {
    private final Coterie cluster;
    private final WorkQueue queue;
    private final String prefix;

    CoterieStore(String address, String prefix) {
      this.prefix = prefix;
      cluster = Coterie.connect(address.split(","));
      queue = cluster.queue(prefix);
    }

    @Override
    public String get(int thread) {
      return cluster.values().get(prefix + thread).orElseThrow().text();
    }

    @Override
    public void put(int thread) {
      cluster.values().put(prefix + thread, VALUE);
    }

    @Override
    public void lockAndUnlock(int thread) throws InterruptedException {
      cluster.lock(prefix + thread).close();
    }

    @Override
    public void add(int thread) {
      queue.add(VALUE);
    }

    @Override
    public void fill(int count) {
      queue.addAll(Collections.nCopies(count, new QueueItem(VALUE)));
    }

    @Override
    public void work(int count, int threads, BiConsumer<Object, String> handler)
        throws InterruptedException {
      var remaining = new CountDownLatch(count);
      var worker = queue.work(threads, work -> {
        handler.accept(work.entry().id(), work.message());
        remaining.countDown();
        return Result.done();
      });
      verify(remaining.await(10, TimeUnit.MINUTES), "the worker did not receive all entries");
      worker.close();
    }

    @Override
    public long backlog() {
      return queue.info().map(info -> info.length() + info.active() + info.dead()).orElse(0L);
    }

    @Override
    public void close() {
      queue.drop();
      cluster.close();
    }
  }
}
