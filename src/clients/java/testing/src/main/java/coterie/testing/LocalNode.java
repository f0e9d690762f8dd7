package coterie.testing;

import coterie.CoterieException;
import coterie.Status;
import coterie.internal.ProgramLookup;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * One node of a {@link LocalCluster}. Killing, restarting or freezing an external node throws
 * {@link IllegalStateException}. This class is thread-safe.
 */
public final class LocalNode {
  private static final int LOG_TAIL_LENGTH = 2000;
  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);

  private final LocalCluster cluster;
  private final String name;
  private final String address;
  /** This is null before the node starts and after it is killed. */
  private Process process;
  private boolean frozen;

  LocalNode(LocalCluster cluster, String name, String address) {
    this.cluster = cluster;
    this.name = name;
    this.address = address;
  }

  /** Returns the node's name: {@code n1}, {@code n2} and so on, unless it is external. */
  public String name() {
    return name;
  }

  /** Returns the address for clients, which survives restarts: a data directory or a URL. */
  public String address() {
    return address;
  }

  /** Returns whether the node's process is alive and not frozen, or the node is external. */
  public synchronized boolean isRunning() {
    return cluster.isExternal() || process != null && process.isAlive() && !frozen;
  }

  /** Returns the log of all runs. It is empty if the node is external or the cluster is closed. */
  public String log() {
    if (cluster.isExternal()) {
      return "";
    }
    try {
      return new String(Files.readAllBytes(logFile()), StandardCharsets.UTF_8);
    } catch (NoSuchFileException e) {
      return "";
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read the log of node " + name, e);
    }
  }

  /** Crashes the node with SIGKILL if it is alive, and blocks until it has exited. */
  public synchronized void kill() {
    checkOwned("kill");
    if (process != null) {
      Workspace.awaitExit(process.destroyForcibly());
      process = null;
      frozen = false;
    }
  }

  /**
   * Kills the node if it is alive, starts it with its data, and blocks until it responds. Call
   * {@link LocalCluster#leader()} to wait for a quorum as well.
   *
   * @throws IllegalStateException if the node does not start or the cluster is closed
   */
  public void restart() {
    checkOwned("restart");
    cluster.restart(this);
  }

  /** Pauses a running node with SIGSTOP. Its connections stay open, but it does not respond. */
  public synchronized void freeze() {
    checkOwned("freeze");
    if (isRunning()) {
      Workspace.signal(process, "STOP");
      frozen = true;
    }
  }

  /** Resumes the node if it is frozen. */
  public synchronized void thaw() {
    if (frozen && process.isAlive()) {
      Workspace.signal(process, "CONT");
    }
    frozen = false;
  }

  @Override
  public String toString() {
    return name;
  }

  synchronized void launch(List<String> command, Map<String, String> environment) {
    kill();
    process = Workspace.run(command, environment, logFile());
  }

  /** Queries this node alone, and returns empty if it does not respond. */
  Optional<Status> status() {
    // Connecting before the socket exists would add the client's backoff to the startup time.
    if (!cluster.isExternal() && !Files.exists(Path.of(address, "api.sock"))) {
      return Optional.empty();
    }
    var builder = cluster.clientBuilder(address).sessions(false);
    try (var client = builder.timeout(PROBE_TIMEOUT).connect()) {
      return Optional.of(client.status());
    } catch (CoterieException e) {
      return Optional.empty();
    }
  }

  synchronized void throwIfExited() {
    if (process != null && !process.isAlive()) {
      int status = process.exitValue();
      // The shell uses these statuses for a command that it cannot execute or find.
      var reason = status == 126 || status == 127
          ? "cannot run the coterie CLI: " + ProgramLookup.ADVICE
          : "node " + name + " exited with status " + status;
      throw new IllegalStateException(reason + logTail());
    }
  }

  String logTail() {
    var log = log();
    return "\nlog of " + name + ":\n" + log.substring(Math.max(0, log.length() - LOG_TAIL_LENGTH));
  }

  private Path logFile() {
    return Path.of(address + ".log");
  }

  private void checkOwned(String action) {
    if (cluster.isExternal()) {
      throw new IllegalStateException("cannot " + action + " the node in COTERIE_EXTERNAL_NODE:"
          + " run this test on Linux without that variable");
    }
  }
}
