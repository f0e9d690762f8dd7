import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.Coterie;
import coterie.CoterieException;
import coterie.spring.CoterieCacheManager;
import coterie.testing.CoterieTest;
import coterie.testing.LocalCluster;
import coterie.testing.LocalNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks a local cluster's isolation, fault injection and cleanup. */
class LocalClusterTest {
  /** Starts a cluster, prints its directory, and waits to be killed. */
  static final class Abandoning {
    public static void main(String[] arguments) throws IOException {
      var local = LocalCluster.start();
      local.connect().values().put("key", "value");
      local.leader().freeze();
      System.out.println(Path.of(local.addresses()[0]).getParent());
      System.in.read();
    }
  }

  /** Runs the how-to page's worker at the nodes that the environment names. */
  static final class Connecting {
    public static void main(String[] arguments) throws InterruptedException {
      Mailer.start(Coterie.connect(), System.out::println).ended().await();
    }
  }

  /** Returns the command for a JVM that has neither Spring nor JUnit on its class path. */
  private static ProcessBuilder java(Class<?> main) {
    var path = System.getProperty("java.class.path").replaceAll(":/usr/share/java/[^:]*", "");
    return new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", path,
        main.getName()).redirectError(ProcessBuilder.Redirect.INHERIT);
  }

  private static boolean hasProcesses(Path directory) {
    return ProcessHandle.allProcesses().anyMatch(
        process -> process.info().commandLine().orElse("").contains(directory.toString()));
  }

  @Test
  void restartKeepsDataAndCloseRemovesEverything() throws Exception {
    var local = LocalCluster.start();
    var node = local.leader();
    var directory = Path.of(node.address()).getParent();
    var client = local.connect();
    try (local) {
      client.values().put("key", "kept");
      assertEquals("default", client.instances().get(0).application());
      assertNotEquals(System.getenv("COTERIE_INSTANCE"), client.instances().get(0).instance());
      node.kill();
      assertFalse(node.isRunning());
      node.restart();
      assertEquals("kept", client.values().get("key").orElseThrow().text());
      node.freeze();
      assertThrows(CoterieException.class,
          local.connect(options -> options.timeout(Duration.ofMillis(200)))::status);
      assertTrue(hasProcesses(directory));
      Thread.currentThread().interrupt();
    }
    assertTrue(Thread.interrupted());
    assertFalse(Files.exists(directory));
    eventually(() -> !hasProcesses(directory));
    assertEquals("client_closed", assertThrows(CoterieException.class, client::status).code());
    Support.assertFails(IllegalStateException.class, "closed", node::restart);
    local.close();
  }

  @Test
  void ignoresInvalidSettingsAndCleansUpAfterAKilledJvm() throws Exception {
    var builder = java(Abandoning.class);
    List.of("COTERIE_TOKEN", "COTERIE_APP", "COTERIE_SESSIONS")
        .forEach(name -> builder.environment().put(name, "not / valid"));
    var jvm = builder.start();
    var directory = Path.of(jvm.inputReader().readLine());
    assertTrue(Files.exists(directory));
    jvm.destroyForcibly().waitFor();
    eventually(() -> !Files.exists(directory) && !hasProcesses(directory));
  }

  @Test
  @CoterieTest
  void childProcessesUseTheCluster(LocalCluster local) throws Exception {
    var cli = new ProcessBuilder(System.getenv("COTERIE_BIN"), "queue", "add", "mail", "welcome",
        "ann@example.com");
    assertEquals(0, local.configure(cli).start().waitFor());
    var worker = local.configure(java(Connecting.class)).start();
    try {
      assertEquals("ann@example.com", worker.inputReader().readLine());
    } finally {
      worker.destroy();
      worker.waitFor();
    }
  }

  @Test
  @CoterieTest
  void theWorkerRunsItsOwnNode(LocalCluster local) throws Exception {
    // The cluster's directory is short enough for a socket, and is removed afterwards.
    var state = Path.of(local.addresses()[0]).resolveSibling("state");
    var command = local.configure(java(Mailer.class)).redirectErrorStream(true);
    command.environment().put("XDG_STATE_HOME", state.toString());
    command.environment().put("COTERIE_DEVELOPMENT", "1");
    var worker = command.start();
    try {
      var lines = worker.inputReader().lines().iterator();
      var warning = eventually(lines::next, line -> line.contains("development node"));
      try (var producer = Coterie.builder().token("").application("").instance("")
          .addresses(warning.replaceAll(".* its data in |; in production.*", "")).connect()) {
        producer.queue("mail").add("ann@example.com");
      }
      eventually(lines::next, "sent to ann@example.com"::equals);
    } finally {
      worker.destroy();
      worker.waitFor();
      eventually(() -> !hasProcesses(state));
    }
  }

  @Test
  void explainsFailedStarts(@TempDir Path empty) {
    var before = ProcessHandle.current().children().toList();
    var failed = IllegalStateException.class;
    Support.assertFails(failed, "set COTERIE_BIN",
        LocalCluster.builder().executable(empty.resolve("coterie"))::start);
    Support.assertFails(failed, "--unknown", LocalCluster.builder().args("--unknown")::start);
    Support.assertFails(failed, "timed out after 1 ms",
        LocalCluster.builder().args("--passive").timeout(Duration.ofMillis(1))::start);
    assertTrue(ProcessHandle.current().children().allMatch(before::contains));
    assertThrows(IllegalArgumentException.class, () -> LocalCluster.builder().nodes(2));
  }

  @Test
  @Tag("long")
  void parallelClustersKeepTheirCachesThroughFaults() {
    Support.concurrently(2, index -> {
      try (var local = LocalCluster.builder().nodes(3 + 2 * index).start()) {
        var cache = CoterieCacheManager.builder(local.connect()).build().getCache("a");
        assertNull(cache.putIfAbsent("key", "first"));
        var frozen = local.leader();
        frozen.freeze();
        assertNotSame(frozen, local.leader());
        cache.put("key", index);
        frozen.thaw();
        local.nodes().forEach(LocalNode::kill);
        local.nodes().forEach(LocalNode::restart);
        local.leader();
        assertEquals(index, cache.get("key").get());
        return index;
      }
    });
  }

  @Test
  @Tag("long")
  @CoterieTest
  void closesWithAWorkerAndNoNode(LocalCluster local, Coterie client) throws InterruptedException {
    var worker = Mailer.start(client, address -> { });
    var hold = client.lock("held");
    local.leader().kill();
    local.close();
    assertTrue(worker.ended().isSet());
    assertFalse(hold.isValid());
  }
}
