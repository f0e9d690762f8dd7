package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.LONG;
import static coterie.Kit.done;
import static coterie.Kit.next;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static support.Waiting.eventually;

import example.Wiki;
import java.io.File;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;

/** The plugin of the Java guide, with managed nodes and an H2 database. */
final class WikiTest {
  private static final String DATABASE = "jdbc:h2:mem:wiki;DB_CLOSE_DELAY=-1";
  private static final String[] PORTS = System.getenv("WIKI_PORTS").split(",");

  private final LinkedBlockingQueue<String> edits = new LinkedBlockingQueue<>();

  @Test
  void everyInstanceSeesEveryChange() throws Exception {
    try (var first = machine(0).set("bootstrap", "single").start();
        var wiki = new Wiki(first, DATABASE, edits::add)) {
      var journal = first.journal("wiki.changes");
      eventually(wiki::healthy);
      try (var second = secondMachine(); var other = new Wiki(second, DATABASE, title -> { })) {
        eventually(other::healthy);
        assertEquals("", wiki.read("Home"));
        other.save("Home", "apple");
        assertEquals("apple", other.read("Home"));
        assertEquals("Home", next(edits));
        eventually(() -> wiki.read("Home"), "apple"::equals);
        finds(wiki, "Home");
        finds(other, "Home");

        // A passive instance commits without appending, as if it had crashed between the two.
        second.instance().passivate();
        assertFalse(other.healthy());
        other.save("Late", "apple");
        first.scheduler().runNow("wiki.relay");
        finds(wiki, "Home", "Late");
        finds(other, "Home", "Late");
        second.instance().activate();

        // This is what a crash between the append and the delete leaves behind.
        var key = "0".repeat(36);
        journal.append(List.of(new Journal.Item("saved", "Late")), key, null);
        execute("insert into outbox values ('" + key + "', 'Late')");
        wiki.save("Home", "apple pie");
        assertEquals(0, execute("delete from outbox"));
        assertEquals(List.of("Home", "Home", "Late", "Late"), journal.read(0, 9).entries().stream()
            .map(Journal.Entry::message).sorted().toList());
      }

      // The second machine misses an entry that expires, and then loses its disk.
      done(Kit.beside(() -> {
        // Ported code relies on reentrancy, so it may already hold the lock that save() takes.
        var lock = first.lockService().getLockForName("wiki.relay");
        lock.lock();
        wiki.save("Missed", "apple");
        lock.unlock();
        return null;
      }));
      finds(wiki, "Home", "Late", "Missed");
      journal.setRetention(Duration.ofSeconds(1));
      eventually(() -> journal.read(0, 9).entries(), List::isEmpty);
      journal.setRetention(LONG);
      for (int round = 0; round < 2; round++) {
        try (var second = secondMachine(); var other = new Wiki(second, DATABASE, title -> { })) {
          eventually(other::healthy);
          finds(other, "Home", "Late", "Missed");
        }
        Files.move(FOLDER.resolve("wiki1"), FOLDER.resolve("lost" + round));
      }
    }
  }

  @Test
  void mainServesPagesAndHealth() throws Exception {
    var program = Kit.java(Wiki.class, DATABASE).directory(new File(FOLDER + "/wiki-main"));
    program.command().addAll(List.of("127.0.0.1", PORTS[2]));
    program.environment().put("COTERIE_DEVELOPMENT", "1");
    program.environment().put("XDG_STATE_HOME", FOLDER.resolve("wiki-state").toString());
    Files.createDirectory(program.directory().toPath());
    var process = program.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    try {
      eventually(() -> http("health", null), "\n"::equals);
      assertEquals("saved\n", http("Home", "Welcome"));
      assertEquals("Welcome\n", http("Home", null));
      eventually(() -> http("?Welcome", null), "[Home]\n"::equals);
      process.toHandle().destroy();
      done(process.onExit());
      assertEquals("edited Home", process.inputReader().readLine());
    } finally {
      process.destroyForcibly();
    }
  }

  private static NodeBuilder machine(int index) {
    return Coterie.node().set("name", "wiki" + index).set("data", FOLDER.resolve("wiki" + index))
        .set("bind", "127.0.0.1:" + PORTS[index]).set("wait-for-stop", true)
        .set("session-ttl", LONG).set("call-timeout", LONG)
        .client(Coterie.builder().timeout(LONG).sessionTtl(LONG).drainDelay(Duration.ZERO));
  }

  private static Coterie secondMachine() {
    return machine(1).set("seeds", List.of("127.0.0.1:" + PORTS[0])).set("non-voter", true).start();
  }

  private static void finds(Wiki wiki, String... titles) throws Exception {
    eventually(() -> wiki.search("apple"), List.of(titles)::equals);
  }

  private static int execute(String sql) throws SQLException {
    try (var db = DriverManager.getConnection(DATABASE); var statement = db.createStatement()) {
      return statement.executeUpdate(sql);
    }
  }

  /** Sends a PUT, or a GET if the body is null. Returns the response or the error. */
  private static String http(String path, String body) {
    try {
      var url = URI.create("http://127.0.0.1:" + PORTS[2] + "/" + path).toURL();
      var request = (HttpURLConnection) url.openConnection();
      request.setRequestProperty("Connection", "close");
      if (body != null) {
        request.setRequestMethod("PUT");
        request.setDoOutput(true);
        request.getOutputStream().write(body.getBytes(StandardCharsets.UTF_8));
      }
      try (var in = request.getInputStream()) {
        return new String(in.readAllBytes(), StandardCharsets.UTF_8);
      }
    } catch (IOException e) {
      return e.toString();
    }
  }
}
