package coterie;

import static coterie.Kit.FOLDER;
import static coterie.Kit.LONG;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Logger;

/** Clients with a managed node: a real one, or a script in place of the program. */
final class Managed {
  private static final String READY = "echo '{\"type\":\"ready\",\"node\":\"own\",\"data\":\""
      + FOLDER.resolve("absent") + "\"}'\n";

  private Managed() { }

  static void run() {
    var logger = Logger.getLogger("coterie");
    var log = new CopyOnWriteArrayList<String>();
    logger.setFilter(line -> !log.add(line.getLevel() + " " + line.getMessage()));
    try {
      startAndClose(log);
      failedStarts();
      restarts();
      exits();
      lockHolders();
      projects();
    } finally {
      logger.setFilter(null);
    }
  }

  /** Returns the settings of a single node that stops with its last process. */
  static NodeBuilder single(String name) {
    return Coterie.node().set("name", name).set("data", Path.of(System.getenv("FOLDER"), name))
        .set("bootstrap", "single").set("bind", "127.0.0.1:0").set("wait_for_stop", true)
        .set("no-busy-wait", true);
  }

  private static void startAndClose(List<String> log) {
    test("start passes its settings on, and close stops the node and leaves nothing", () -> {
      var threads = Kit.threads();
      var node = single("own").set("tag", Map.of("zone", "z")).set("seeds", null)
          .set("linger", Duration.ofMinutes(10));
      try (var cluster = node.start(with("COTERIE_API", System.getenv("PLAIN")))) {
        same(cluster.status().node(), "own");
        same(cluster.members().get(0).tags(), Map.of("zone", "z"));
        holds(cluster.lock("own").isValid());
      }
      holds(log.contains("INFO stopped"));
      same(commands(), List.of());
      holds(threads.containsAll(Kit.threads()));
    });
    test("processes share the node's name and its cursors, unless they have their own", () -> {
      var options = Coterie.builder().instance("third");
      try (var first = single("own").start();
          var second = single("own").start();
          var third = single("own").client(options).start(with("COTERIE_INSTANCE", "unused"));
          var fourth = single("own").start(with("COTERIE_INSTANCE", "fourth"))) {
        var all = List.of(first, second, third, fourth);
        same(all.stream().map(one -> one.instance().name()).toList(),
            List.of("own", "own", "third", "fourth"));
        first.journals().enqueue("shared", "t", "m");
        for (var one : all) {
          same(one.journal("shared").count("c"), one == second ? 0L : 1L);
          if (one != second) {
            same(one.journals().processEntries("shared", "c", 9, LONG, batch -> Result.done()), 1);
          }
        }
      }
    });
    test("the client's addresses are fallbacks, and unknown lines are ignored", () -> {
      var program = script("read -r _; echo text; echo '{\"type\":\"new\"}'\n"
          + "echo '{\"type\":\"log\",\"level\":\"error\",\"message\":\"{0} it\\u0027s\"}'\n"
          + READY + "read -r _");
      try (var cluster = Coterie.node().client(Kit.builder("a")).start(program)) {
        same(cluster.status().node(), "a");
        holds(log.contains("SEVERE {0} it's"));
      }
    });
  }

  private static void failedStarts() {
    test("a failed start says why, and leaves nothing", () -> {
      var threads = Kit.threads();
      failsWith("bad_argument", "seeds is not", () -> Coterie.node().set("data", FOLDER).start());
      failsWith("bad_argument", "seeds is set",
          () -> Coterie.node().set("seeds", new String[] {"127.0.0.1"}).start());
      failsWith("no_node", "set COTERIE_BIN",
          () -> Coterie.node().start(with("COTERIE_BIN", FOLDER.resolve("absent").toString())));
      failsWith("no_node", "0.5.0 or later", () -> Coterie.node().start(script(
          "echo \"coterie: coterie has no command 'attach': see coterie --help\" >&2; exit 2")));
      failsWith("no_node", "status 3: attach --timeout 1500ms", () -> Coterie.node()
          .startTimeout(Duration.ofMillis(1500)).start(script("printf %s \"$*\" >&2; exit 3")));
      var silent = script("cat >/dev/null");
      failsWith("timeout", "not ready",
          () -> Coterie.node().startTimeout(Duration.ofMillis(1)).start(silent));
      Thread.currentThread().interrupt();
      fails("interrupted",
          () -> Coterie.node().client(Coterie.builder().interruptible(true)).start(silent));
      holds(Thread.interrupted());
      same(commands(), List.of());
      holds(threads.containsAll(Kit.threads()));
    });
    test("client options and other types are not settings of the node", () -> {
      var invalid = IllegalArgumentException.class;
      for (var name : List.of("token", "follow_node", "sessionTtl", "on-error")) {
        holds(fails(invalid, () -> Coterie.node().set(name, "x")).getMessage().contains("client("));
      }
      Coterie.node().set("session-ttl", LONG).set("ca", FOLDER).set("advertise", "a");
      fails(invalid, () -> Coterie.node().set("seeds", List.of(new Object())));
      fails(invalid, () -> single("never").client(Coterie.builder().application("a/b")).start());
      holds(!Files.exists(FOLDER.resolve("never")));
    });
  }

  private static void restarts() {
    test("the session survives when the command and the node are killed", () -> {
      var options = Coterie.builder().timeout(LONG).sessionTtl(Duration.ofMinutes(10));
      try (var cluster = single("own").client(options).start(); var held = cluster.lock("kept")) {
        var command = commands().get(0);
        var node = nodeIn("own").orElseThrow();
        command.destroyForcibly();
        node.destroyForcibly();
        eventually(() -> !commands().isEmpty() && !commands().contains(command));
        cluster.values().put("kept", "", new WriteOptions().guard(held.guard()));
      }
    });
    test("a command that keeps dying is reported, and one that gives up is not run again", () -> {
      var errors = new LinkedBlockingQueue<CoterieException>();
      var node = Coterie.node().client(Coterie.builder().onError(errors::add));
      try (var cluster = node.start(script(READY + "exit 7"))) {
        holds(next(errors).getMessage().contains("exited with status 7"));
      }
      var error = "echo '{\"type\":\"error\",\"code\":\"unavailable\",\"message\":\"deleted\"}'";
      try (var cluster = node.start(script(READY + error))) {
        same(next(errors).code(), "unavailable");
        eventually(() -> !Kit.threads().contains("coterie-node"));
      }
    });
  }

  private static void exits() {
    for (var mode : List.of("hooks", "closing", "sessionless")) {
      test("an exiting JVM uses its node to the end, and waits for it to stop: " + mode, () -> {
        holds(exit(mode, 0).containsAll(List.of("stopped", "last")));
        if (mode.equals("hooks")) {
          try (var cluster = single(mode).start()) {
            same(cluster.values().keys("").toList(), List.of("by handler", "by hook"));
          }
        }
      });
    }
  }

  private static void lockHolders() {
    for (var mode : List.of("terminated", "daemon", "closed", "overdue")) {
      test("a lock holder finishes, and the session ends before the node stops: " + mode, () -> {
        int status = mode.equals("terminated") || mode.equals("overdue") ? 143 : 0;
        var log = exit(mode, status);
        same(log.stream().filter(List.of("finished", "stopped", "last")::contains).toList(),
            List.of("finished", "stopped", "last"));
        try (var cluster = single(mode).start()) {
          cluster.tryLock("work").orElseThrow();
        }
      });
    }
    test("a JVM whose lock holder never finishes does not detach", () -> {
      holds(exit("stuck", 143).stream().noneMatch(List.of("stopped", "last")::contains));
      eventually(() -> nodeIn("stuck").isEmpty());
    });
  }

  /** Runs ManagedExit, checks its exit status, and returns its output. */
  private static List<String> exit(String mode, int status) throws Exception {
    var log = FOLDER.resolve(mode + ".log");
    var builder = new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
        "-cp", System.getProperty("java.class.path"), "coterie.ManagedExit", mode);
    // The pause gives a JVM that does not wait the time to halt.
    builder.environment().putAll(script("'" + System.getenv("COTERIE_BIN") + "' \"$@\"\n"
        + "sleep 0.2; echo '{\"type\":\"log\",\"message\":\"last\"}'"));
    var process = builder.redirectOutput(log.toFile())
        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
    try {
      same(done(process.onExit()).exitValue(), status);
    } finally {
      process.destroyForcibly();
    }
    return Files.readAllLines(log);
  }

  private static void projects() {
    test("a program without its environment is refused beside production", () -> {
      var shop = Files.createDirectories(FOLDER.resolve("a+b shop"));
      var other = Files.createDirectories(FOLDER.resolve("other"));
      for (var project : List.of(shop, other)) {
        Files.createFile(project.resolve("pom.xml"));
        Files.copy(FOLDER.resolve("classes/coterie/CronJob.class"), Files
            .createDirectories(project.resolve("target/coterie")).resolve("CronJob.class"));
      }
      var production = cronJob(shop, shop, FOLDER.resolve("production").toString());
      try {
        same(production.inputReader().readLine(), "started");
        same(outputOf(cronJob(shop, Path.of("/"))), "bad_argument true");
        same(outputOf(cronJob(shop, other)), "bad_argument true");
        same(outputOf(cronJob(shop, Path.of("/"), "development")), "started");
        same(outputOf(cronJob(other, other)), "started");
      } finally {
        outputOf(production);
      }
    });
    test("the project of a nested class is that of its outermost jar", () -> {
      same(NodeBuilder.pathOf("jar:file:/srv/a%20b.jar!/BOOT-INF/classes!/"), "/srv/a b.jar");
      same(NodeBuilder.pathOf("jar:nested:/srv/a.jar/!BOOT-INF/classes/!/"), "/srv/a.jar");
      same(NodeBuilder.pathOf("jrt:/java.sql"), null);
    });
  }

  private static Process cronJob(Path project, Path directory, String... arguments)
      throws IOException {
    var builder = new ProcessBuilder("env", "-i", "HOME=" + FOLDER, "XDG_RUNTIME_DIR=" + project,
        "COTERIE_BIN=" + System.getenv("COTERIE_BIN"),
        System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1",
        "-cp", System.getenv("JAR") + ":" + project.resolve("target"), "coterie.CronJob");
    builder.command().addAll(List.of(arguments));
    return builder.directory(directory.toFile()).redirectError(ProcessBuilder.Redirect.DISCARD)
        .start();
  }

  /** Lets the process exit, and returns its next line. */
  private static String outputOf(Process process) throws Exception {
    process.getOutputStream().close();
    try (var output = done(process.onExit()).inputReader()) {
      return output.readLine();
    }
  }

  private static Optional<ProcessHandle> nodeIn(String name) {
    // The node's child, which watches its runners, has the same command line.
    var all = ProcessHandle.allProcesses().filter(one -> one.info().commandLine().orElse("")
        .endsWith("--managed-node=" + FOLDER.resolve(name))).toList();
    return all.stream().filter(one -> one.parent().filter(all::contains).isEmpty()).findAny();
  }

  private static void failsWith(String code, String text, Kit.Body body) {
    var message = fails(code, body).getMessage();
    same(message.contains(text) ? text : message, text);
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
    holds(file.toFile().setExecutable(true));
    return with("COTERIE_BIN", file.toString());
  }
}
