package coterie;

import coterie.internal.Address;
import coterie.internal.Discovery;
import coterie.internal.Request;
import coterie.internal.Tls;
import coterie.internal.Transport;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/** A client of one cluster. A program needs one, which all its threads share. */
public final class Coterie implements AutoCloseable {
  private final Client client;
  private final LockService lockService;
  private final Scheduler scheduler;
  private final Messaging messaging;
  private final Caches caches;

  private Coterie(Client client) {
    this.client = client;
    lockService = new LockService(client);
    scheduler = new Scheduler(client);
    messaging = new Messaging(client);
    caches = new Caches(client);
  }

  /**
   * To these nodes; without any to those of COTERIE_API, or else to those of this machine. Nodes
   * that are named are not asked before the first call.
   */
  public static Coterie connect(String... addresses) {
    return builder().addresses(addresses).connect();
  }

  public static Builder builder() {
    return new Builder();
  }

  /** Waits until the caller owns the lock alone. It is not reentrant. */
  public Hold lock(String name) throws InterruptedException {
    return lock(name, new LockOptions());
  }

  /** Fails with {@code held} when the wait of the options is over. */
  public Hold lock(String name, LockOptions options) throws InterruptedException {
    return new Holding(client, options.request(name), options.patience()).acquire();
  }

  /** Empty when another has it. */
  public Optional<Hold> tryLock(String name) throws InterruptedException {
    return tryLock(name, new LockOptions());
  }

  /** Waits only if the options say for how long. */
  public Optional<Hold> tryLock(String name, LockOptions options) throws InterruptedException {
    var patience = options.patience() == null ? Duration.ZERO : options.patience();
    try {
      return Optional.of(new Holding(client, options.request(name), patience).acquire());
    } catch (CoterieException e) {
      return Holding.emptyIfHeld(e);
    }
  }

  public LockInfo lockInfo(String name) {
    return LockInfo.of(client.transport().json(Request.get("locks", name)));
  }

  /** Those that are held. */
  public Stream<LockInfo> locks() {
    return client.transport().items(Request.get("locks"), LockInfo::of);
  }

  public LockService lockService() {
    return lockService;
  }

  public Election election(String name) {
    return new Election(client, name);
  }

  public Values values() {
    return new Values(client);
  }

  public WorkQueue queue(String name) {
    return new WorkQueue(client, name);
  }

  public List<WorkQueue.Info> queues() {
    return client.transport().items(Request.get("queues"), WorkQueue.Info::of).toList();
  }

  public Journal journal(String name) {
    return new Journal(client, name);
  }

  public Journals journals() {
    return new Journals(client);
  }

  public Messaging messaging() {
    return messaging;
  }

  public Questions questions() {
    return new Questions(client);
  }

  public Caches caches() {
    return caches;
  }

  public Scheduler scheduler() {
    return scheduler;
  }

  public Status status() {
    return Status.of(client.transport().json(Request.get("status")));
  }

  public List<Member> members() {
    return client.transport().items(Request.get("members"), Member::of).toList();
  }

  /**
   * Closes workers and listeners, then signals open holds as lost and gives them back, then ends
   * all sockets and threads, and waits for that. Calls that wait fail.
   */
  @Override
  public void close() {
    client.close();
  }

  /** What is not said here comes from COTERIE_API, COTERIE_TOKEN and COTERIE_CA. */
  public static final class Builder {
    private List<String> named = List.of();
    private String secret;
    private Path authorities;
    private SSLContext context;
    private Duration patience = Duration.ofSeconds(30);
    private Duration toFinish = Duration.ofSeconds(10);

    private Builder() { }

    /** Each is http://HOST:PORT, https://HOST:PORT, or the path of a socket or a data directory. */
    public Builder addresses(String... addresses) {
      named = List.of(addresses);
      return this;
    }

    /** For ports. It is not sent to a Unix socket. */
    public Builder token(String token) {
      secret = token;
      return this;
    }

    /** A PEM file with the certificates to trust, in place of those that Java trusts. */
    public Builder ca(Path file) {
      authorities = file;
      return this;
    }

    /** In place of ca. */
    public Builder sslContext(SSLContext ssl) {
      context = ssl;
      return this;
    }

    /** For how long a call is tried at one node after another; else 30 s. */
    public Builder timeout(Duration span) {
      if (span.isNegative() || span.isZero()) {
        throw new IllegalArgumentException("the timeout has to be more than 0");
      }
      patience = span;
      return this;
    }

    /** How long closing waits for callbacks before it interrupts them. The default is 10 s. */
    public Builder drain(Duration span) {
      toFinish = span;
      return this;
    }

    /** As {@link Coterie#connect(String...)}. */
    public Coterie connect() {
      return connect(System.getenv(), Path.of("/"));
    }

    Coterie connect(Map<String, String> environment, Path root) {
      var listed = Arrays.stream(environment.getOrDefault("COTERIE_API", "").split(","))
          .map(String::strip).filter(one -> !one.isEmpty());
      var nodes = (named.isEmpty() ? listed : named.stream()).map(Address::parse).toList();
      var token = (secret == null ? environment.getOrDefault("COTERIE_TOKEN", "") : secret).strip();
      if (!token.matches("[!-~]*")) {
        throw new IllegalArgumentException("the token has a character that no token has");
      }
      var ssl = context;
      if (ssl == null && nodes.stream().anyMatch(Address::tls)) {
        var file = environment.getOrDefault("COTERIE_CA", "");
        ssl = Tls.trusting(authorities != null || file.isEmpty() ? authorities : Path.of(file));
      }
      var transport = new Transport(token.isEmpty() ? null : token, ssl, patience);
      try {
        transport.use(nodes.isEmpty() ? new Discovery(environment, root).find(transport) : nodes);
      } catch (RuntimeException e) {
        transport.close(toFinish);
        throw e;
      }
      return new Coterie(new Client(transport, toFinish));
    }
  }
}
