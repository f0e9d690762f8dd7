package contract;

import static contract.Checks.need;
import static java.time.Duration.ofMillis;

import coterie.Coterie;
import coterie.CoterieException;
import coterie.EntryProcessorResult;
import coterie.Handler;
import coterie.JobConfig;
import coterie.Journal;
import coterie.Result;
import coterie.Scheduler;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.stream.IntStream;
import javax.tools.ToolProvider;

/** The threads and small operations that the checks share. */
final class Tools {
  static final ExecutorService POOL = Executors.newCachedThreadPool();
  private static final int BATCH = 64;

  interface Step {
    void run(int index) throws Exception;
  }

  private Tools() { }

  /** Returns the code or class of the call's error, or an empty string if it succeeds. */
  static String fails(Callable<?> call) {
    try {
      call.call();
      return "";
    } catch (CoterieException e) {
      return e.code();
    } catch (Exception | AssertionError e) {
      return e.getClass().getSimpleName();
    }
  }

  static String failsToRun(Checks.Check call) {
    return fails(() -> {
      call.run();
      return null;
    });
  }

  static long now() {
    return System.nanoTime() / 1_000_000;
  }

  static void nap(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Runs the step on this many threads at once. */
  static void together(int count, Step step) throws Exception {
    var running = IntStream.range(0, count).mapToObj(i -> beside(() -> step.run(i))).toList();
    for (var one : running) {
      one.get();
    }
  }

  static Future<?> beside(Checks.Check task) {
    return POOL.submit(() -> {
      task.run();
      return null;
    });
  }

  /** Returns whether the lock could be acquired, and releases it. */
  static boolean tryOnce(Coterie cluster, String name) {
    Lock lock = cluster.lockService().getLockForName(name);
    if (!lock.tryLock()) {
      return false;
    }
    lock.unlock();
    return true;
  }

  /** Processes all pending entries with the batch loop of Confluence's guide, and returns them. */
  static List<Journal.Entry> drain(Coterie cluster, String journal) {
    var seen = new ArrayList<Journal.Entry>();
    int successCount;
    do {
      successCount = cluster.journals().<Integer>processEntriesAs(journal, BATCH, entries -> {
        int count = 0;
        for (var entry : entries) {
          try {
            seen.add(entry);
            count++;
          } catch (RuntimeException e) {
            return EntryProcessorResult.failure(count, entry.id());
          }
        }
        return EntryProcessorResult.success(count);
      }).orElse(0);
    } while (successCount == BATCH);
    return seen;
  }

  static JobConfig job(String runner) {
    return JobConfig.forJobRunnerKey(runner);
  }

  static JobConfig everyTenthOfASecond() {
    return JobConfig.local().every(ofMillis(100));
  }

  /** Returns a handler that counts its runs. */
  static Handler<Scheduler.Run> counting(AtomicInteger runs) {
    return run -> Result.done("" + runs.incrementAndGet());
  }

  /** Returns whether an application with a variable named `cluster` compiles this statement. */
  static boolean compiles(String statement) throws IOException {
    var file = Files.createTempDirectory(Cluster.ROOT, "source").resolve("Statement.java");
    Files.writeString(file, "import coterie.*; import java.time.*; class Statement {"
        + " void run(Coterie cluster) { " + statement + "; } }");
    return ToolProvider.getSystemJavaCompiler().run(null, null, OutputStream.nullOutputStream(),
        "-proc:none", "-cp", System.getProperty("java.class.path"), file.toString()) == 0;
  }

  /** Sends a signal to a process that this check has started. */
  static void signal(String name, ProcessHandle process) throws Exception {
    need(new ProcessBuilder("sh", "-c", "kill -s " + name + " " + process.pid()).start()
        .waitFor() == 0, "cannot send " + name + " to " + process);
  }

  static String http(String url) throws IOException {
    try (var in = URI.create(url).toURL().openStream()) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
