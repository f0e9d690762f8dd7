package coterie.internal.transport;

import coterie.internal.Json;
import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.ProcessIdentity;
import coterie.internal.Promise;
import coterie.internal.Threads;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;

/** Sends a client's requests to its nodes, and chooses the node to try first. */
public final class Transport {
  private static final long QUORUM_CHECK_INTERVAL = TimeUnit.MILLISECONDS.toNanos(250);
  private static final long MIN_STREAM_TIMEOUT = TimeUnit.SECONDS.toNanos(1);

  private final Loop loop;
  private final Options options;
  private final Pool pool;
  private final Fallbacks fallbacks;
  private final Addresses addresses = new Addresses(this);
  private final Map<Address, Endpoint> endpoints = new HashMap<>();
  /** Identifies the client in requests that need no session. */
  private final String clientId = ProcessIdentity.randomHex(32);
  private volatile List<Address> nodes = List.of();
  private volatile Address preferred;
  private volatile Address answeredLast;

  /**
   * The transport's settings. `token` and `ssl` may be null.
   *
   * @param timeout the time limit of a call
   * @param attemptTimeout the nanoseconds after which a node counts as silent
   * @param failsOverQuickly whether the client may change nodes freely and identify itself, which
   *     it does unless sessions are disabled
   * @param followsNode whether messages and invalidations stay at a node that is cut off
   */
  public record Options(String token, SSLContext ssl, Duration timeout, long attemptTimeout,
      boolean failsOverQuickly, boolean followsNode) { }

  public Transport(Loop loop, Options options) {
    this.loop = loop;
    this.options = options;
    pool = new Pool(loop);
    fallbacks = new Fallbacks(loop);
    // The attempts that still wait in a lane have timers of their own.
    loop.onRecovery(endpoints::clear);
  }

  public void use(List<Address> given) {
    nodes = given.stream().distinct().toList();
    preferred = nodes.get(0);
  }

  public List<Address> nodes() {
    return nodes;
  }

  /** Returns the node that has answered a call most recently, or null. Any thread may call this. */
  public Address answeredLast() {
    return answeredLast;
  }

  void onAnswer(Address node) {
    answeredLast = node;
  }

  /** Later calls begin at another node. */
  public void avoid(Address node) {
    if (node.equals(preferred)) {
      prefer(after(node));
    }
  }

  public Loop loop() {
    return loop;
  }

  public Threads threads() {
    return loop.threads();
  }

  public Duration timeout() {
    return options.timeout();
  }

  /** Returns the System.nanoTime() at which a call that starts now times out. */
  public long deadline() {
    return System.nanoTime() + Threads.nanos(timeout());
  }

  /** Returns the nanoseconds below which an attempt would only make a call's outcome unknown. */
  public long shortestAttempt() {
    return Math.min(TimeUnit.MILLISECONDS.toNanos(100), Threads.nanos(timeout()) / 4);
  }

  public Options options() {
    return options;
  }

  public Fallbacks fallbacks() {
    return fallbacks;
  }

  /** Starts a call without a session. Any thread may call this. */
  public Promise<Response> send(Request request) {
    return new Call(this, request).start();
  }

  /** Sends a request, and passes its JSON response or its error to the callback on the loop. */
  public void fetch(Request request, BiConsumer<Json, Problem> callback) {
    send(request).then((response, error) ->
        loop.post(() -> callback.accept(error == null ? response.json() : null, error)));
  }

  /** Opens a stream for a caller that times out in `nanosLeft`. It must be called on the loop. */
  public EventStream stream(Attempts attempts, Request request, long nanosLeft, Receiver receiver) {
    long timeout = Math.min(Math.max(nanosLeft, MIN_STREAM_TIMEOUT),
        nodes.size() > 1 ? EventStream.PATIENCE : EventStream.SILENCE);
    return new EventStream(this, attempts.node(), attempts.prepare(request), timeout,
        attempts.connectTimeout(), receiver);
  }

  /** Returns the node to try first, and checks now and then whether the first node is back. */
  Address preferred() {
    if (options.failsOverQuickly() && !preferred.equals(nodes.get(0))) {
      addresses.failBack();
    }
    return preferred;
  }

  public void prefer(Address node) {
    preferred = node;
    addresses.postponeFailback();
  }

  /** Makes one short attempt at one node. The callback receives null if it fails. */
  public void probe(Address node, Request request, Consumer<Json> callback) {
    probe(node, request, (body, error) -> callback.accept(body));
  }

  /** Makes one short attempt at one node, and passes its response or its error to the callback. */
  public void probe(Address node, Request request, BiConsumer<Json, Problem> callback) {
    var limit = Duration.ofNanos(options.attemptTimeout());
    fetch(request.at(node).once().in(Lane.DIRECT).within(limit), callback);
  }

  /** Returns how many attempts count as trying every node. An address may be a load balancer. */
  public int attemptsPerRound() {
    return nodes.size() == 1 && nodes.get(0).path() == null ? 6 : Math.max(3, nodes.size());
  }

  /**
   * Aborts a slow operation with no_quorum once no address has a quorum, and returns its promise.
   * Any thread may call this.
   */
  public <T> Promise<T> abortWithoutQuorum(Promise<T> operation) {
    var timer = loop.timer(() -> addresses.findQuorum(found -> {
      if (found == null) {
        operation.abort(new Problem("no_quorum", "none of the client's nodes has a quorum"));
      } else if (!operation.isDone()) {
        abortWithoutQuorum(operation);
      }
    }));
    loop.post(() -> {
      timer.setIn(QUORUM_CHECK_INTERVAL);
      operation.then((value, error) -> timer.cancel());
    });
    return operation;
  }

  Addresses addresses() {
    return addresses;
  }

  /** Closes the idle connections to this address. */
  public void dropConnections(Address node) {
    pool.drop(node);
  }

  Endpoint endpoint(Address node) {
    return endpoints.computeIfAbsent(node, absent -> new Endpoint(this, node));
  }

  /** Returns the request with the client's id and instance name, if it should carry them. */
  Request identify(Request request) {
    if (!options.failsOverQuickly() || !request.isIdentified() && request.instance() == null) {
      return request;
    }
    return request.copy().option("client", request.isIdentified() ? clientId : null)
        .option("instance", request.instance());
  }

  public Address after(Address node) {
    return nodes.get((nodes.indexOf(node) + 1) % nodes.size());
  }

  Pool pool() {
    return pool;
  }
}
