package coterie;

import coterie.internal.Problem;
import java.util.List;

/** Creates the exceptions that the application sees. */
final class Errors {
  private Errors() { }

  static CoterieException of(String code, String message) {
    return new CoterieException(code, message, null);
  }

  /** Converts the error and its causes, with the stack of the current thread. Null stays null. */
  static CoterieException of(Problem problem) {
    if (problem == null) {
      return null;
    }
    var cause = problem.getCause() instanceof Problem inner ? of(inner) : problem.getCause();
    var message = problem.getMessage();
    if (problem.code().equals("exists") && problem.document().has("id")) {
      return new DuplicateEntryException(message, problem.document().has("ids")
          ? problem.document().numbers("ids") : List.of(problem.document().number("id")));
    }
    return switch (problem.code()) {
      case "indeterminate" -> new IndeterminateException(message, cause);
      case "lock_lost" -> new LockLostException(message, cause);
      case "other_revision" -> new OtherRevisionException(message, problem.document().text("key"),
          problem.document().number("revision"));
      case HandlerException.CODE -> new HandlerException(message, problem.document().text("queue"),
          problem.document().number("id"), cause);
      default -> new CoterieException(problem.code(), message, cause);
    };
  }

  /** Throws any exception unchanged, even a checked one that Kotlin or Lombok has let through. */
  @SuppressWarnings("unchecked")
  static <E extends Throwable> E rethrow(Throwable error) throws E {
    throw (E) error;
  }
}
