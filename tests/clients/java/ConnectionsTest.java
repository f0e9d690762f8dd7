package coterie;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static support.Waiting.eventually;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Finding nodes, TLS, tokens and proxies. Discovery searches only the test's own directories. */
final class ConnectionsTest extends Fixture {
  private static final String TLS = System.getenv("TLS");
  private static final Path PEM = FOLDER.resolve("api.pem");
  private static String token;

  @BeforeAll
  static void addToken() throws IOException {
    token = order("token java");
  }

  @Test
  void localNodesAreFoundUnlessThereAreNoneOrSeveralClusters() throws Exception {
    var session = Map.of("XDG_RUNTIME_DIR", FOLDER.resolve("run").toString());
    assertTrue(fails("no_node", () -> with(Map.of())).getMessage().contains("coterie dev"));
    var service = Files.createDirectories(FOLDER.resolve("root/run/coterie"));
    try (var stranger = new Mock()) {
      stranger.answersStatus = false;
      Files.createSymbolicLink(service.resolve("x-1.api"), stranger.path);
      Files.setPosixFilePermissions(service, PosixFilePermissions.fromString("rwxrwxrwx"));
      with(session).close();
      assertTrue(stranger.asked.isEmpty());
      Files.setPosixFilePermissions(service, PosixFilePermissions.fromString("rwx------"));
      var refused = beside(() -> fails("several_clusters", () -> with(session)));
      stranger.next().answer("{'cluster':'other','node':'x'}");
      assertTrue(done(refused).getMessage().contains("x of other"));
    }
    try (var client = with(session)) {
      assertEquals(3, client.members().size());
    }
  }

  @Test
  void rootChoosesThePackagedNodeButNoOtherUsers() throws Exception {
    assumeTrue(Files.getAttribute(FOLDER, "unix:uid").equals(0), "it needs root");
    var root = FOLDER.resolve("users");
    var builder = Coterie.builder().timeout(LONG);
    for (var name : List.of("run/user/54321/coterie", "run/shop/coterie", "tmp/coterie-0",
        "run/coterie")) {
      fails("no_node", () -> builder.connect(Map.of(), root));
      var directory = Files.createDirectories(root.resolve(name));
      Files.createSymbolicLink(directory.resolve("a-1.api"), FOLDER.resolve("a/api.sock"));
      Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwx------"));
      Files.setAttribute(directory, "unix:uid", 54_321);
    }
    builder.connect(Map.of(), root).close();
  }

  @Test
  void tlsCarriesLargeValuesAndHoldsUntilTheTokenIsRemoved() throws Exception {
    try (var client = with(Map.of("COTERIE_API", TLS + ", " + System.getenv("PLAIN"),
        "COTERIE_TOKEN", order("token brief"), "COTERIE_CA", PEM.toString()))) {
      // After a slow handshake, the client uses the second address for a while.
      eventually(() -> client.status().node(), "b"::equals);
      var large = new byte[1 << 20];
      new Random(1).nextBytes(large);
      client.values().put("tls", large);
      assertArrayEquals(large, client.values().get("tls").get().bytes());
      client.lock("tls").close();
      var held = client.tryLock("tls").orElseThrow();
      var watch = client.values().watchKey("tls").listen(event -> { });
      order("revoke brief");
      assertTrue(held.lost().await(LONG) && watch.ended().await(LONG));
      assertEquals("no_token", watch.failure().get().code());
    }
  }

  @Test
  void certificateOfAnotherCaOrForAnotherNameIsRefused() {
    try (var one = Coterie.builder().addresses(TLS).ca(FOLDER.resolve("other.pem")).connect();
        var two = Coterie.builder().addresses(TLS.replace("localhost", "127.0.0.1")).ca(PEM)
            .connect()) {
      fails("tls", one::status);
      fails("tls", () -> two.lock("x"));
    }
  }

  @Test
  void plainPortAcceptsItsTokenAndNoMessageContainsIt() {
    var builder = Coterie.builder().addresses(System.getenv("PLAIN"));
    try (var good = builder.token(token).connect();
        var bad = builder.token(token + "x").connect()) {
      assertEquals("c", good.status().node());
      var invalid = IllegalArgumentException.class;
      for (var e : List.of(fails("no_token", bad::status),
          assertThrows(invalid, builder.token(token + "\nx")::connect),
          assertThrows(invalid, () -> Coterie.connect(token)),
          assertThrows(invalid, () -> Coterie.connect(TLS.replace("//", "//" + token + "@"))))) {
        assertTrue(!e.toString().contains(token) && e.getCause() == null);
      }
    }
  }

  @Test
  void callTriesEveryAddressOfAHost() {
    // In the test's hosts file, this name resolves to 127.0.0.2 and then to 127.0.0.1.
    try (var client = Coterie.builder().token(token)
        .addresses(System.getenv("PLAIN").replace("127.0.0.1", "two.test")).connect()) {
      assertEquals("c", client.status().node());
    }
  }

  @Test
  void writeWithoutASessionMovesOnFromAStalledTlsHandshake() throws Exception {
    try (var silent = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
        var client = Coterie.builder().token(token).sessions(false)
            .sessionTtl(Duration.ofSeconds(2))
            .addresses("https://127.0.0.1:" + silent.getLocalPort(), System.getenv("PLAIN"))
            .connect()) {
      client.values().put("stalled", "v");
    }
  }

  @Test
  void timeoutLimitsTheOpeningOfAStream() throws Exception {
    try (var client = mock.builder().sessions(false).timeout(Duration.ofMillis(1)).connect()) {
      var lock = beside(() -> fails("unreachable", () -> client.lock("x")));
      var watch = fails("unreachable", () -> client.values().watchKey("x").listen(event -> { }));
      for (var e : List.of(done(lock), watch)) {
        assertTrue(e.getMessage().matches(".*(within 1000 ms|connection attempt timed out)"));
      }
    }
  }

  @Test
  void pathPrefixThatNoProxyRemovesIsNotAMissingKey() {
    try (var c = Coterie.builder().token(token).timeout(LONG)
        .addresses(System.getenv("PLAIN") + "/coterie/").connect()) {
      assertTrue(fails("bad_answer", () -> c.values().get("k")).getMessage().contains("/coterie"));
    }
  }

  @Test
  void etagThatAProxyHasWeakenedKeepsItsRevision() throws Exception {
    var read = plain.values().getAsync("k");
    mock.expect("GET", "values").reply(asked -> asked.respond(200, "ETag: W/'7-gzip'\r\n", "v"));
    assertEquals(7L, done(read).orElseThrow().revision());
  }

  @Test
  void surplusConnectionsOfLongWaitsAreClosed() throws Exception {
    var questions = plain.questions();
    var calls = Stream.generate(() -> beside(() -> questions.askAll("q", new byte[0], LONG)))
        .limit(24).toList();
    var requests = new ArrayList<Mock.Asked>();
    while (requests.size() < calls.size()) {
      requests.add(mock.next());
    }
    for (var request : requests) {
      request.answer("{'items':[]}");
    }
    for (var call : calls) {
      assertEquals(List.of(), done(call));
    }
    eventually(() -> requests.stream().filter(asked -> asked.channel().isOpen()).count(),
        open -> open == 16);
  }

  /** The client keeps the default TTL, because one test waits for its session to expire. */
  private static Coterie with(Map<String, String> environment) {
    return Coterie.builder().timeout(LONG).connect(environment, FOLDER.resolve("root"));
  }
}
