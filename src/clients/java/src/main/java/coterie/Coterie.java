package coterie;

import coterie.internal.Attachment;
import coterie.internal.Context;
import coterie.internal.Json;
import coterie.internal.Log;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.session.SessionOptions;
import coterie.internal.transport.Address;
import coterie.internal.transport.Discovery;
import coterie.internal.transport.Request;
import coterie.internal.transport.Tls;
import coterie.internal.transport.Transport;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/**
 * A thread-safe client of one cluster. Create one per application and share it.
 *
 * <p>Calls block, and throw {@link CoterieException} on failure. A write whose outcome is unknown
 * throws {@link IndeterminateException}.
 */
public final class Coterie implements AutoCloseable {
  private final Client client;
  private final LockService lockService;
  private final Scheduler scheduler;
  private final Messaging messaging;
  private final Caches caches;
  private final Instance instance;
  private final Directories directories;

  private Coterie(Client client) {
    this.client = client;
    lockService = new LockService(client);
    messaging = new Messaging(client);
    caches = new Caches(client);
    instance = new Instance(client, caches);
    scheduler = new Scheduler(client, instance);
    directories = new Directories(client);
  }

  /**
   * Returns a client of this machine's managed node, and launches that node unless it is running.
   * The {@code COTERIE_NODE_*} variables must set {@code data}, unless
   * {@code COTERIE_DEVELOPMENT=1} asks for a development node. In production, use {@link #node()}.
   * See {@link NodeBuilder#start()} for errors.
   */
  public static Coterie start() {
    return node().start();
  }

  /** Returns a builder for starting a managed node with settings or with options for its client. */
  public static NodeBuilder node() {
    return new NodeBuilder();
  }

  /**
   * Creates a client for the given nodes. If you pass no addresses, it reads them from the
   * environment variable {@code COTERIE_API}. If that is not set, it discovers the nodes running on
   * this machine. See {@link Builder#connect()} for errors.
   */
  public static Coterie connect(String... addresses) {
    return builder().addresses(addresses).connect();
  }

  /** Returns a builder for setting a client's addresses, token, TLS options and timeouts. */
  public static Builder builder() {
    return new Builder();
  }

  /**
   * Blocks until it acquires an exclusive, non-reentrant lock. Close the returned {@link Hold} to
   * release the lock.
   *
   * @throws InterruptedException if the thread is interrupted while waiting
   */
  public Hold lock(String name) throws InterruptedException {
    return lock(name, new LockOptions());
  }

  /**
   * Blocks until it acquires a non-reentrant lock with the given options. Close the returned
   * {@link Hold} to release the lock.
   *
   * @throws CoterieException with the code {@code held} if {@link LockOptions#waitAtMost} elapses
   *     first
   * @throws InterruptedException if the thread is interrupted while waiting
   */
  public Hold lock(String name, LockOptions options) throws InterruptedException {
    return new Acquisition(client, name, options, options.patience()).acquire();
  }

  /** Acquires an exclusive lock if it is free. Returns empty if someone else holds it. */
  public Optional<Hold> tryLock(String name) throws InterruptedException {
    return tryLock(name, new LockOptions());
  }

  /**
   * Acquires a lock, or returns empty if it is not available within {@link LockOptions#waitAtMost}.
   * Without that option, this call returns empty immediately if the lock is taken.
   */
  public Optional<Hold> tryLock(String name, LockOptions options) throws InterruptedException {
    var patience = options.patience() == null ? Duration.ZERO : options.patience();
    return new Acquisition(client, name, options, patience).tryAcquire();
  }

  /** Returns the lock's current holders and the number of callers waiting for it. */
  public LockInfo lockInfo(String name) {
    return LockInfo.of(client.calls().json(Request.get("locks", name)));
  }

  /** Returns the locks that are currently held in the cluster. */
  public Stream<LockInfo> locks() {
    return client.calls().items(Request.get("locks"), LockInfo::of);
  }

  /** Returns the service for reentrant locks that implement Java's {@code Lock} interface. */
  public LockService lockService() {
    return lockService;
  }

  /** Returns a handle for the named leader election, without contacting a node. */
  public Election election(String name) {
    return new Election(client, name);
  }

  /** Returns the key-value store. */
  public Values values() {
    return new Values(client, null);
  }

  /**
   * Returns a typed setting that is stored in the key {@code name} and read from memory. It has the
   * value {@code initial} while the key does not exist. Each setting has a connection of its own,
   * so create it once.
   */
  public <T> Config<T> config(String name, T initial, Codec<T> codec) {
    return new Config<>(client, name, initial, codec);
  }

  /** Returns a handle for the named work queue, without contacting a node. */
  public WorkQueue queue(String name) {
    return new WorkQueue(client, name);
  }

  /** Returns the statistics of all queues. */
  public List<WorkQueue.Info> queues() {
    return client.calls().items(Request.get("queues"), WorkQueue.Info::of).toList();
  }

  /** Returns a handle for the named journal, without contacting a node. */
  public Journal journal(String name) {
    return new Journal(client, name);
  }

  /** Returns the calls that process one batch of a journal on the calling thread. */
  public Journals journals() {
    return new Journals(client);
  }

  /** Returns the publish/subscribe service. */
  public Messaging messaging() {
    return messaging;
  }

  /** Returns the request/reply service. */
  public Questions questions() {
    return new Questions(client);
  }

  /** Returns the service for in-memory caches with cluster-wide invalidation. */
  public Caches caches() {
    return caches;
  }

  /** Returns the job scheduler. */
  public Scheduler scheduler() {
    return scheduler;
  }

  /** Returns this client's identity and lifecycle. */
  public Instance instance() {
    return instance;
  }

  /** Returns the live instances of all applications, with one item per session. */
  public List<InstanceInfo> instances() {
    return instances(null);
  }

  /** Returns the application's live instances, with one item per session. */
  public List<InstanceInfo> instances(String application) {
    var request = Request.get("instances").option("application", application);
    return client.calls().items(request, InstanceInfo::of).toList();
  }

  /** Returns a watch that reports the application's live instances, first and after each change. */
  public Watch<List<InstanceInfo>> watchInstances(String application) {
    return InstanceInfo.watch(client, application);
  }

  /**
   * Returns a folder in the first node's data directory, and creates it if necessary.
   *
   * @param folder {@code logs}, {@code tmp}, {@code caches}, or empty for the directory itself
   * @throws CoterieException with the code {@code unavailable} if that directory does not exist on
   *     this machine or is not writable
   */
  public Path dataDirectory(String folder) {
    return directories.data(folder);
  }

  /**
   * Returns a folder in the directory that all nodes share, and creates it if necessary.
   *
   * @param folder {@code data}, {@code caches}, {@code export}, {@code import}, {@code plugins}, or
   *     empty for the directory itself
   * @throws CoterieException with the code {@code no_shared_home} if the first node has no shared
   *     directory, or {@code unavailable} if it is not mounted or not writable
   */
  public Path sharedDirectory(String folder) {
    return directories.shared(folder);
  }

  /**
   * Returns the plugins of this client's node, and those of the other live nodes. An instance
   * declares its plugins in the setting {@code plugin} of its managed node.
   */
  public Plugins plugins() {
    var request = Request.get("plugins")
        .at(client.hasManagedNode() ? client.transport().nodes().get(0) : null);
    return Plugins.of(client.calls().json(request));
  }

  /** Returns the operations for managing instances, nodes and tokens. */
  public Admin admin() {
    return new Admin(client);
  }

  /** Returns the status of the node that the client is currently using. */
  public Status status() {
    return Status.of(client.calls().json(Request.get("status")));
  }

  /** Returns the cluster's members, as seen by the node that handles the call. */
  public List<Member> members() {
    return client.calls().items(Request.get("members"), Member::of).toList();
  }

  /**
   * Returns a watch that reports a snapshot of the members and then every change. It prefers a node
   * with a quorum but needs none, and reports a new snapshot whenever it reconnects.
   */
  public Watch<MemberEvent> watchMembers() {
    return new Watch<>(client, MemberSource::new);
  }

  /**
   * Closes the client like {@link #drainAndClose(Duration)}, with the {@link Builder#drain} time.
   * However, it waits for locks only in a client from {@link #start()}, and only for those that
   * other running threads have acquired.
   */
  @Override
  public void close() {
    client.close(null);
  }

  /**
   * Shuts down the client and blocks until its sockets and threads are closed. After the
   * {@link Builder#drainDelay}, it takes no more work, and sets {@link Hold#ending} on its locks
   * and leaderships. Their holders, and all handlers, listeners and bound tasks, have {@code drain}
   * to finish. Callbacks that are still running are then asked to stop, and are interrupted.
   *
   * <p>The client keeps its session, work and locks until all handlers have returned, however long
   * that takes, and logs what it is waiting for. Locks that are still held are then signalled as
   * lost, and closing the session frees them. Pending calls fail. A client from {@link #start()}
   * then detaches from its node, and the last one waits until the node has handed over its
   * leadership.
   */
  public void drainAndClose(Duration drain) {
    client.close(Objects.requireNonNull(drain, "drain"));
  }

  /**
   * Configures a client. Unset options are read from the environment variables {@code COTERIE_API},
   * {@code COTERIE_TOKEN}, {@code COTERIE_CA}, {@code COTERIE_APP}, {@code COTERIE_INSTANCE} and
   * {@code COTERIE_SESSIONS}. This builder is not thread-safe.
   */
  public static final class Builder {
    private List<String> named = List.of();
    private String secret;
    private Path authorities;
    private SSLContext context;
    private Duration patience = Duration.ofSeconds(30);
    private Duration toFinish = Duration.ofSeconds(10);
    private final Map<String, Object> sessionFields = new HashMap<>();
    private String application;
    private String instance;
    private Duration sessionTtl = Duration.ofSeconds(15);
    private Boolean sessions;
    private boolean followNode;
    private boolean shutdownHook = true;
    private boolean interruptible;
    private boolean startInBackground;
    private Duration drainDelay = Duration.ofSeconds(2);
    private boolean localCachesOnly;
    private List<Middleware> middleware = List.of();
    private Consumer<CoterieException> errorHandler = error -> Log.warn(error.getMessage(), error);
    private Context errorContext = Context.current();
    private Builder() { }

    /**
     * Sets the nodes to use, in failover order. Each is {@code http://HOST:PORT},
     * {@code https://HOST:PORT}, or the path of a Unix socket or data directory. A URL may end with
     * a path prefix that a proxy removes, as in {@code https://example.org:443/coterie}.
     */
    public Builder addresses(String... addresses) {
      named = List.of(addresses);
      return this;
    }

    /** Sets the API token for TCP connections. The token is not sent over Unix sockets. */
    public Builder token(String token) {
      secret = token;
      return this;
    }

    /** Trusts the CA certificates in this PEM file instead of the JVM's default trust store. */
    public Builder ca(Path file) {
      authorities = file;
      return this;
    }

    /** Sets the TLS context for HTTPS connections. It takes precedence over {@link #ca}. */
    public Builder sslContext(SSLContext ssl) {
      context = ssl;
      return this;
    }

    /**
     * Sets the time limit for each call, including retries. It must be positive (default: 30 s).
     */
    public Builder timeout(Duration span) {
      if (span.isNegative() || span.isZero()) {
        throw new IllegalArgumentException("the timeout must be positive, but is " + span);
      }
      patience = span;
      return this;
    }

    /**
     * Sets how long {@code close()} and passivation wait for running callbacks before they
     * interrupt them, and how long they wait for locks to be released (default: 10 s). A time that
     * you pass to {@link Coterie#drainAndClose(Duration)} or {@link Instance#passivate(Duration)}
     * overrides it.
     */
    public Builder drain(Duration span) {
      toFinish = span;
      return this;
    }

    /**
     * Sets how long the instance keeps working after {@link Instance#ready} has become false for a
     * passivation or {@code close()} (default: 2 s), so that a load balancer notices first. The
     * drain follows this delay. It applies only once the application has checked its health.
     */
    public Builder drainDelay(Duration delay) {
      if (delay.isNegative()) {
        throw new IllegalArgumentException("drainDelay must not be negative, but is " + delay);
      }
      drainDelay = delay;
      return this;
    }

    /** Sets whether all of the client's caches are {@link CacheSettings#local} (default: false). */
    public Builder localCachesOnly(boolean enabled) {
      localCachesOnly = enabled;
      return this;
    }

    /** Sets the middleware around the adding and handling of queue entries, outermost first. */
    public Builder middleware(Middleware... layers) {
      middleware = List.of(layers);
      return this;
    }

    /** Sets the application's name, which must not contain a slash (default: {@code default}). */
    public Builder application(String name) {
      application = name;
      return this;
    }

    /**
     * Names this instance of the application. A named instance has its own journal cursors, and
     * keeps them and its passive state across restarts. Several processes may share a name.
     */
    public Builder instance(String name) {
      instance = name;
      return this;
    }

    /** Sets the instance's tags, which appear in listings and select the runners of jobs. */
    public Builder tags(Map<String, String> tags) {
      sessionFields.put("tags", Map.copyOf(tags));
      return this;
    }

    /** Sets the address at which others can reach this instance, for service discovery. */
    public Builder advertise(String address) {
      sessionFields.put("address", Objects.requireNonNull(address, "address"));
      return this;
    }

    /**
     * Sets how long the client keeps its locks and work without reaching the cluster, from 2 s to
     * 10 minutes (default: 15 s). Choose a value well above the JVM's longest pause.
     */
    public Builder sessionTtl(Duration ttl) {
      if (ttl.compareTo(Duration.ofSeconds(2)) < 0 || ttl.compareTo(Duration.ofMinutes(10)) > 0) {
        throw new IllegalArgumentException("sessionTtl must be 2 s to 10 minutes, but is " + ttl);
      }
      sessionTtl = ttl;
      return this;
    }

    /**
     * Sets whether the client uses sessions (default: true). Without them, locks and work items
     * last as long as their connection to one node, and writes are not retried once sent.
     */
    public Builder sessions(boolean enabled) {
      sessions = enabled;
      return this;
    }

    /**
     * Sets how many job runs this client executes at once (default: the node's setting). A run
     * counts towards this number until its handler returns, even if it was aborted or lost.
     */
    public Builder jobConcurrency(int count) {
      if (count < 1) {
        throw new IllegalArgumentException("jobConcurrency must be at least 1, but is " + count);
      }
      sessionFields.put("job_concurrency", count);
      return this;
    }

    /**
     * Makes this client passive while the node at its first address is passive. The client then
     * registers its instance in the background as soon as it is created.
     */
    public Builder followNode(boolean follow) {
      followNode = follow;
      return this;
    }

    /**
     * Sets whether the client installs a JVM shutdown hook (default: true). The hook drains the
     * workers and the lock holders and ends the session, but leaves the client usable for the
     * application's own hooks. Disable it if a framework closes the client, so that the workers and
     * the session last until then. A client without sessions has a hook only if it has a managed
     * node.
     */
    public Builder shutdownHook(boolean install) {
      shutdownHook = install;
      return this;
    }

    /**
     * Sets whether an interrupt ends a blocking call (default: false). The call then throws
     * {@link CoterieException} with the code {@code interrupted}, or {@link IndeterminateException}
     * if its write may have reached a node. The thread's interrupt status stays set. Releasing a
     * lock, closing, and {@link ClusterLock#lock()} always run to completion.
     */
    public Builder interruptible(boolean enabled) {
      interruptible = enabled;
      return this;
    }

    /**
     * Sets whether caches, listeners, workers, job runners and local jobs start without waiting for
     * a node (default: false), so that an application can start while the cluster is down. A cache
     * calls its loader for every request until it is connected, and a listener misses the messages
     * until then. Errors go to {@link #onError} and {@link Subscription#failure()}. Discovering the
     * nodes of this machine still needs a running node, so configure the addresses.
     *
     * <p>If the client gets no first session within 10 seconds, the calls that schedule a job by
     * its id, {@code configure}, {@code setControls} and {@link Instance#register} return,
     * and take effect once there is a quorum. The instance then also runs its local jobs and
     * accepts requests, if its node last knew it as active. Other calls still need a quorum.
     * Closing the client discards the calls that are still deferred, and logs each of them.
     */
    public Builder startInBackground(boolean enabled) {
      startInBackground = enabled;
      return this;
    }

    /**
     * Sets the handler for errors that no call can throw, such as a worker that has failed or a
     * session that cannot be renewed. It runs on a callback thread. An error that keeps recurring
     * is reported after three seconds, and then every 30 seconds. The exception of a queue handler
     * arrives as a {@link HandlerException}. By default, errors are logged.
     */
    public Builder onError(Consumer<? super CoterieException> handler) {
      errorHandler = Objects.requireNonNull(handler, "handler")::accept;
      errorContext = Context.current();
      return this;
    }

    /**
     * Creates the client. Configured addresses are not contacted until the first call. If no
     * addresses are configured, this method discovers the nodes running on this machine.
     *
     * @throws IllegalArgumentException if an address, the token, the CA file or a session option is
     *     malformed
     * @throws CoterieException with the code {@code no_node} or {@code several_clusters} if
     *     discovery does not find exactly one cluster
     */
    public Coterie connect() {
      return connect(System.getenv(), Path.of("/"));
    }

    Coterie connect(Map<String, String> environment, Path root) {
      var listed = Arrays.stream(environment.getOrDefault("COTERIE_API", "").split(","))
          .map(String::strip).filter(one -> !one.isEmpty());
      return connect(named.isEmpty() ? listed.toList() : named, environment, root);
    }

    Coterie connect(List<String> addresses, Map<String, String> environment, Path root) {
      var nodes = addresses.stream().map(Address::parse).toList();
      var options = sessionOptions(environment, "");
      var transport = newTransport(environment, nodes, options);
      try {
        transport.use(nodes.isEmpty() ? new Discovery(environment, root).find(transport) : nodes);
      } catch (Problem | RuntimeException e) {
        transport.loop().close(toFinish);
        throw e instanceof Problem problem ? Errors.of(problem) : (RuntimeException) e;
      }
      return newClient(transport, options, null);
    }

    /** Attaches to a managed node, and creates a client that has this builder's fallbacks. */
    Coterie start(Attachment.Command command) {
      var environment = command.environment();
      var fallbacks = named.stream().map(Address::parse).toList();
      var transport = newTransport(environment, fallbacks, sessionOptions(environment, ""));
      var attachment = new Attachment(command, transport.loop().reporter());
      try {
        var ready = attachment.start(interruptible);
        var own = Address.of(Path.of(ready.text("data")));
        transport.use(Stream.concat(Stream.of(own), fallbacks.stream()).toList());
        var options = sessionOptions(environment, ready.text("node"));
        var cluster = newClient(transport, options, attachment);
        if (ready.flag("rewind") && !sessionOptions(environment, "").named()) {
          cluster.client.rewindCursors();
        }
        cluster.client.calls().onLoop(cluster.client.preview()::start);
        return cluster;
      } catch (Problem | RuntimeException e) {
        attachment.close();
        transport.loop().close(toFinish);
        throw e instanceof Problem problem ? Errors.of(problem) : (RuntimeException) e;
      }
    }

    private Coterie newClient(Transport transport, SessionOptions options, Attachment attachment) {
      boolean hasHook = shutdownHook && (options.enabled() || attachment != null);
      var settings = new Client.Settings(toFinish, hasHook, interruptible, startInBackground,
          drainDelay, localCachesOnly, middleware);
      return new Coterie(new Client(transport, options, settings, attachment));
    }

    private Transport newTransport(Map<String, String> environment, List<Address> nodes,
        SessionOptions options) {
      var token = (secret == null ? environment.getOrDefault("COTERIE_TOKEN", "") : secret).strip();
      if (!token.matches("[!-~]*")) {
        throw new IllegalArgumentException(
            "the token contains invalid characters: expected cot_NAME_SECRET");
      }
      var ssl = context;
      if (ssl == null && nodes.stream().anyMatch(Address::tls)) {
        var file = environment.getOrDefault("COTERIE_CA", "");
        ssl = Tls.trusting(authorities != null || file.isEmpty() ? authorities : Path.of(file));
      }
      return new Transport(newLoop(), new Transport.Options(token.isEmpty() ? null : token,
          ssl, patience, options.attemptTimeout(), options.enabled(), options.followNode()));
    }

    private Loop newLoop() {
      var handler = errorHandler;
      var registeredIn = errorContext;
      return new Loop(error -> registeredIn.bind(() -> handler.accept(Errors.of(error))).run());
    }

    private SessionOptions sessionOptions(Map<String, String> environment, String defaultName) {
      var app = application == null ? environment.getOrDefault("COTERIE_APP", "") : application;
      var variable = environment.getOrDefault("COTERIE_INSTANCE", "");
      var name = instance != null ? instance : variable.isEmpty() ? defaultName : variable;
      if (app.contains("/")) {
        throw new IllegalArgumentException("the application name must not contain '/': " + app);
      }
      // This rejects strings that the I/O thread could not encode later.
      Request.utf8(Json.write(List.of(app, name, sessionFields)));
      var setting = Objects.toString(sessions, environment.getOrDefault("COTERIE_SESSIONS", ""));
      boolean enabled = switch (setting.strip().toLowerCase(Locale.ROOT)) {
        case "", "true", "1" -> true;
        case "false", "0" -> false;
        default -> throw new IllegalArgumentException(
            "COTERIE_SESSIONS must be true or false, but is " + setting);
      };
      return new SessionOptions(enabled, app, name, !name.isEmpty(), sessionTtl, followNode,
          sessionFields);
    }
  }
}
