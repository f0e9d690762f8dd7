package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.channels.SocketChannel;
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
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.function.Executable;

/** Waits, real nodes, and the check that a test class leaves no thread or socket behind. */
abstract class Kit {
  static final Path FOLDER = Path.of(System.getenv("FOLDER"));
  static final Duration LONG = Duration.ofSeconds(60);
  static final String ODD = "../a//b?c=%41&d+e *~#\u00e4\ud83d\ude00";
  static final byte[] BINARY = {0, -1, 10, -128};
  private static final BufferedReader DRIVER =
      new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
  private static int threadsBefore;
  private static long descriptorsBefore;

  @BeforeAll
  static void countResources() throws IOException {
    threadsBefore = threads().size();
    // Java keeps a socket of its own from the first channel on.
    SocketChannel.open().close();
    descriptorsBefore = descriptors();
  }

  @AfterAll
  static void leavesNoThreadOrSocket() throws Exception {
    assertTrue(threads().size() <= threadsBefore, () -> "threads are left: " + threads());
    eventually(Kit::descriptors, count -> count <= descriptorsBefore);
  }

  static CoterieException fails(String code, Executable call) {
    var error = assertThrows(CoterieException.class, call);
    assertEquals(code, error.code(), error::toString);
    return error;
  }

  static CoterieException failsLater(String code, Future<?> future) {
    return fails(code, () -> {
      throw assertThrows(ExecutionException.class, () -> done(future)).getCause();
    });
  }

  static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
    return Objects.requireNonNull(queue.poll(LONG.toSeconds(), TimeUnit.SECONDS), "nothing came");
  }

  /** Runs the task on a new thread. */
  static <T> Future<T> beside(Callable<T> task) {
    var future = new FutureTask<>(task);
    var thread = new Thread(future);
    thread.setDaemon(true);
    thread.start();
    return future;
  }

  static <T> T done(Future<T> future) throws Exception {
    return future.get(LONG.toSeconds(), TimeUnit.SECONDS);
  }

  /** Asks java.py to act on a node or token, and returns its response. */
  static String order(String what) throws IOException {
    System.out.println("do " + what);
    return DRIVER.readLine();
  }

  /** Connects to the nodes that these letters name. */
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

  static ProcessBuilder java(Class<?> program, String argument) {
    return new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
        System.getProperty("java.class.path"), program.getName(), argument);
  }

  /** Runs the program, and checks its exit status. */
  static void run(ProcessBuilder program, int status) throws Exception {
    var process = program.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    try {
      assertEquals(status, done(process.onExit()).exitValue());
    } finally {
      process.destroyForcibly();
    }
  }

  static List<String> threads() {
    return Thread.getAllStackTraces().keySet().stream().map(Thread::getName)
        .filter(name -> name.startsWith("coterie")).toList();
  }

  /** Counts the file descriptors of sockets and selectors. */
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
