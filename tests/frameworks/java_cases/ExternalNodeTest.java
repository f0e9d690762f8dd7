import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import coterie.Admin;
import coterie.Coterie;
import coterie.CoterieException;
import coterie.testing.CoterieTest;
import coterie.testing.LocalCluster;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Checks start() and the fixtures in JVMs that do not take their system for Linux. */
class ExternalNodeTest {
  /** These tests run in a JVM without COTERIE_EXTERNAL_NODE. */
  static class WithoutNode {
    @Test
    void failuresNameThePlatformAndTheRemedy() {
      var error = assertThrows(CoterieException.class, Coterie::start);
      assertEquals("no_node", error.code());
      var message = assertThrows(IllegalStateException.class, LocalCluster::start).getMessage();
      assertEquals(message, error.getMessage());
      List.of(System.getProperty("os.name"), "only on Linux", "container", "COTERIE_EXTERNAL_NODE",
          "docs/how-to/install.md").forEach(text -> assertTrue(message.contains(text), message));
      assertFalse(message.contains("coterie-bin"), message);
    }
  }

  /** These tests run in a JVM with COTERIE_EXTERNAL_NODE. */
  @CoterieTest
  static class WithNode {
    @Test
    void startIgnoresTheNodesSettings() throws Exception {
      try (var cluster = Coterie.node().set("name", "ignored").set("unknown", 1).start();
          var held = cluster.lock("mail")) {
        var sent = new CompletableFuture<String>();
        Mailer.start(cluster, sent::complete);
        cluster.queue("mail").add("ann@example.com");
        assertEquals("ann@example.com", sent.get());
        cluster.values().add("visits");
      }
    }

    @Test
    void fixtureUsesTheNodeButCannotDisturbIt(LocalCluster local, Coterie client) {
      client.values().add("visits");
      var node = local.leader();
      assertEquals(System.getenv("COTERIE_EXTERNAL_NODE"), node.address());
      var child = local.configure(new ProcessBuilder()).environment();
      assertEquals(node.address(), child.get("COTERIE_API"));
      assertEquals(System.getenv("COTERIE_TOKEN"), child.get("COTERIE_TOKEN"));
      List.<Runnable>of(node::kill, node::restart, node::freeze,
          LocalCluster.builder().nodes(3)::start, LocalCluster.builder().args("--passive")::start)
          .forEach(call ->
              Support.assertFails(IllegalStateException.class, "COTERIE_EXTERNAL_NODE", call::run));
    }
  }

  /** Runs the tests with only these variables, so that they find no program, and counts them. */
  private static long passedOn(String system, Class<?> tests, Map<String, String> environment)
      throws IOException {
    var builder = new ProcessBuilder(System.getProperty("java.home") + "/bin/java",
        "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Dos.name=" + system, "-cp",
        System.getProperty("java.class.path"), "Runner", tests.getName());
    builder.environment().clear();
    builder.environment().putAll(environment);
    builder.environment().put("PATH", "/nonexistent");
    var results = builder.redirectError(ProcessBuilder.Redirect.INHERIT).start().inputReader()
        .lines().toList();
    assertTrue(results.stream().allMatch(line -> line.startsWith("SUCCESSFUL")), results::toString);
    return results.size();
  }

  @Test
  void otherSystemsCannotStartANode() throws IOException {
    assertEquals(1, passedOn("Mac OS X", WithoutNode.class, Map.of()));
  }

  @Test
  void otherSystemsUseANodeOverTcpAndLeaveItsData() throws IOException {
    var address = "127.0.0.1:" + System.getenv("API_PORT");
    try (var local = LocalCluster.builder().args("--api", address).start()) {
      var client = local.connect();
      var token = client.admin()
          .createToken(new Admin.Token("developer", "write", List.of(), Optional.empty()));
      // With the name of macOS or Windows, the JDK would look for that system's socket classes.
      assertEquals(2, passedOn("Darwin", WithNode.class,
          Map.of("COTERIE_EXTERNAL_NODE", "http://" + address, "COTERIE_TOKEN", token)));
      assertEquals("2", client.values().get("visits").orElseThrow().text());
    }
  }
}
