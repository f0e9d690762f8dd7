package coterie.internal.session;

import coterie.internal.ProcessIdentity;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * A client's session settings. An empty instance name is replaced with a unique one.
 *
 * @param fields further fields of the request that opens a session
 */
public record SessionOptions(boolean enabled, String application, String instance, boolean named,
    Duration ttl, boolean followNode, Map<String, Object> fields) {
  public SessionOptions {
    application = application.isEmpty() ? "default" : application;
    instance = instance.isEmpty() ? ProcessIdentity.uniqueName() : instance;
    fields = Map.copyOf(fields);
  }

  /** Returns the instance's name as APPLICATION/INSTANCE. */
  public String qualifiedName() {
    return application + "/" + instance;
  }

  /** Returns the nanoseconds after which a node that has not responded counts as silent. */
  public long attemptTimeout() {
    return Math.min(TimeUnit.SECONDS.toNanos(2), ttl.toNanos() / 4);
  }

  Request openRequest(String key, boolean paused, Map<String, String> process) {
    var body = new HashMap<>(fields);
    body.putAll(process);
    body.putAll(Map.of("key", key, "application", application, "instance", instance,
        "named", named, "ttl_ms", ttl, "paused", paused));
    return new Request("POST", "sessions").json(body).in(Lane.DIRECT);
  }
}
