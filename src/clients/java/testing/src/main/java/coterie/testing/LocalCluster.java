package coterie.testing;

import coterie.Coterie;
import coterie.CoterieException;
import coterie.Status;
import coterie.internal.ProgramLookup;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A cluster of real nodes in a temporary directory. It runs the CLI from {@code COTERIE_BIN}, the
 * jar coterie-bin or the PATH, and ignores all other {@code COTERIE_*} variables. Its nodes and
 * files are removed by {@link #close()}, or when the JVM exits or is killed.
 *
 * <p>Nodes run only on Linux. If {@code COTERIE_EXTERNAL_NODE} is set, the cluster is instead the
 * running node at that address, which clients reach with {@code COTERIE_TOKEN} and
 * {@code COTERIE_CA}. That node keeps its data, takes no arguments, and cannot be killed or frozen.
 *
 * <p>A wait throws {@link IllegalStateException} with the nodes' logs if it times out or is
 * interrupted, or if a node exits unexpectedly. This class is thread-safe and does not need JUnit.
 */
public final class LocalCluster implements AutoCloseable {
  private static final long MAX_POLL_INTERVAL_MS = 100;
  private static final Set<String> EXTERNAL_SETTINGS =
      Set.of("COTERIE_EXTERNAL_NODE", "COTERIE_TOKEN", "COTERIE_CA");

  /** This is null if the node is external. */
  private final Workspace workspace;
  /** The unique name keeps out another cluster's node that reuses the port of a killed node. */
  private final String name = "test-" + UUID.randomUUID();
  private final List<ReservedPort> ports = new ArrayList<>();
  private final List<Coterie> clients = new ArrayList<>();
  private final List<LocalNode> nodes;
  private final String executable;
  private final List<String> args;
  private final Duration timeout;
  private volatile boolean closed;

  private LocalCluster(Builder builder, String executable) {
    this.executable = executable;
    args = builder.args;
    timeout = builder.timeout;
    workspace = new Workspace();
    nodes = IntStream.rangeClosed(1, builder.nodes)
        .mapToObj(number -> workspace.path().resolve("n" + number))
        .map(data -> new LocalNode(this, data.getFileName().toString(), data.toString())).toList();
  }

  private LocalCluster(String externalAddress, Duration timeout) {
    this.timeout = timeout;
    executable = null;
    args = List.of();
    workspace = null;
    try (var client = clientBuilder(externalAddress).timeout(timeout).connect()) {
      nodes = List.of(new LocalNode(this, client.status().node(), externalAddress));
    } catch (CoterieException e) {
      throw new IllegalStateException(
          "cannot use the node in COTERIE_EXTERNAL_NODE: " + e.getMessage(), e);
    }
  }

  /** Starts a single-node cluster, and blocks until it is ready. */
  public static LocalCluster start() {
    return builder().start();
  }

  /** Returns a builder for a cluster with several nodes or other settings. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns all nodes, including those that are killed or frozen. */
  public List<LocalNode> nodes() {
    return nodes;
  }

  /** Returns the addresses of all nodes, for {@link Coterie#connect}. They survive restarts. */
  public String[] addresses() {
    return nodes.stream().map(LocalNode::address).toArray(String[]::new);
  }

  /**
   * Changes a child process's environment so that its clients and the CLI use only this cluster,
   * and returns the argument. The CLI cannot use an external node.
   */
  public ProcessBuilder configure(ProcessBuilder process) {
    var environment = process.environment();
    removeSettings(environment);
    environment.put("COTERIE_API", String.join(",", addresses()));
    if (!isExternal()) {
      var node = nodes.stream().filter(LocalNode::isRunning).findFirst().orElse(nodes.get(0));
      environment.put("COTERIE_NODE", Path.of(node.address(), "control.sock").toString());
    }
    return process;
  }

  /** Returns a new client of all nodes, which is closed with the cluster. */
  public Coterie connect() {
    return connect(builder -> { });
  }

  /** Returns a client like {@link #connect()}, after the function has set its options. */
  public synchronized Coterie connect(Consumer<Coterie.Builder> options) {
    checkOpen();
    var builder = clientBuilder(addresses());
    options.accept(builder);
    var client = builder.connect();
    clients.add(client);
    return client;
  }

  /** Blocks until the running nodes have a quorum and agree on a Raft leader, and returns it. */
  public LocalNode leader() {
    return await("a leader", () -> {
      var running = nodes.stream().filter(LocalNode::isRunning).toList();
      if (2 * running.size() <= nodes.size()) {
        return Optional.empty();
      }
      var leaders = running.stream().map(node -> node.status().filter(Status::quorum)
          .flatMap(Status::leader).orElse("")).distinct().toList();
      return running.stream().filter(node -> leaders.equals(List.of(node.name()))).findFirst();
    });
  }

  /** Closes the clients from {@link #connect()}, kills the nodes, and deletes their data. */
  @Override
  public void close() {
    synchronized (this) {
      if (closed) {
        return;
      }
      closed = true;
    }
    try {
      nodes.forEach(LocalNode::thaw);
      clients.forEach(Coterie::close);
    } finally {
      if (!isExternal()) {
        nodes.forEach(LocalNode::kill);
        ports.forEach(ReservedPort::release);
        workspace.remove();
      }
    }
  }

  boolean isExternal() {
    return workspace == null;
  }

  /** Returns a builder that reads only an external node's credentials from the environment. */
  Coterie.Builder clientBuilder(String... addresses) {
    var builder = Coterie.builder().addresses(addresses).application("").instance("");
    return (isExternal() ? builder : builder.token("")).sessions(true);
  }

  void restart(LocalNode node) {
    launch(node);
    await("node " + node + " to start", node::status);
  }

  private synchronized void launch(LocalNode node) {
    checkOpen();
    var command = new ArrayList<>(List.of(executable, "run", "--name", node.name(),
        "--cluster", name, "--data", node.address(), "--no-busy-wait"));
    var seeds = ports.stream().map(ReservedPort::address).toList();
    // A single node starts fastest on port 0, where it need not listen for an existing cluster.
    command.addAll(seeds.isEmpty() ? List.of("--bind", "127.0.0.1:0", "--bootstrap", "single")
        : List.of("--bind", seeds.get(nodes.indexOf(node)), "--seeds", String.join(",", seeds)));
    command.addAll(args);
    var environment = new HashMap<>(System.getenv());
    removeSettings(environment);
    // A private runtime directory hides the node from the developer's other programs.
    environment.put("XDG_RUNTIME_DIR", workspace.path().toString());
    node.launch(command, environment);
  }

  private void form() {
    while (nodes.size() > 1 && ports.size() < nodes.size()) {
      ports.add(ReservedPort.reserve());
    }
    nodes.forEach(this::launch);
    for (var node : nodes) {
      await("the cluster to form", () -> node.status().filter(status -> status.ready()
          && status.details().get("voters") instanceof Number voters
          && voters.intValue() == nodes.size()));
    }
  }

  private <T> T await(String what, Supplier<Optional<T>> poll) {
    long start = System.nanoTime();
    for (long intervalMs = 5; ; intervalMs = Math.min(intervalMs * 6 / 5, MAX_POLL_INTERVAL_MS)) {
      checkOpen();
      var result = poll.get();
      if (result.isPresent()) {
        return result.get();
      }
      nodes.forEach(LocalNode::throwIfExited);
      if (Duration.ofNanos(System.nanoTime() - start).compareTo(timeout) >= 0) {
        throw failure("timed out after " + timeout.toMillis() + " ms waiting for " + what);
      }
      try {
        Thread.sleep(intervalMs);
      } catch (InterruptedException e) {
        var failure = failure("interrupted while waiting for " + what);
        Thread.currentThread().interrupt();
        throw failure;
      }
    }
  }

  private IllegalStateException failure(String reason) {
    return new IllegalStateException(
        reason + nodes.stream().map(LocalNode::logTail).collect(Collectors.joining()));
  }

  private void checkOpen() {
    if (closed) {
      throw new IllegalStateException("the local cluster is closed");
    }
  }

  private void removeSettings(Map<String, String> environment) {
    var kept = isExternal() ? EXTERNAL_SETTINGS : Set.of("COTERIE_BIN");
    environment.keySet().removeIf(key -> key.startsWith("COTERIE_") && !kept.contains(key));
  }

  /** Configures a local cluster. This builder is not thread-safe. */
  public static final class Builder {
    private int nodes = 1;
    private List<String> args = List.of();
    private Duration timeout = Duration.ofMinutes(1);
    private String executable;

    private Builder() { }

    /** Sets the number of nodes: 1 (the default), 3 or 5. All of them are voters. */
    public Builder nodes(int count) {
      if (count != 1 && count != 3 && count != 5) {
        throw new IllegalArgumentException("nodes must be 1, 3 or 5, but is " + count);
      }
      nodes = count;
      return this;
    }

    /** Sets additional arguments for {@code coterie run}, such as {@code "--log", "debug"}. */
    public Builder args(String... arguments) {
      args = List.of(arguments);
      return this;
    }

    /** Sets the time limit for each wait for a node, a quorum or a leader (default: 60 s). */
    public Builder timeout(Duration limit) {
      if (limit.isNegative() || limit.isZero()) {
        throw new IllegalArgumentException("the timeout must be positive, but is " + limit);
      }
      timeout = limit;
      return this;
    }

    /** Sets the path of the CLI, which takes precedence over {@code COTERIE_BIN}. */
    public Builder executable(Path path) {
      executable = path.toAbsolutePath().toString();
      return this;
    }

    /**
     * Starts the cluster, and blocks until all nodes are ready and are voters.
     *
     * @throws IllegalStateException with the nodes' logs if the cluster does not start, or if the
     *     system is not Linux and there is no external node
     */
    public LocalCluster start() {
      return ProgramLookup.externalNode(System.getenv()).map(this::useExternal)
          .orElseGet(this::startNodes);
    }

    private LocalCluster useExternal(String address) {
      if (nodes > 1 || !args.isEmpty()) {
        throw new IllegalStateException("cannot start a cluster with several nodes or with"
            + " arguments while COTERIE_EXTERNAL_NODE is set: run this test on Linux without it");
      }
      var local = new LocalCluster(address, timeout);
      local.await("the external node", () -> local.nodes.get(0).status().filter(Status::ready));
      return local;
    }

    private LocalCluster startNodes() {
      ProgramLookup.checkPlatform();
      var local = new LocalCluster(this,
          executable != null ? executable : ProgramLookup.find(System.getenv()));
      try {
        local.form();
        return local;
      } catch (RuntimeException e) {
        local.close();
        throw e;
      }
    }
  }
}
