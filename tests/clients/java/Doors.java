package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;

/** Finding nodes, TLS and tokens. The root is the test's own, so no other nodes are found. */
final class Doors {
  private static final String TLS = System.getenv("TLS");

  private Doors() { }

  static void run() throws Exception {
    finding();
    var token = Kit.order("token java");
    var pem = FOLDER.resolve("api.pem");
    test("TLS with a token carries large values and holds, until the token is removed", () -> {
      try (var client = with(Map.of("COTERIE_API", TLS + ", " + System.getenv("PLAIN"),
          "COTERIE_TOKEN", Kit.order("token brief"), "COTERIE_CA", pem.toString()))) {
        same(client.status().node(), "b");
        var large = new byte[1 << 20];
        new Random(1).nextBytes(large);
        client.values().put("tls", large);
        same(client.values().get("tls").get().bytes(), large);
        client.lock("tls").close();
        var held = client.tryLock("tls").orElseThrow();
        var watch = client.values().watchKey("tls").listen(event -> { });
        Kit.order("revoke brief");
        holds(held.lost().await(LONG) && watch.ended().await(LONG));
        same(watch.failure().get().code(), "no_token");
      }
    });
    test("a certificate of another authority, or for another name, is refused", () -> {
      try (var one = Coterie.builder().addresses(TLS).ca(FOLDER.resolve("other.pem")).connect();
          var two = Coterie.builder().addresses(TLS.replace("localhost", "127.0.0.1")).ca(pem)
              .connect()) {
        fails("tls", one::status);
        fails("tls", () -> two.lock("x"));
      }
    });
    connectionFailures(token);
    test("a plain port takes its token, and no message has one", () -> {
      var plain = Coterie.builder().addresses(System.getenv("PLAIN"));
      try (var good = plain.token(token).connect(); var bad = plain.token(token + "x").connect()) {
        same(good.status().node(), "c");
        for (var e : List.of(fails("no_token", bad::status),
            fails(IllegalArgumentException.class, plain.token(token + "\nx")::connect),
            fails(IllegalArgumentException.class, () -> Coterie.connect(token)),
            fails(IllegalArgumentException.class,
                () -> Coterie.connect(TLS.replace("//", "//" + token + "@"))))) {
          holds(!e.toString().contains(token) && e.getCause() == null);
        }
      }
    });
  }

  private static void connectionFailures(String token) {
    test("a call moves on from a port that refuses connections", () -> {
      // A bound socket that does not listen keeps other programs away from the port.
      try (var closed = new Socket()) {
        closed.bind(new InetSocketAddress("127.0.0.1", 0));
        try (var client = Coterie.builder().token(token).timeout(LONG)
            .addresses("http://127.0.0.1:" + closed.getLocalPort(), System.getenv("PLAIN"))
            .connect()) {
          same(client.status().node(), "c");
        }
      }
    });
    test("a call tries every address of a host", () -> {
      // In the test's hosts file, this name resolves to 127.0.0.2 and then to 127.0.0.1.
      try (var client = Coterie.builder().token(token)
          .addresses(System.getenv("PLAIN").replace("127.0.0.1", "two.test")).connect()) {
        same(client.status().node(), "c");
      }
    });
    test("a write that cannot be retried moves on from a stalled TLS handshake", () -> {
      try (var silent = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
          var client = Coterie.builder().token(token).sessions(false)
              .sessionTtl(Duration.ofSeconds(2))
              .addresses("https://127.0.0.1:" + silent.getLocalPort(), System.getenv("PLAIN"))
              .connect()) {
        client.values().put("stalled", "v");
      }
    });
    test("the call's timeout limits the opening of a stream", () -> {
      try (var silent = new Mock();
          var client = Coterie.builder().addresses(silent.path.toString()).sessions(false)
              .timeout(Duration.ofMillis(1)).connect()) {
        var lock = beside(() -> fails("unreachable", () -> client.lock("x")));
        var watch = fails("unreachable", () -> client.values().watchKey("x").listen(event -> { }));
        for (var e : List.of(done(lock), watch)) {
          holds(e.getMessage().matches(".*(within 1000 ms|connection attempt timed out)"));
        }
      }
    });
  }

  private static Coterie with(Map<String, String> environment) {
    return Coterie.builder().connect(environment, FOLDER.resolve("root"));
  }

  private static void finding() {
    var session = Map.of("XDG_RUNTIME_DIR", FOLDER.resolve("run").toString());
    test("the nodes of the machine are found; none, or several clusters, are refused", () -> {
      holds(fails("no_node", () -> with(Map.of())).getMessage().contains("coterie dev"));
      var service = Files.createDirectories(FOLDER.resolve("root/run/coterie"));
      try (var stranger = new Mock()) {
        Files.createSymbolicLink(service.resolve("x-1.api"), stranger.path);
        Files.setPosixFilePermissions(service, PosixFilePermissions.fromString("rwxrwxrwx"));
        with(session).close();
        holds(stranger.asked.isEmpty());
        Files.setPosixFilePermissions(service, PosixFilePermissions.fromString("rwx------"));
        var refused = beside(() -> fails("several_clusters", () -> with(session)));
        stranger.next().answer("{'cluster':'other','node':'x'}");
        holds(done(refused).getMessage().contains("x of other"));
      }
      try (var client = with(session)) {
        same(client.members().size(), 3);
      }
    });
  }
}
