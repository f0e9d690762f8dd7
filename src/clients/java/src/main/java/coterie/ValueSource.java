package coterie;

import coterie.ValueEvent.Kind;
import coterie.internal.Json;
import coterie.internal.transport.Request;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Tells the changes of a revision when its last one has come, so that a cut repeats none. */
final class ValueSource implements Source<ValueEvent> {
  private static final long MOST_HELD_BACK = 64 << 20;

  private final Supplier<Request> requests;
  private final List<ValueEvent> heldBack = new ArrayList<>();
  private long bytes;
  /** Null while everything has to be listed. */
  private Long after;

  ValueSource(Supplier<Request> requests, Long after) {
    this.requests = requests;
    this.after = after;
  }

  @Override
  public Request request() {
    return requests.get().option("watch", true).option("after", after).followingState();
  }

  @Override
  public void onLine(Json line, Consumer<ValueEvent> out) {
    switch (line.text("type")) {
      case "reset" -> {
        after = null;
        onDown(out);
        out.accept(event(Kind.RESET, line));
      }
      case "value" -> out.accept(event(Kind.VALUE, line));
      case "listed" -> {
        after = line.number("after");
        out.accept(new ValueEvent(Kind.LISTED, "", after, new byte[0]));
      }
      case "put" -> onChange(event(Kind.PUT, line), line, out);
      case "removed" -> onChange(event(Kind.REMOVED, line), line, out);
      case "beat" -> {
        if (line.has("after") && heldBack.isEmpty()) {
          after = line.number("after");
        }
      }
      default -> { }
    }
  }

  @Override
  public void onDown(Consumer<ValueEvent> out) {
    heldBack.clear();
    bytes = 0;
  }

  private void onChange(ValueEvent change, Json line, Consumer<ValueEvent> out) {
    heldBack.add(change);
    bytes += change.key().length() + change.bytes().length + 100;
    if (line.has("after")) {
      after = line.number("after");
      heldBack.forEach(out);
      onDown(out);
    } else if (bytes > MOST_HELD_BACK) {
      after = null;
      throw new IllegalStateException("the changes of one revision exceed 64 MiB");
    }
  }

  private static ValueEvent event(Kind kind, Json line) {
    return new ValueEvent(kind, line.text("key"), line.number("revision"), line.bytes("value"));
  }
}
