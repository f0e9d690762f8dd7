package coterie;

import static coterie.Kit.done;
import static coterie.Kit.holds;
import static coterie.Kit.order;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.util.List;
import java.util.Map;

/** JVMs that exit without closing their client, against real nodes. */
final class Exits {
  private Exits() { }

  static void run() throws Exception {
    var token = order("token exiting");
    try (var other = Kit.at("b")) {
      var values = other.values();
      test("an exit closes the session, but not under the application's own hook", () -> {
        for (var mode : List.of("plain", "hook", "handler")) {
          exit(mode, token);
          holds(values.get("exiting/" + mode).isEmpty());
          other.tryLock("exiting").orElseThrow().close();
        }
        same(values.get("exiting/guarded").orElseThrow().text(), "ran");
      });
      test("the session and its cursor last until the application's hook has finished", () -> {
        exit("flush", token);
        same(values.get("exiting/flushed").orElseThrow().text(), "0 again, true");
        holds(values.get("exiting/flush").isEmpty());
      });
      test("a client without the shutdown hook leaves its session open", () -> {
        exit("unhooked", token);
        holds(values.get("exiting/unhooked").isPresent());
        order("revoke exiting");
      });
    }
  }

  private static void exit(String mode, String token) throws Exception {
    var builder = new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
        System.getProperty("java.class.path"), "coterie.Exiting", mode);
    builder.environment()
        .putAll(Map.of("COTERIE_API", System.getenv("PLAIN"), "COTERIE_TOKEN", token));
    var process = builder.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    try {
      same(done(process.onExit()).exitValue(), 0);
    } finally {
      process.destroyForcibly();
    }
  }
}
