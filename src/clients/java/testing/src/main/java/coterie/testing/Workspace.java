package coterie.testing;

import coterie.internal.Product;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * A temporary directory and child processes that are removed even if the JVM is killed. Each has a
 * shell that waits for the end of a pipe from the JVM, and then cleans up.
 */
final class Workspace {
  /** A longer path would leave no room for a node's sockets, whose paths have about 100 bytes. */
  private static final int MAX_PARENT_BYTES = 40;
  /** The shells survive signals to the JVM's process group, such as Ctrl-C. */
  private static final String AWAIT_JVM = "trap '' HUP INT QUIT TERM; read -r _";
  /** The command replaces the shell, so $$ is its process id. */
  private static final String RUN = "exec 3<&0; (" + AWAIT_JVM + " <&3; kill -s KILL $$ 2>&-) &"
      + " exec \"$@\" </dev/null 3<&-";
  /** If the pipe ends without a line, the JVM has died, and the processes need time to exit. */
  private static final String REMOVE =
      AWAIT_JVM + " || command -p sleep 1; command -p rm -rf -- \"$1\"";

  private final Path path;
  private final Process remover;

  Workspace() {
    var parent = Path.of(System.getProperty("java.io.tmpdir")).toAbsolutePath().toString();
    // A comma separates the addresses in COTERIE_API.
    if (parent.getBytes(StandardCharsets.UTF_8).length > MAX_PARENT_BYTES || parent.contains(",")) {
      parent = "/tmp";
    }
    try {
      path = Files.createTempDirectory(Path.of(parent), Product.NAME + "-local-");
    } catch (IOException e) {
      throw new UncheckedIOException("cannot create a temporary directory in " + parent, e);
    }
    remover = start(shell(REMOVE, List.of(path.toString())));
  }

  Path path() {
    return path;
  }

  /** Starts a command with exactly this environment, and appends its output to the log. */
  static Process run(List<String> command, Map<String, String> environment, Path log) {
    var builder = shell(RUN, command).redirectOutput(Redirect.appendTo(log.toFile()));
    builder.environment().clear();
    builder.environment().putAll(environment);
    return start(builder);
  }

  static void signal(Process process, String signal) {
    awaitExit(start(shell("kill -s \"$@\"", List.of(signal, Long.toString(process.pid())))));
  }

  /** Blocks until the process has exited, and preserves the thread's interrupt status. */
  static void awaitExit(Process process) {
    // Process.onExit() would depend on the common pool, which the code under test can exhaust.
    boolean interrupted = false;
    while (process.isAlive()) {
      try {
        process.waitFor();
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /** Deletes the directory. The caller must have killed the processes that use it. */
  void remove() {
    try (var pipe = remover.getOutputStream()) {
      pipe.write('\n');
    } catch (IOException e) {
      throw new UncheckedIOException("cannot remove " + path, e);
    }
    awaitExit(remover);
  }

  private static ProcessBuilder shell(String script, List<String> arguments) {
    var builder = new ProcessBuilder("/bin/sh", "-c", script, "sh");
    builder.command().addAll(arguments);
    return builder.redirectErrorStream(true).redirectOutput(Redirect.DISCARD);
  }

  private static Process start(ProcessBuilder builder) {
    try {
      return builder.start();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot start /bin/sh for a local cluster", e);
    }
  }
}
