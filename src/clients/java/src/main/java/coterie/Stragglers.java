package coterie;

import coterie.internal.Log;
import coterie.internal.Loop;
import coterie.internal.Product;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Logs the handlers that ignore the stop request at the end of a drain. It runs on the loop. */
final class Stragglers {
  /** A handler that obeys its stop request within this time causes no warning. */
  private static final long FIRST_WARNING = TimeUnit.SECONDS.toNanos(1);
  private static final long INTERVAL = TimeUnit.SECONDS.toNanos(30);
  private static final int MAX_NAMED = 10;

  private final Loop loop;
  private final Loop.Timer timer;
  private final Map<WorkItem, String> names = new LinkedHashMap<>();

  Stragglers(Loop loop) {
    this.loop = loop;
    timer = loop.timer(this::warn);
  }

  /** Includes the item in the warnings until its handler has returned. */
  void add(WorkItem item, String name) {
    if (names.isEmpty()) {
      timer.setIn(FIRST_WARNING);
    }
    names.put(item, name);
  }

  void remove(WorkItem item) {
    names.remove(item);
  }

  private void warn() {
    names.keySet().removeIf(item -> !item.isInHandler() || item.waitsForClose());
    if (names.isEmpty()) {
      return;
    }
    var listed = names.values().stream().limit(MAX_NAMED).collect(Collectors.joining(", "));
    var rest = names.size() > MAX_NAMED ? " and " + (names.size() - MAX_NAMED) + " more" : "";
    var advice = names.keySet().stream().flatMap(item -> item.lease().validSession().stream())
        .findAny().map(session -> ". To force the release of their work, run `" + Product.NAME
            + " instance revoke " + session.id() + "`").orElse("");
    loop.threads().execute(() -> Log.warnEvenAtExit("the drain time has passed, and the client is"
        + " still waiting for the handlers of " + listed + rest + advice));
    timer.setIn(INTERVAL);
  }
}
