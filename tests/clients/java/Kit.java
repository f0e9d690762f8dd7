package coterie;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** Checks, waits, and orders to the test driver. */
final class Kit {
  static final Path FOLDER = Path.of(System.getenv("FOLDER"));
  static final Duration LONG = Duration.ofSeconds(60);
  private static final BufferedReader DRIVER =
      new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

  interface Body {
    void run() throws Exception;
  }

  private Kit() { }

  static void test(String what, Body body) {
    long began = System.nanoTime();
    try {
      body.run();
      long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - began);
      System.out.println("ok " + what + (seconds < 3 ? "" : " (" + seconds + " s)"));
    } catch (Exception | AssertionError e) {
      var places = Arrays.stream(e.getStackTrace()).limit(6).toList();
      System.out.println(
          ("failed " + what + "\t" + e + " " + e.getCause() + " " + places).replace('\n', ' '));
    }
  }

  static void same(Object seen, Object wanted) {
    if (!Objects.deepEquals(seen, wanted)) {
      throw new AssertionError(seen + " instead of " + wanted);
    }
  }

  static void holds(boolean condition) {
    same(condition, true);
  }

  static <T extends Exception> T fails(Class<T> kind, Body body) {
    try {
      body.run();
    } catch (Exception e) {
      if (kind.isInstance(e)) {
        return kind.cast(e);
      }
      throw new AssertionError(e);
    }
    throw new AssertionError("no " + kind);
  }

  static CoterieException fails(String code, Body body) {
    var e = fails(CoterieException.class, body);
    if (!e.code().equals(code)) {
      throw new AssertionError(e.code() + " instead of " + code, e);
    }
    return e;
  }

  static CoterieException failsLater(String code, Future<?> future) {
    var cause = fails(ExecutionException.class, () -> done(future)).getCause();
    return fails(code, () -> {
      throw (Exception) cause;
    });
  }

  static void eventually(Callable<Boolean> condition) throws Exception {
    long end = System.nanoTime() + LONG.toNanos();
    while (!condition.call()) {
      holds(end - System.nanoTime() > 0);
      Thread.sleep(20);
    }
  }

  static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
    return Objects.requireNonNull(queue.poll(LONG.toSeconds(), TimeUnit.SECONDS), "nothing came");
  }

  static <T> Future<T> beside(Callable<T> task) {
    var future = new FutureTask<>(task);
    new Thread(future).start();
    return future;
  }

  static <T> T done(Future<T> future) throws Exception {
    return future.get(LONG.toSeconds(), TimeUnit.SECONDS);
  }

  static String order(String what) throws IOException {
    System.out.println("do " + what);
    return DRIVER.readLine();
  }

  /** A letter for each node. */
  static Coterie at(String nodes) {
    return builder(nodes).connect();
  }

  static Coterie withoutSessions(String nodes) {
    return builder(nodes).sessions(false).connect();
  }

  static Coterie.Builder builder(String nodes) {
    return Coterie.builder().timeout(LONG).sessionTtl(LONG).addresses(Arrays.stream(nodes.split(""))
        .map(node -> FOLDER.resolve(node).toString()).toArray(String[]::new));
  }

  static Client client(Coterie cluster) throws ReflectiveOperationException {
    var field = Coterie.class.getDeclaredField("client");
    field.setAccessible(true);
    return (Client) field.get(cluster);
  }

  /** Makes the client check its fallbacks now, as it does by itself after 30 s. */
  static void checkFallbacks(Coterie cluster) throws ReflectiveOperationException {
    var client = client(cluster);
    client.calls().onLoop(checked -> {
      client.transport().fallbacks().checkNow();
      checked.complete(null);
    });
  }

  /** Blocks the client's I/O thread during the task, so that its calls arrive together. */
  static <T> T together(Coterie cluster, Callable<T> task) throws Exception {
    var resume = new Semaphore(0);
    client(cluster).transport().loop().post(resume::acquireUninterruptibly);
    try {
      return task.call();
    } finally {
      resume.release();
    }
  }

  static List<String> threads() {
    return Thread.getAllStackTraces().keySet().stream().map(Thread::getName)
        .filter(name -> name.startsWith("coterie")).toList();
  }

  /** Those of sockets and selectors. */
  static long descriptors() throws IOException {
    try (var all = Files.list(Path.of("/proc/self/fd"))) {
      return all.filter(one -> {
        try {
          return Files.readSymbolicLink(one).toString().matches("(socket|anon_inode):.*");
        } catch (IOException e) {
          return false;
        }
      }).count();
    }
  }
}
