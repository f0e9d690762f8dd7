package coterie.internal;

import coterie.CoterieException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/** What all services of one client share: its nodes, threads and connections. */
public final class Transport {
  private static final long FAILBACK_INTERVAL = TimeUnit.SECONDS.toNanos(2);
  private static final long MIN_STREAM_TIMEOUT = TimeUnit.SECONDS.toNanos(1);

  private final Threads threads = new Threads();
  private final Loop loop = new Loop(threads);
  private final Pool pool = new Pool(loop);
  private final Fallbacks fallbacks = new Fallbacks(loop, threads);
  private final QuorumSearch quorum = new QuorumSearch(this);
  private final Map<CompletableFuture<?>, Supplier<CoterieException>> promises =
      new ConcurrentHashMap<>();
  private final String token;
  private final SSLContext ssl;
  private final Duration timeout;
  private final SessionOptions options;
  private final Sessions sessions;
  private final ClientId clientId = new ClientId(fallbacks);
  private long nextFailback;
  private volatile List<Address> nodes = List.of();
  private volatile Address preferred;
  private volatile boolean closed;

  public Transport(String token, SSLContext ssl, Duration timeout, SessionOptions options) {
    this.token = token;
    this.ssl = ssl;
    this.timeout = timeout;
    this.options = options;
    sessions = new Sessions(this);
  }

  /** Waits for a future of the loop. An interrupt is kept for later. */
  public static <T> T await(CompletableFuture<T> future) {
    try {
      return future.join();
    } catch (CompletionException e) {
      throw rethrown(e);
    }
  }

  /** The cause, with the stack of the thread that has waited for it. */
  public static RuntimeException rethrown(Exception wrapper) {
    var cause = (RuntimeException) wrapper.getCause();
    cause.fillInStackTrace();
    return cause;
  }

  public void use(List<Address> addresses) {
    nodes = addresses.stream().distinct().toList();
    preferred = nodes.get(0);
  }

  public List<Address> nodes() {
    return nodes;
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
    return threads;
  }

  public Duration timeout() {
    return timeout;
  }

  /** Returns the System.nanoTime() at which a call that starts now times out. */
  public long deadline() {
    return System.nanoTime() + Threads.nanos(timeout);
  }

  public SessionOptions options() {
    return options;
  }

  public Sessions sessions() {
    return sessions;
  }

  public Fallbacks fallbacks() {
    return fallbacks;
  }

  /** Runs the task on the loop, and blocks until it completes the future that it receives. */
  public <T> T onLoop(Consumer<CompletableFuture<T>> task) {
    CompletableFuture<T> result = promise(Failure::closed);
    loop.post(() -> task.accept(result));
    return await(result);
  }

  /** Fails a future of the loop with this error unless it completes within the timeout. */
  public void failAtDeadline(CompletableFuture<?> future, Supplier<CoterieException> error) {
    var timer = loop.timer(() -> future.completeExceptionally(error.get()));
    timer.setAt(deadline());
    future.whenComplete((value, thrown) -> loop.post(timer::cancel));
  }

  /** Sends a request, and passes its JSON response or its error to the callback on the loop. */
  public void fetch(Request request, BiConsumer<Json, CoterieException> callback) {
    send(request).thenApply(Response::json).whenComplete((body, error) -> loop.post(
        () -> callback.accept(body, error == null ? null : (CoterieException) error.getCause())));
  }

  /** The future is completed on the loop: users must not get it. */
  public CompletableFuture<Response> send(Request request) {
    return request.isExactlyOnce()
        ? new SessionCall(this, request).start() : new Call(this, request).start();
  }

  public Response call(Request request) {
    return await(send(request));
  }

  public Json json(Request request) {
    return call(request).json();
  }

  /** Null when the node refuses with that code. */
  public Response callUnless(String code, Request request) {
    try {
      return call(request);
    } catch (CoterieException e) {
      if (e.code().equals(code)) {
        return null;
      }
      throw e;
    }
  }

  /** All items of a list. Each page is read when the one before is used up. */
  public <T> Stream<T> items(Request request, Function<Json, T> convert) {
    return pages(request).flatMap(page -> page.objects("items", convert).stream());
  }

  /** Sends the request, and lazily repeats it with the cursor of each response that has one. */
  public Stream<Json> pages(Request request) {
    return Stream.iterate(json(request), Objects::nonNull,
        page -> page.has("next") ? json(request.option("after", page.text("next"))) : null);
  }

  /** Opens a stream for a caller that times out in `nanosLeft`. It must be called on the loop. */
  public Exchange stream(Attempts attempts, Request request, long nanosLeft,
      Exchange.Receiver receiver) {
    long timeout = Math.min(Math.max(nanosLeft, MIN_STREAM_TIMEOUT),
        nodes.size() > 1 ? Exchange.PATIENCE : Exchange.SILENCE);
    return new Exchange(this, attempts.node(), attempts.prepare(request), true, timeout, receiver)
        .connectWithin(attempts.connectTimeout());
  }

  /** A future that fails with that error when the client is closed. */
  public <T> CompletableFuture<T> promise(Supplier<CoterieException> atClose) {
    var future = new CompletableFuture<T>();
    promises.put(future, atClose);
    future.whenComplete((value, error) -> promises.remove(future));
    if (closed) {
      future.completeExceptionally(atClose.get());
    }
    return future;
  }

  public void close(Duration patience) {
    closed = true;
    loop.close();
    promises.forEach((future, error) -> future.completeExceptionally(error.get()));
    threads.close(patience);
  }

  /** Returns the node to try first, and checks now and then whether the first node is back. */
  Address preferred() {
    var first = nodes.get(0);
    if (options.enabled() && !preferred.equals(first) && System.nanoTime() - nextFailback > 0) {
      nextFailback = System.nanoTime() + FAILBACK_INTERVAL;
      probe(first, Request.get("status"), status -> {
        if (status != null && status.text("state").equals("active") && status.flag("quorum")) {
          prefer(first);
        }
      });
    }
    return preferred;
  }

  void prefer(Address node) {
    preferred = node;
    nextFailback = System.nanoTime() + FAILBACK_INTERVAL;
  }

  /** Makes one short attempt at one node. The callback receives null if it fails. */
  void probe(Address node, Request request, Consumer<Json> callback) {
    fetch(request.at(node).once().within(Duration.ofNanos(options.attemptTimeout())),
        (body, error) -> callback.accept(body));
  }

  /** Returns how many attempts count as trying every node. An address may be a load balancer. */
  int attemptsPerRound() {
    return nodes.size() == 1 && nodes.get(0).path() == null ? 6 : Math.max(3, nodes.size());
  }

  QuorumSearch quorum() {
    return quorum;
  }

  ClientId clientId() {
    return clientId;
  }

  Address after(Address node) {
    return nodes.get((nodes.indexOf(node) + 1) % nodes.size());
  }

  Pool pool() {
    return pool;
  }

  String token() {
    return token;
  }

  SSLContext ssl() {
    return ssl;
  }
}
