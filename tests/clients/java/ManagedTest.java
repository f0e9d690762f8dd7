package coterie;

import static coterie.ManagedExit.single;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Clients with a managed node: a real one, or a script in place of the program. */
final class ManagedTest extends Kit {
  private static final Logger LOGGER = Logger.getLogger("coterie");
  private static final String READY = "echo '{\"type\":\"ready\",\"node\":\"own\",\"data\":\""
      + FOLDER.resolve("absent") + "\"}'\n";

  private final List<String> log = new CopyOnWriteArrayList<>();

  @BeforeEach
  void captureLog() {
    LOGGER.setFilter(line -> !log.add(line.getLevel() + " " + line.getMessage()));
  }

  @AfterEach
  void releaseLog() {
    LOGGER.setFilter(null);
  }

  @Test
  void startPassesItsSettingsOnAndCloseLeavesNothing() throws Exception {
    var threads = threads();
    var node = single("own").set("tag", Map.of("zone", "z")).set("seeds", null)
        .set("linger", Duration.ofMinutes(10));
    try (var cluster = node.start(with("COTERIE_API", System.getenv("PLAIN")))) {
      assertEquals("own", cluster.status().node());
      assertEquals(Map.of("zone", "z"), cluster.members().get(0).tags());
      assertTrue(cluster.lock("own").isValid());
    }
    assertTrue(log.contains("INFO stopped"));
    assertEquals(List.of(), commands());
    assertTrue(threads.containsAll(threads()));
  }

  @Test
  void processesShareTheNodesNameAndCursorsUnlessTheyHaveTheirOwn() throws Exception {
    var options = Coterie.builder().instance("third");
    try (var first = single("own").start();
        var second = single("own").start();
        var third = single("own").client(options).start(with("COTERIE_INSTANCE", "unused"));
        var fourth = single("own").start(with("COTERIE_INSTANCE", "fourth"))) {
      var all = List.of(first, second, third, fourth);
      assertEquals(List.of("own", "own", "third", "fourth"),
          all.stream().map(one -> one.instance().name()).toList());
      first.journal("shared").append("t", "m");
      for (var one : all) {
        assertEquals(one == second ? 0L : 1L, one.journal("shared").count("c"));
        if (one != second) {
          assertEquals(1,
              one.journals().processEntries("shared", "c", 9, LONG, batch -> Result.done()));
        }
      }
    }
  }

  @Test
  void closeGrantsNoLockAfterItsDrain() throws Exception {
    try (var holder = single("own").start(); var closing = single("own").start()) {
      var held = holder.lock("contended");
      var hasEnded = new Semaphore(0);
      // This part begins to end after the drain, but before the waiter's request ends.
      client(closing).add(new Client.Part() {
        @Override
        public boolean endsLast() {
          return true;
        }

        @Override
        public void beginToEnd() {
          held.close();
          hasEnded.acquireUninterruptibly();
        }
      });
      var waiter = beside(() -> {
        try {
          return closing.lock("contended");
        } finally {
          hasEnded.release();
        }
      });
      eventually(() -> holder.lockInfo("contended"), info -> info.waiters() == 1);
      closing.close();
      failsLater("client_closed", waiter);
    }
  }

  @Test
  void addressesAreFallbacksAndUnknownLinesAreIgnored() throws Exception {
    var program = script("read -r _; echo text; echo '{\"type\":\"new\"}'\n"
        + "echo '{\"type\":\"log\",\"level\":\"error\",\"message\":\"{0} it\\u0027s\"}'\n"
        + READY + "read -r _");
    try (var cluster = Coterie.node().client(builder("a")).start(program)) {
      assertEquals("a", cluster.status().node());
      assertTrue(log.contains("SEVERE {0} it's"));
    }
  }

  @Test
  void failedStartSaysWhyAndLeavesNothing() throws Exception {
    var threads = threads();
    failsWith("bad_argument", "COTERIE_DEVELOPMENT=1",
        () -> Coterie.node().start(with("COTERIE_DEVELOPMENT", "")));
    failsWith("bad_argument", "seeds is not", () -> Coterie.node().set("data", FOLDER).start());
    failsWith("bad_argument", "seeds is set",
        () -> Coterie.node().set("seeds", new String[] {"127.0.0.1"}).start());
    failsWith("no_node", "set COTERIE_BIN",
        () -> Coterie.node().start(with("COTERIE_BIN", FOLDER.resolve("absent").toString())));
    failsWith("no_node", "status 3: attach --timeout 61500ms", () -> Coterie.node()
        .startTimeout(Duration.ofMillis(61_500)).start(script("printf %s \"$*\" >&2; exit 3")));
    var silent = script("cat >/dev/null");
    failsWith("timeout", "not ready",
        () -> Coterie.node().startTimeout(Duration.ofMillis(1)).start(silent));
    Thread.currentThread().interrupt();
    fails("interrupted",
        () -> Coterie.node().client(Coterie.builder().interruptible(true)).start(silent));
    assertTrue(Thread.interrupted());
    assertEquals(List.of(), commands());
    assertTrue(threads.containsAll(threads()));
  }

  @Test
  void clientOptionsAndOtherTypesAreNotSettingsOfTheNode() throws Exception {
    var invalid = IllegalArgumentException.class;
    for (var name : List.of("token", "follow_node", "sessionTtl", "on-error")) {
      assertTrue(assertThrows(invalid, () -> Coterie.node().set(name, "x")).getMessage()
          .contains("client("));
    }
    Coterie.node().set("session-ttl", LONG).set("ca", FOLDER).set("advertise", "a");
    assertThrows(invalid, () -> Coterie.node().set("seeds", List.of(new Object())));
    assertThrows(invalid,
        () -> single("never").client(Coterie.builder().application("a/b")).start());
    assertFalse(Files.exists(FOLDER.resolve("never")));
  }

  @Test
  void sessionSurvivesWhenTheCommandAndTheNodeAreKilled() throws Exception {
    var options = Coterie.builder().timeout(LONG).sessionTtl(Duration.ofMinutes(10));
    try (var cluster = single("own").client(options).start(); var held = cluster.lock("kept")) {
      var command = commands().get(0);
      var node = nodeIn("own").orElseThrow();
      command.destroyForcibly();
      node.destroyForcibly();
      eventually(ManagedTest::commands, all -> !all.isEmpty() && !all.contains(command));
      cluster.values().put("kept", "", new WriteOptions().guard(held.guard()));
    }
  }

  @Test
  void dyingCommandIsReportedAndOneThatGivesUpIsNotRestarted() throws Exception {
    var errors = new LinkedBlockingQueue<CoterieException>();
    var node = Coterie.node().client(Coterie.builder().onError(errors::add));
    try (var cluster = node.start(script(READY + "exit 7"))) {
      assertTrue(next(errors).getMessage().contains("exited with status 7"));
    }
    var error = "echo '{\"type\":\"error\",\"code\":\"unavailable\",\"message\":\"deleted\"}'";
    try (var cluster = node.start(script(READY + error))) {
      assertEquals("unavailable", next(errors).code());
      eventually(Kit::threads, names -> !names.contains("coterie-node"));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"hooks", "closing", "sessionless"})
  void exitingJvmUsesItsNodeToTheEndAndWaitsForItToStop(String mode) throws Exception {
    assertTrue(exit(mode, 0).containsAll(List.of("stopped", "last")));
    if (mode.equals("hooks")) {
      try (var cluster = single(mode).start()) {
        assertEquals(List.of("by handler", "by hook"), cluster.values().keys("").toList());
      }
    }
  }

  @Test
  void hookThatOutlastsTheSessionKeepsTheNode() throws Exception {
    assertTrue(exit("late", 0).containsAll(List.of("stopped", "last")));
    try (var cluster = single("late").start()) {
      assertEquals(List.of("by hook"), cluster.values().keys("").toList());
    }
  }

  @ParameterizedTest
  @CsvSource({"terminated, 143", "daemon, 0", "closed, 0"})
  void lockHolderAndSessionEndBeforeTheNodeStops(String mode, int status) throws Exception {
    var output = exit(mode, status);
    assertEquals(List.of("finished", "stopped", "last"),
        output.stream().filter(List.of("finished", "stopped", "last")::contains).toList());
    try (var cluster = single(mode).start()) {
      cluster.tryLock("work").orElseThrow();
    }
  }

  @Test
  @Tag("timing")
  void overdueLockHolderFinishesInItsGracePeriod() throws Exception {
    lockHolderAndSessionEndBeforeTheNodeStops("overdue", 143);
  }

  @ParameterizedTest
  @ValueSource(strings = {"server", "stuck"})
  void jvmWithAThreadThatNeverEndsWaitsForTheHandoverAndDoesNotDetach(String mode)
      throws Exception {
    assertEquals(List.of("handed over"), exit(mode, 143).stream()
        .filter(List.of("handed over", "stopped", "last")::contains).toList());
    eventually(() -> nodeIn(mode), Optional::isEmpty);
  }

  /** Runs ManagedExit, checks its exit status, and returns its output. */
  private static List<String> exit(String mode, int status) throws Exception {
    var log = FOLDER.resolve(mode + ".log");
    var builder = java(ManagedExit.class, mode);
    // The pause gives a JVM that does not wait the time to halt.
    builder.environment().putAll(script("""
        late() { sleep 0.2; echo '{"type":"log","message":"'"$1"'"}'; }
        '%s' "$@" | while read -r line; do
          [ "$line" != '{"type":"exiting"}' ] || late 'handed over'
          printf '%%s\\n' "$line"
        done
        late last""".formatted(System.getenv("COTERIE_BIN"))));
    run(builder.redirectOutput(log.toFile()), status);
    return Files.readAllLines(log);
  }

  private static Optional<ProcessHandle> nodeIn(String name) {
    // The node's child, which watches its runners, has the same command line.
    var all = ProcessHandle.allProcesses().filter(one -> one.info().commandLine().orElse("")
        .endsWith("--managed-node=" + FOLDER.resolve(name))).toList();
    return all.stream().filter(one -> one.parent().filter(all::contains).isEmpty()).findAny();
  }

  private static void failsWith(String code, String text, Executable body) {
    var message = fails(code, body).getMessage();
    assertTrue(message.contains(text), message);
  }

  private static List<ProcessHandle> commands() {
    return ProcessHandle.current().children().toList();
  }

  private static Map<String, String> with(String variable, String value) {
    var environment = new HashMap<>(System.getenv());
    environment.put(variable, value);
    return environment;
  }

  /** Returns an environment in which this shell script is the coterie program. */
  private static Map<String, String> script(String text) throws IOException {
    var file = Files.writeString(Files.createTempFile(FOLDER, "program", ""), "#!/bin/sh\n" + text);
    assertTrue(file.toFile().setExecutable(true));
    return with("COTERIE_BIN", file.toString());
  }
}
