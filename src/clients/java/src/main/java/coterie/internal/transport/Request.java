package coterie.internal.transport;

import coterie.internal.Json;
import coterie.internal.Threads;
import java.io.ByteArrayOutputStream;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BooleanSupplier;

/** What is asked of a node, and when it may be asked again. */
public final class Request {
  /** A larger request travels alone. */
  private static final int MAX_BATCHED_BODY = 64 << 10;
  private static final int MAX_BATCHED_HEAD = 4 << 10;
  /** Nodes accept a head of 16 KiB, which also holds a name and the headers. */
  private static final int MAX_PARAMETER = 14 << 10;
  private static final int MAX_SENDER = 255;
  /** Nodes refuse very large values of timeout_ms. */
  private static final long MAX_TIMEOUT_MS = Duration.ofDays(1).toMillis();

  private final String method;
  private final String route;
  private final Map<String, String> query = new LinkedHashMap<>();
  private final List<String> headers = new ArrayList<>();
  /** An upper bound for the bytes of the target and the headers. */
  private int headSize = 256;
  private byte[] body = new byte[0];
  private boolean repeatable;
  private boolean exactlyOnce;
  private boolean automaticKey;
  private boolean divisible;
  private boolean identified;
  private boolean followsState;
  private boolean followsMajority;
  private boolean requiresQuorum;
  private Long resentAfter;
  private String instance;
  private String sessionFeature;
  private Address node;
  private Lane lane;
  /** The nanoseconds within which the node should respond, or 0. */
  private long responseTime;
  private Duration timeout;
  private Duration takes = Duration.ZERO;
  private BooleanSupplier wanted = () -> true;

  public Request(String method, String route) {
    this.method = method;
    this.route = route;
    repeatable = onlyReads();
  }

  /** The name stands in the query, where no proxy tidies dots and slashes. */
  public Request(String method, String route, String name) {
    this(method, route + "/");
    option("name", Objects.requireNonNull(name, "name"));
  }

  public static Request get(String route) {
    return new Request("GET", route);
  }

  public static Request get(String route, String name) {
    return new Request("GET", route, name);
  }

  /** Unlike getBytes, this does not make a question mark of half a character. */
  public static byte[] utf8(String text) {
    return wellFormed(text).getBytes(StandardCharsets.UTF_8);
  }

  private static String wellFormed(String text) {
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      if (Character.isSurrogate(c)
          && (++i == text.length() || !Character.isSurrogatePair(c, text.charAt(i)))) {
        throw new IllegalArgumentException("cannot encode a string with an unpaired surrogate");
      }
    }
    return text;
  }

  /** Returns whether a node can receive this string as a request's only long parameter. */
  public static boolean fitsInQuery(String text) {
    return StandardCharsets.UTF_8.newEncoder().canEncode(text)
        && URLEncoder.encode(text, StandardCharsets.UTF_8).length() <= MAX_PARAMETER;
  }

  /** Null leaves it out. */
  public Request option(String name, Object value) {
    if (value != null) {
      var text = value instanceof Duration span ? Long.toString(span.toMillis()) : value.toString();
      var out = URLEncoder.encode(wellFormed(text), StandardCharsets.UTF_8);
      var previous = query.put(name, out);
      headSize += out.length() + (previous == null ? name.length() + 2 : -previous.length());
    }
    return this;
  }

  public Request header(String name, String value) {
    if (value.isEmpty() || !value.equals(value.strip()) || hasControlCharacter(value)) {
      throw new IllegalArgumentException("invalid " + name
          + ": use a non-empty string without control characters or leading or trailing spaces");
    }
    headers.add(name + ": " + value);
    headSize += name.length() + 3 * value.length() + 4;
    return this;
  }

  public Request body(byte[] bytes) {
    body = bytes.clone();
    return this;
  }

  public Request json(Object value) {
    body = utf8(Json.write(value));
    return header("Content-Type", "application/json");
  }

  public Request key(String key) {
    return header("Idempotency-Key", key).repeatable();
  }

  /** Twice does no more than once. */
  public Request repeatable() {
    repeatable = true;
    return this;
  }

  /** No other node is asked. */
  public Request at(Address address) {
    node = address;
    return this;
  }

  /** Limits the whole call, in place of the client's timeout and the time of taking(). */
  public Request within(Duration span) {
    timeout = span;
    return this;
  }

  /** The node may need so long when all is well. Such a request has a connection of its own. */
  public Request taking(Duration span) {
    takes = span;
    return in(Lane.DIRECT);
  }

  /** Overrides the lane that the route selects. */
  public Request in(Lane chosen) {
    lane = chosen;
    return this;
  }

  /** It is tried again only while this is true. The loop asks. */
  public Request repeatedWhile(BooleanSupplier condition) {
    wanted = condition;
    return this;
  }

  public Request once() {
    return repeatedWhile(() -> false);
  }

  /** Makes this a numbered write of the client's session, if sessions are enabled. */
  public Request exactlyOnce() {
    exactlyOnce = true;
    return this;
  }

  /** Makes this a numbered write that fails without a session. The error names the feature. */
  public Request requiringSession(String feature) {
    sessionFeature = feature;
    return exactlyOnce();
  }

  /** Sets whether the library generated the idempotency key, which the cluster forgets sooner. */
  public Request automaticKey(boolean isAutomatic) {
    automaticKey = isAutomatic;
    return this;
  }

  /** Sets whether a temporary limit fails the request at once, because its parts may still fit. */
  public Request divisible(boolean isDivisible) {
    divisible = isDivisible;
    return this;
  }

  /**
   * Marks a keyed write as one that may have been applied after this log index. The cluster refuses
   * it unless it would still know the keys. The first index that is set stays.
   */
  public Request resentAfter(long index) {
    if (resentAfter == null) {
      resentAfter = index;
    }
    // A journal keeps automatic keys apart, so it finds this one only if it is still marked.
    automaticKey &= route.startsWith("journal");
    return option("resent_after", resentAfter);
  }

  /** Sets whether a node without a quorum has to refuse or end the request. */
  public Request requiringQuorum(boolean isRequired) {
    requiresQuorum = isRequired;
    return this;
  }

  /**
   * Marks a stream or long poll that follows replicated state. It moves to a node with a quorum,
   * and continues without one if no address has a quorum.
   */
  public Request followingState() {
    followsState = true;
    return this;
  }

  /** Sets whether the request leaves a node that is cut off, although it needs no quorum. */
  public Request followingMajority(boolean follows) {
    followsMajority = follows;
    return this;
  }

  /** Sends the client's id, unless sessions are disabled. */
  public Request identified() {
    identified = true;
    return this;
  }

  /** Sends the client's id and this instance name, unless sessions are disabled. */
  public Request identifiedAs(String name) {
    instance = name;
    return identified();
  }

  /** Names the sending instance, unless sessions are disabled or the name is too long for nodes. */
  public Request sentBy(String name) {
    instance = utf8(name).length <= MAX_SENDER ? name : null;
    return this;
  }

  /** Returns a request with the same content and the default retry policy. */
  public Request copy() {
    var copy = new Request(method, route);
    copy.query.putAll(query);
    copy.headers.addAll(headers);
    copy.headSize = headSize;
    copy.lane = lane;
    copy.responseTime = responseTime;
    copy.body = body;
    copy.automaticKey = automaticKey;
    copy.requiresQuorum = requiresQuorum;
    return copy;
  }

  public Request sequence(String numbers) {
    return header("Coterie-Sequence", automaticKey ? numbers + " automatic" : numbers);
  }

  /** Makes a node without a quorum report that before the attempt times out. */
  public Request respondWithin(long nanos) {
    responseTime = Math.max(1, nanos);
    return this;
  }

  /** Lowers the time of respondWithin(), if it was set. */
  void shortenTimeout(long nanos) {
    responseTime = Math.min(responseTime, Math.max(1, nanos));
  }

  Lane lane() {
    if (lane != Lane.DIRECT && (body.length > MAX_BATCHED_BODY || headSize > MAX_BATCHED_HEAD)) {
      return Lane.LARGE;
    } else if (lane != null) {
      return lane;
    }
    return Routes.isLocal(method, route) ? Lane.LOCAL : onlyReads() ? Lane.READ : Lane.WRITE;
  }

  /** Returns whether this is a release or a result, even if its size selects another lane. */
  public boolean isRelease() {
    return lane == Lane.RELEASE;
  }

  /** Returns an upper bound for the request's bytes as an item of a batch. */
  public int size() {
    return headSize + body.length;
  }

  int bodyLength() {
    return body.length;
  }

  public String route() {
    return route;
  }

  boolean isAnsweredBy(Response success) {
    return Routes.isFromNode(method, route, success);
  }

  public boolean isExactlyOnce() {
    return exactlyOnce;
  }

  public boolean shouldSplitAfter(Failure failure) {
    return divisible && failure.is("limit");
  }

  boolean isIdentified() {
    return identified;
  }

  boolean followsState() {
    return followsState;
  }

  boolean followsMajority() {
    return followsMajority;
  }

  boolean requiresQuorum() {
    return requiresQuorum;
  }

  String instance() {
    return instance;
  }

  public String sessionFeature() {
    return sessionFeature;
  }

  boolean onlyReads() {
    return method.equals("GET");
  }

  public boolean isRepeatable() {
    return repeatable;
  }

  boolean isWanted() {
    return wanted.getAsBoolean();
  }

  Address node() {
    return node;
  }

  public long nanosInAll(Duration usual) {
    return timeout == null ? Threads.nanos(usual) + nanosTaken() : Threads.nanos(timeout);
  }

  long nanosTaken() {
    return Threads.nanos(takes);
  }

  /** Returns the request that carries these requests as the items of a batch. */
  static Request batchOf(List<Request> items) {
    var out = new ByteArrayOutputStream(items.stream().mapToInt(Request::size).sum());
    var head = new StringBuilder(256);
    for (var item : items) {
      head.setLength(0);
      item.appendTarget(head, "").append(' ').append(item.body.length);
      item.appendHeaders(head, "\t").append('\n');
      out.writeBytes(head.toString().getBytes(StandardCharsets.UTF_8));
      out.writeBytes(item.body);
    }
    var batch = new Request("POST", "batch");
    batch.body = out.toByteArray();
    return batch.header("Content-Type", "application/vnd.coterie.requests");
  }

  ByteBuffer encode(Address to, String token) {
    var head = appendTarget(new StringBuilder(512), to.prefix()).append(" HTTP/1.1\r\nHost: ")
        .append(to.authority()).append("\r\nAccept-Encoding: identity");
    appendHeaders(head, "\r\n");
    if (token != null && to.path() == null) {
      head.append("\r\nAuthorization: Bearer ").append(token);
    }
    if (!onlyReads()) {
      head.append("\r\nContent-Length: ").append(body.length);
    }
    var bytes = head.append("\r\n\r\n").toString().getBytes(StandardCharsets.UTF_8);
    return ByteBuffer.allocate(bytes.length + body.length).put(bytes).put(body).flip();
  }

  private StringBuilder appendTarget(StringBuilder head, String prefix) {
    head.append(method).append(' ').append(prefix).append("/v1/").append(route);
    char between = '?';
    for (var option : query.entrySet()) {
      head.append(between).append(option.getKey()).append('=').append(option.getValue());
      between = '&';
    }
    return responseTime == 0 ? head : head.append(between).append("timeout_ms=")
        .append(Math.max(1, Math.min(responseTime / 1_000_000 * 4 / 5, MAX_TIMEOUT_MS)));
  }

  private StringBuilder appendHeaders(StringBuilder head, String separator) {
    headers.forEach(header -> head.append(separator).append(header));
    return requiresQuorum ? head.append(separator).append("Coterie-Require-Quorum: true") : head;
  }

  private static boolean hasControlCharacter(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (Character.isISOControl(text.charAt(i))) {
        return true;
      }
    }
    return false;
  }

  @Override
  public String toString() {
    return method + " " + route + query.getOrDefault("name", "").replace("%2F", "/");
  }
}
