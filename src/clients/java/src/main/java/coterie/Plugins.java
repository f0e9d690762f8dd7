package coterie;

import coterie.internal.Json;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The plugins that the cluster's live nodes have declared.
 *
 * @param plugins the version of each plugin of the client's own node
 * @param sets each distinct set of plugins, starting with that of the client's own node
 * @param silent the nodes that have declared nothing
 */
public record Plugins(Map<String, String> plugins, List<PluginSet> sets, List<String> silent) {
  /** The nodes that have the same plugins. {@code plugins} is empty until it has been received. */
  public record PluginSet(Optional<Map<String, String>> plugins, List<String> nodes) { }

  static Plugins of(Json j) {
    var sets = j.objects("sets", set -> new PluginSet(
        set.has("plugins") ? Optional.of(set.object("plugins").asTexts()) : Optional.empty(),
        set.texts("nodes")));
    return new Plugins(j.object("plugins").asTexts(), sets, j.texts("silent"));
  }
}
