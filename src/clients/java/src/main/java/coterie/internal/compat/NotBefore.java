package coterie.internal.compat;

import coterie.internal.Loop;
import coterie.internal.Problem;
import coterie.internal.Promise;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** Sends new queue entries, and replaces their absolute times with delays for older clusters. */
public final class NotBefore {
  public static final String FIELD = "not_before";

  private NotBefore() { }

  /** Passes these entries or their equivalents to `sender`, and returns the outcome. */
  public static <T> Promise<T> send(Loop loop, Fallbacks fallbacks,
      List<Map<String, Object>> entries, Function<List<Map<String, Object>>, Promise<T>> sender) {
    if (entries.stream().noneMatch(entry -> entry.containsKey(FIELD))) {
      return sender.apply(entries);
    }
    if (fallbacks.isMissing(Feature.NOT_BEFORE)) {
      return sender.apply(withDelays(entries));
    }
    var first = sender.apply(entries);
    Promise<T> result = loop.promiseAfter(first);
    result.follow(first, (response, error) -> {
      if (error == null || !isRefusal(error)) {
        result.settle(response, error);
        return;
      }
      result.follow(sender.apply(withDelays(entries)), (retried, retryError) -> {
        // Only a success shows that the absolute time was the reason for the refusal.
        if (retryError == null) {
          fallbacks.markMissing(Feature.NOT_BEFORE);
        }
        result.settle(retried, retryError);
      });
    });
    return result;
  }

  private static boolean isRefusal(Problem error) {
    return error.is("not_found") || OlderNodes.isUnsupported(error)
        || error.is("bad_argument") && error.getMessage().contains(FIELD);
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
