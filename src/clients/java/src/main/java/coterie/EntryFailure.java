package coterie;

import coterie.internal.Json;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The exception with which a queue handler has failed, in any language. Long texts are cut, and
 * those that the worker did not send are empty.
 *
 * @param causes the chain of causes, outermost first; they have no causes of their own
 */
public record EntryFailure(String type, String message, String stack, List<EntryFailure> causes) {
  private static final int MAX_CAUSES = 8;
  /** This bounds the search for the root cause, because a chain can have a cycle. */
  private static final int MAX_DEPTH = 100;
  /** The bytes for the exception's stack and for each cause's. Messages get a third of that. */
  private static final int STACK_BYTES = 3000;
  private static final int CAUSE_STACK_BYTES = 900;
  private static final int TYPE_BYTES = 255;

  static Optional<EntryFailure> in(Json j) {
    return j.has("failure") ? Optional.of(of(j.object("failure"))) : Optional.empty();
  }

  /** Returns the exception and its causes. */
  static Stream<Throwable> chainOf(Throwable error) {
    return Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(MAX_DEPTH).distinct();
  }

  /** Returns the fields that describe the exception to a node, with at most 16 KiB of text. */
  static Map<String, Object> fieldsOf(Throwable error) {
    var causes = chainOf(error).skip(1).collect(Collectors.toCollection(ArrayList::new));
    // The root cause usually says the most, so a long chain loses its middle.
    if (causes.size() > MAX_CAUSES) {
      causes.subList(MAX_CAUSES - 1, causes.size() - 1).clear();
    }
    var fields = new HashMap<String, Object>(describe(error, STACK_BYTES));
    fields.put("causes", causes.stream().map(one -> describe(one, CAUSE_STACK_BYTES)).toList());
    return fields;
  }

  private static EntryFailure of(Json j) {
    return new EntryFailure(j.text("type"), j.text("message"), j.text("stack"),
        j.objects("causes", EntryFailure::of));
  }

  // The innermost frames come first, so they survive when the stack is cut.
  private static Map<String, String> describe(Throwable error, int stackBytes) {
    var stack = Arrays.stream(error.getStackTrace()).map(frame -> "\tat " + frame)
        .collect(Collectors.joining("\n"));
    return Map.of("type", Utf8.cut(error.getClass().getName(), TYPE_BYTES),
        "message", Utf8.cut(Objects.toString(error.getMessage(), ""), stackBytes / 3),
        "stack", Utf8.cut(stack, stackBytes));
  }
}
