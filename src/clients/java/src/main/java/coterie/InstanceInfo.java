package coterie;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/**
 * One session of a live application instance. Processes that share an instance name are listed
 * separately.
 *
 * @param session the session's public id
 * @param address the address that the instance advertises, or an empty string
 * @param state {@code active}, {@code passive} or {@code revoked}
 * @param locks the names of the locks that the session holds
 * @param queues the names of the queues for which it has workers
 * @param runners the names of its job runners
 * @param entries the number of queue entries that it is processing
 * @param runs the number of job runs that it is executing
 */
public record InstanceInfo(String session, String application, String instance, String address,
    Map<String, String> tags, String state, String node, Duration ttl, Instant opened,
    List<String> locks, List<String> queues, List<String> runners, long entries, long runs) {
  static InstanceInfo of(Json j) {
    return new InstanceInfo(j.text("session"), j.text("application"), j.text("instance"),
        j.text("address"), j.object("tags").asTexts(), j.text("state"), j.text("node"),
        Duration.ofMillis(j.number("ttl_ms")), j.time("opened").orElseThrow(), j.texts("locks"),
        j.texts("queues"), j.texts("runners"), j.number("entries"), j.number("runs"));
  }

  static Watch<List<InstanceInfo>> watch(Client client, String application) {
    return new Watch<>(client, () -> new Source<>() {
      private List<InstanceInfo> latest;

      @Override
      public Request request() {
        return Request.get("instances").option("application", application).option("watch", true)
            .followingState();
      }

      @Override
      public void onLine(Json line, Consumer<List<InstanceInfo>> out) {
        if (line.text("type").equals("instances")) {
          var instances = line.objects("items", InstanceInfo::of);
          // Each new connection starts with the current list.
          if (!instances.equals(latest)) {
            latest = instances;
            out.accept(instances);
          }
        }
      }
    });
  }
}
