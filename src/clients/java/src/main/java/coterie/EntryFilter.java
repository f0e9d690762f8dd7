package coterie;

import coterie.internal.transport.Request;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;

/** Selects the queue entries that meet all of its conditions. This builder is not thread-safe. */
public final class EntryFilter {
  private final Map<String, Object> conditions = new HashMap<>();
  private boolean newestFirst;

  /**
   * Selects entries that are in one of these states.
   *
   * @throws IllegalArgumentException if no state is given
   */
  public EntryFilter states(EntryStatus.State... states) {
    if (states.length == 0) {
      throw new IllegalArgumentException("the list of states is empty: pass at least one state");
    }
    return with("state", Arrays.stream(states).map(state -> state.name().toLowerCase(Locale.ROOT))
        .collect(Collectors.joining(",")));
  }

  /** Selects entries that have an error. */
  public EntryFilter failed() {
    return with("failed", true);
  }

  /** Selects the entries of this group. */
  public EntryFilter group(String group) {
    return with("group", group);
  }

  /** Selects entries of this type. */
  public EntryFilter type(String type) {
    return with("type", type);
  }

  /**
   * Selects entries whose type, message, key, group, worker, error or one of its causes contains
   * this text, ignoring ASCII case.
   */
  public EntryFilter search(String text) {
    return with("search", text);
  }

  /** Lists entries in descending order of their ids. This has no effect on bulk changes. */
  public EntryFilter newestFirst() {
    newestFirst = true;
    return this;
  }

  boolean isNewestFirst() {
    return newestFirst;
  }

  Request addTo(Request request, String defaultStates) {
    request.option("state", defaultStates);
    conditions.forEach(request::option);
    return request;
  }

  // A request omits null parameters, so a null condition would select the whole queue.
  private EntryFilter with(String name, Object value) {
    conditions.put(name, Objects.requireNonNull(value, name));
    return this;
  }
}
