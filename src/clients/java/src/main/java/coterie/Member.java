package coterie;

import coterie.internal.Json;
import java.util.Map;

/**
 * A node that is a member of the cluster. {@code address} is its address for node-to-node traffic,
 * not the HTTP API address that clients use.
 */
public record Member(String name, String id, String address, String state, String role,
    boolean leader, boolean passive, String version, Map<String, String> tags) {
  static Member of(Json j) {
    return new Member(j.text("name"), j.text("id"), j.text("address"), j.text("state"),
        j.text("role"), j.flag("leader"), j.flag("passive"), j.text("version"),
        j.object("tags").asTexts());
  }
}
