package coterie.internal.transport;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.Promise;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import javax.net.ssl.SSLException;

/**
 * Why one attempt has failed, what may follow, and after how many nanoseconds at least.
 *
 * @param committed whether the error is the logged outcome of a session's write
 */
public record Failure(Problem error, Kind kind, long pause, boolean committed) {
  /** A proxy's Retry-After counts only up to this, because it says nothing about the nodes. */
  private static final long MAX_FOREIGN_PAUSE = TimeUnit.SECONDS.toNanos(2);

  /** What is known of the attempt. */
  public enum Kind {
    /** Nothing was done, and it may work later. */
    SAFE,
    /** It may have been done. */
    UNSURE,
    /** Nothing was done. This node would refuse it again, but another may not. */
    ELSEWHERE,
    /** A limit without a time to retry: a call fails, but an established stream keeps trying. */
    FULL,
    /** It would fail again. */
    FINAL
  }

  public Failure(Problem error, Kind kind, long pause) {
    this(error, kind, pause, false);
  }

  public static Failure safe(Problem error) {
    return new Failure(error, Kind.SAFE, 0);
  }

  public static Failure timedOut(String action) {
    return safe(new Problem("timeout", action + " timed out: check that a quorum is reachable"));
  }

  /** Returns a callback that settles the promise with its value or its failure. */
  public static <T> BiConsumer<T, Failure> completing(Promise<T> promise) {
    return (value, failure) -> promise.settle(value, failure == null ? null : failure.error());
  }

  static Failure ofCut(Address node, IOException why, boolean hasLeft) {
    if (!hasLeft && why instanceof SSLException) {
      var error = new Problem("tls",
          "the TLS connection to " + node + " failed: " + why.getMessage(), why);
      return new Failure(error, Kind.ELSEWHERE, 0);
    }
    var error = new Problem("unreachable", "no response from " + node + ": " + why, why);
    return new Failure(error, hasLeft ? Kind.UNSURE : Kind.SAFE, 0);
  }

  /** Returns the failure that the response means for the request, or null for a success. */
  static Failure of(Address node, Request request, Response response) {
    boolean isSuccess = response.status() / 100 == 2 && request.isAnsweredBy(response);
    return isSuccess ? null : ofStatus(node, response).forRequest(node, request);
  }

  /** Returns the failure for a response that is not the expected success. */
  static Failure ofStatus(Address node, Response response) {
    var after = response.header("retry-after");
    long pause = TimeUnit.SECONDS.toNanos(
        after.isEmpty() ? 0 : after.matches("[1-9]\\d{0,3}") ? Long.parseLong(after) : 1);
    var problem = response.status() < 400 ? null : response.json();
    // Gateways use problem documents too, but only those of a node have both members.
    if (problem == null || !problem.has("code") || !problem.has("repeat")) {
      return foreign(node, response.status(), "it is not a node's response", pause);
    }
    return ofProblem(problem, pause, response.index() != 0);
  }

  /** Returns the failure for a response that is malformed or does not come from a node. */
  static Failure foreign(Address node, int status, String defect, long pause) {
    if (status == 413) {
      return new Failure(new Problem("limit", node + " responded with HTTP status 413, because the"
          + " request is too large for a proxy: send less, or raise its limit"), Kind.ELSEWHERE, 0);
    }
    var error = new Problem("bad_answer", node + " responded with HTTP status " + status + ", but "
        + defect + ": check the API address and any proxy");
    return new Failure(error, Kind.UNSURE, Math.min(pause, MAX_FOREIGN_PAUSE));
  }

  /** Returns the failure for a problem document in a stream or in a list of outcomes. */
  public static Failure ofProblem(Json problem) {
    return ofProblem(problem, TimeUnit.SECONDS.toNanos(problem.number("retry_after")), false);
  }

  private static Failure ofProblem(Json problem, long pause, boolean committed) {
    var code = problem.text("code");
    var message = problem.optionalText("detail").orElse(problem.text("title"));
    var repeat = problem.text("repeat");
    if (repeat.equals("same_key")) {
      return new Failure(new Problem("indeterminate", message), Kind.UNSURE, 0, committed);
    }
    boolean passes = repeat.equals("safe") && (!code.equals("limit") || pause > 0);
    var kind = passes ? Kind.SAFE : repeat.equals("safe") ? Kind.FULL : Kind.FINAL;
    return new Failure(new Problem(code, message, null, problem), kind, pause, committed);
  }

  public boolean is(String code) {
    return error.code().equals(code);
  }

  /** Returns whether a proxy has refused the request for its size. */
  public boolean isTooLarge() {
    return is("limit") && kind == Kind.ELSEWHERE;
  }

  /** Returns whether the attempt has ended in its lane, which says nothing about the node. */
  public boolean neverLeft() {
    return is("timeout") && !error.document().has("code");
  }

  /**
   * Converts the failure that ended an admitted stream. The token may only have been narrowed,
   * which the response to a new request shows.
   */
  Failure asInterruption() {
    return is("no_token") ? safe(error) : this;
  }

  /** Replaces a not_found that the caller would mistake for a missing resource. */
  Failure forRequest(Address node, Request request) {
    if (error.needsHigherLevel()) {
      return new Failure(new Problem("unavailable", error.getMessage(), error, error.document()),
          Kind.FINAL, 0, committed);
    }
    if (!node.prefix().isEmpty() && is("not_found")
        && error.getMessage().startsWith("there is no such route")) {
      return new Failure(new Problem("bad_answer", "the node at " + node + " has no route for "
          + request + ": check that a proxy removes the path prefix", error), Kind.FINAL, 0);
    }
    return this;
  }
}
