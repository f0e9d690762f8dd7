package coterie;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/**
 * Operations for operators. All except {@link #events} require a Unix socket or a token with the
 * role {@code operate}. Operations on a node always use the client's first address. This class is
 * thread-safe.
 */
public final class Admin {
  private final Transport transport;
  private final Calls calls;
  /** An API token, without its secret. An empty list of prefixes allows all names. */
  public record Token(String name, String role, List<String> prefixes,
      Optional<Instant> expires) { }

  /** A change that a node observed. The index is local to the node and restarts with it. */
  public record Event(long index, Instant time, String kind, Map<String, String> fields) { }

  Admin(Client client) {
    transport = client.transport();
    calls = client.calls();
  }

  /** Passivates an instance, without waiting for it to drain. */
  public void passivateInstance(String application, String instance) {
    setPassive(application, instance, true);
  }

  /** Activates a passive instance. */
  public void activateInstance(String application, String instance) {
    setPassive(application, instance, false);
  }

  /**
   * Revokes the session with this {@link InstanceInfo#session id}. Its locks and work are freed
   * when its client closes it or its TTL has elapsed.
   */
  public void revokeSession(String session) {
    calls.call(new Request("DELETE", "sessions", session));
  }

  /** Takes a lock from the holder with this fencing token, which may learn of it only later. */
  public void breakLock(String name, long fence) {
    calls.call(
        new Request("DELETE", "locks", name).option("fence", Long.toUnsignedString(fence)));
  }

  /** Puts the first node back into service. */
  public void activateNode() {
    patchFirst("node", Map.of("active", true), Duration.ZERO);
  }

  /** Drains the first node, whose running jobs have up to {@code drain} to finish. */
  public void passivateNode(Duration drain) {
    patchFirst("node", Map.of("active", false, "drain_ms", drain), drain);
  }

  /** Sets and removes tags of the first node. */
  public void changeNodeTags(Map<String, String> set, List<String> remove) {
    var tags = new HashMap<String, Object>(set);
    remove.forEach(name -> tags.put(name, Json.NULL));
    patchFirst("node", Map.of("tags", tags), Duration.ZERO);
  }

  /** Sets whether the first node prevents the cluster's feature level from rising. */
  public void holdFeatureLevel(boolean hold) {
    patchFirst("cluster", Map.of("hold_level", hold), Duration.ZERO);
  }

  /** Makes the named node the Raft leader. */
  public void transferLeadership(String node) {
    calls.call(new Request("PATCH", "cluster").json(Map.of("leader", node)));
  }

  /** Removes a member that is permanently down from the cluster. */
  public void removeMember(String node) {
    calls.call(new Request("DELETE", "members", node));
  }

  /** Returns the events that the first node retains and whose index exceeds {@code after}. */
  public List<Event> events(long after) {
    var request = Request.get("events").option("after", after).at(transport.nodes().get(0));
    return calls.json(request).objects("items", j ->
        new Event(j.number("index"), j.time("time").orElseThrow(), j.text("kind"), j.asTexts()));
  }

  /** Returns all API tokens. */
  public List<Token> tokens() {
    return calls.items(Request.get("tokens"),
        j -> new Token(j.text("id"), j.text("role"), j.texts("names"), j.time("ends"))).toList();
  }

  /** Creates an API token and returns its secret, which cannot be retrieved later. */
  public String createToken(Token token) {
    var body = new HashMap<String, Object>(Map.of("role", token.role(), "names", token.prefixes()));
    token.expires().ifPresent(time -> body.put("ends", time));
    return calls.json(new Request("POST", "tokens", token.name()).json(body)).text("token");
  }

  /** Revokes an API token, and with it its streams and sessions. */
  public void revokeToken(String name) {
    calls.call(new Request("DELETE", "tokens", name));
  }

  private void setPassive(String application, String instance, boolean passive) {
    var name = Objects.requireNonNull(application, "application") + "/"
        + Objects.requireNonNull(instance, "instance");
    calls.call(new Request("PATCH", "instances", name).json(Map.of("passive", passive)));
  }

  private void patchFirst(String route, Map<String, ?> body, Duration takes) {
    calls.call(
        new Request("PATCH", route).json(body).at(transport.nodes().get(0)).taking(takes));
  }
}
