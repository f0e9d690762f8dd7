package coterie;

import coterie.internal.Attachment;
import coterie.internal.Json;
import coterie.internal.ProgramLookup;
import coterie.internal.transport.Request;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * Configures a managed node: a process that all of the application's processes on this machine
 * share, and that stops after the last of them. This builder is not thread-safe.
 *
 * <pre>{@code
 * var cluster = Coterie.node().set("data", Path.of("/var/lib/shop")).set("bind", "10.0.0.1")
 *     .set("seeds", List.of("10.0.0.1", "10.0.0.2", "10.0.0.3")).set("key-file", "cluster.key")
 *     .client(Coterie.builder().application("shop")).start();
 * }</pre>
 */
public final class NodeBuilder {
  /** The node also has ca, advertise, session-ttl and job-concurrency, with their own meanings. */
  private static final Pattern CLIENT_OPTION = Pattern.compile("(?i)addresses|token|ssl-?context"
      + "|timeout|drain|application|instance|tags|sessions|sessionTtl|jobConcurrency|follow-?node"
      + "|shutdown-?hook|interruptible|start-?in-?background|on-?error");

  private final Map<String, Object> settings = new LinkedHashMap<>();
  private Coterie.Builder client = Coterie.builder();
  private Duration startTimeout = Duration.ofSeconds(60);

  NodeBuilder() { }

  /**
   * Sets one of the node's settings, under its name in the configuration file. It overrides its
   * {@code COTERIE_NODE_*} variable. The node checks the settings when it starts.
   *
   * <p>For a development node, omit {@code data}, and set {@code development} to true or the
   * variable {@code COTERIE_DEVELOPMENT} to 1. If {@code development} is false, {@code data} is
   * always required.
   *
   * @param value a string, whole number, boolean, {@link Duration} or {@link Path}, a collection,
   *     array or map of strings or paths, or null to leave the setting unset
   * @throws IllegalArgumentException if the name is an option of the client, or the value has
   *     another type
   */
  public NodeBuilder set(String name, Object value) {
    var key = name.replace('_', '-');
    if (CLIENT_OPTION.matcher(key).matches()) {
      throw new IllegalArgumentException(name + " is an option of the client, not a setting of"
          + " the node: set it on a Coterie.builder(), and pass that to client()");
    }
    settings.put(key, value == null ? Json.NULL : encode(name, value));
    return this;
  }

  /**
   * Sets the client's options. Its addresses, if any, are fallbacks after the managed node, and
   * {@code COTERIE_API} is ignored. The instance is named after the node unless these options or
   * {@code COTERIE_INSTANCE} name it.
   */
  public NodeBuilder client(Coterie.Builder options) {
    client = Objects.requireNonNull(options, "options");
    return this;
  }

  /** Sets how long {@link #start} waits for the node. It must be positive (default: 60 s). */
  public NodeBuilder startTimeout(Duration timeout) {
    if (timeout.compareTo(Duration.ofMillis(1)) < 0) {
      throw new IllegalArgumentException("startTimeout must be at least 1 ms, but is " + timeout);
    }
    startTimeout = timeout;
    return this;
  }

  /**
   * Launches the node unless it is running, and blocks until it can return a client of that node.
   * It does not wait for other machines. It runs the program from {@code COTERIE_BIN}, the jar
   * coterie-bin or the {@code PATH}. The node's log goes to the {@link System.Logger} named
   * {@code coterie}.
   *
   * <p>If {@code COTERIE_EXTERNAL_NODE} is set, it runs no program and ignores the node's settings.
   * It then returns what {@link Coterie.Builder#connect} returns for that address alone.
   *
   * @throws CoterieException with the node's code and message if the node cannot start, or with the
   *     code {@code no_node} if the system is not Linux, or the program is missing
   * @throws IllegalArgumentException if an option of the client is malformed
   */
  public Coterie start() {
    return start(System.getenv());
  }

  Coterie start(Map<String, String> environment) {
    var external = ProgramLookup.externalNode(environment);
    if (external.isPresent()) {
      return client.connect(List.of(external.get()), environment, Path.of("/"));
    }
    var line = Request.utf8(Json.write(settings) + "\n");
    return client.start(new Attachment.Command(environment, line, startTimeout));
  }

  private static Object encode(String name, Object value) {
    if (value instanceof String || value instanceof Number || value instanceof Boolean) {
      return value;
    } else if (value instanceof Path || value instanceof File) {
      return value.toString();
    } else if (value instanceof Duration duration) {
      return duration.toMillis() + "ms";
    } else if (value instanceof Object[] array) {
      return encode(name, Arrays.asList(array));
    } else if (value instanceof Collection<?> items) {
      return items.stream().map(item -> encode(name, item)).toList();
    } else if (value instanceof Map<?, ?> table) {
      var encoded = new LinkedHashMap<String, Object>();
      table.forEach((key, item) -> encoded.put(key.toString(), encode(name, item)));
      return encoded;
    }
    throw new IllegalArgumentException("the setting " + name + " cannot contain "
        + (value == null ? "null" : "a " + value.getClass().getName()) + ": pass a string");
  }
}
