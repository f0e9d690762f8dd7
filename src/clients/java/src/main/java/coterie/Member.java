package coterie;

import coterie.internal.Json;
import java.util.Map;

/** A cluster member. Other nodes connect to {@code address}, which is not the HTTP API address. */
public record Member(String name, String id, String address, String state, String role,
    boolean leader, boolean passive, String version, Map<String, String> tags) {
  static Member of(Json j) {
    return new Member(j.text("name"), j.text("id"), j.text("address"), j.text("state"),
        j.text("role"), j.flag("leader"), j.flag("passive"), j.text("version"),
        j.object("tags").asTexts());
  }
}
