package coterie;

import coterie.internal.Request;
import coterie.internal.Response;
import coterie.internal.Transport;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;

/** Sends new queue entries, and replaces their absolute times with delays for older clusters. */
final class NotBefore {
  static final String FIELD = "not_before";

  private NotBefore() { }

  /** Sends the request that `requests` makes for these entries or for their equivalents. */
  static CompletableFuture<Response> send(Transport transport, List<Map<String, Object>> entries,
      Function<List<Map<String, Object>>, Request> requests) {
    if (entries.stream().noneMatch(entry -> entry.containsKey(FIELD))) {
      return transport.send(requests.apply(entries));
    }
    var fallbacks = transport.fallbacks();
    if (fallbacks.isMissing(FIELD)) {
      return transport.send(requests.apply(withDelays(entries)));
    }
    return transport.send(requests.apply(entries)).exceptionallyCompose(error -> {
      if (!isRefusal(error instanceof CompletionException ? error.getCause() : error)) {
        return CompletableFuture.failedFuture(error);
      }
      // Only a success shows that the absolute time was the reason for the refusal.
      return transport.send(requests.apply(withDelays(entries))).thenApply(response -> {
        fallbacks.markMissing(FIELD);
        fallbacks.announce("until all nodes run 0.5.0 or later, notBefore is sent as a delay");
        return response;
      });
    });
  }

  private static boolean isRefusal(Throwable error) {
    return error instanceof CoterieException e && (e.code().equals("not_found")
        || e.code().equals("bad_argument") && e.getMessage().contains(FIELD));
  }

  private static List<Map<String, Object>> withDelays(List<Map<String, Object>> entries) {
    long now = System.currentTimeMillis();
    return entries.stream().<Map<String, Object>>map(entry -> {
      var copy = new HashMap<>(entry);
      if (copy.remove(FIELD) instanceof Instant time) {
        copy.put("delay_ms", Duration.ofMillis(Math.max(0, time.toEpochMilli() - now)));
      }
      return copy;
    }).toList();
  }
}
