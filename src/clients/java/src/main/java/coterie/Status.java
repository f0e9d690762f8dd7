package coterie;

import coterie.internal.Json;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The status of one node, and the state of the cluster as that node sees it. {@code details}
 * contains the complete JSON response.
 */
public record Status(String cluster, String node, String state, boolean ready, boolean quorum,
    Optional<String> leader, List<String> warnings, String version, Map<String, Object> details) {
  static Status of(Json j) {
    return new Status(j.text("cluster"), j.text("node"), j.text("state"), j.flag("ready"),
        j.flag("quorum"), j.optionalText("leader"),
        j.list("warnings").stream().map(String::valueOf).toList(), j.text("version"), j.asMap());
  }
}
