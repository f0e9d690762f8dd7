package coterie.internal.transport;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** What the transport has to know about each route. A trailing slash stands for a name. */
final class Routes {
  /** The requests that need no quorum, besides stale reads. */
  private static final Set<String> LOCAL = Set.of("GET status", "GET members", "GET events",
      "GET directories", "GET plugins", "GET journals/", "GET instance-cursors/", "POST schedule",
      "POST messages/", "PUT caches/", "DELETE caches/", "DELETE views", "GET index-feeds/");
  /** A member that every successful response has. */
  private static final Map<String, String> MEMBERS = new HashMap<>();

  static {
    returns("items", "GET values", "GET locks", "GET queues", "GET entries/", "GET aside/",
        "GET journals/", "GET pending/", "GET consumers/", "GET jobs", "GET runs/", "GET members",
        "GET instances", "GET events", "GET tokens", "POST questions/", "POST leases/caches",
        "GET index-feeds/");
    returns("revision", "PUT values/", "DELETE values/", "POST transactions");
    returns("ids", "POST queues/", "POST queue-batches/", "POST journal-batches/");
    returns("count", "POST entries/", "POST aside/", "DELETE aside/", "DELETE queue-keys/",
        "GET cursors/", "DELETE runs/");
    returns("name", "GET locks/", "GET queues/");
    returns("node", "GET status");
    returns("state", "GET entry/");
    returns("id", "GET jobs/");
    returns("changed", "PUT jobs/");
    returns("times", "POST schedule");
    returns("token", "POST tokens/");
    returns("handle", "POST sessions");
    returns("valid_ms", "POST session/renew");
    returns("tickets", "POST session/poll");
    returns("fence", "POST session/locks/");
    returns("released", "DELETE session/locks/");
    returns("position", "GET session/cursors/", "POST session/cursors/", "GET instance-cursors/");
    returns("passive", "GET instances/");
    returns("sets", "GET plugins");
  }

  private Routes() { }

  static boolean isLocal(String method, String route) {
    return LOCAL.contains(method + " " + route);
  }

  /** Returns whether a successful response has what a node returns for this route. */
  static boolean isFromNode(String method, String route, Response response) {
    boolean reads = method.equals("GET");
    if (reads && route.equals("values/")) {
      return response.status() == 200 && response.revision() > 0;
    }
    var member = MEMBERS.get(method + " " + route);
    if (response.body().length == 0) {
      boolean needsIndex = route.equals("session")
          || route.startsWith("session/") && !route.equals("session/close");
      return member == null && !reads && response.status() != 200
          && (!needsIndex || response.index() != 0);
    }
    return response.json() != null && (member == null || response.json().contains(member));
  }

  private static void returns(String member, String... routes) {
    for (var route : routes) {
      MEMBERS.put(route, member);
    }
  }
}
