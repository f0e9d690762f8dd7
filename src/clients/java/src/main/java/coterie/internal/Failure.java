package coterie.internal;

import coterie.CoterieException;
import coterie.IndeterminateException;
import coterie.LockLostException;
import coterie.OtherRevisionException;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import javax.net.ssl.SSLException;

/**
 * Why one attempt has failed, what may follow, and after how many nanoseconds at least.
 *
 * @param committed whether the error is the logged outcome of a session's write
 */
public record Failure(CoterieException error, Kind kind, long pause, boolean committed) {
  static final String SESSIONS_VERSION = "0.4.0";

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

  public Failure(CoterieException error, Kind kind, long pause) {
    this(error, kind, pause, false);
  }

  public static Failure timedOut(String action) {
    return new Failure(error("timeout", action + " timed out: check that a quorum is reachable"),
        Kind.SAFE, 0);
  }

  /** Returns a callback that completes the future with its value or its failure. */
  public static <T> BiConsumer<T, Failure> completing(CompletableFuture<T> future) {
    return (value, failure) -> {
      if (failure == null) {
        future.complete(value);
      } else {
        future.completeExceptionally(failure.error());
      }
    };
  }

  public static CoterieException error(String code, String message) {
    return new CoterieException(code, message, null);
  }

  public static CoterieException closed() {
    return error("client_closed", "the client was closed");
  }

  /** Returns the error for a feature that nodes before 0.4.0 lack. `cause` may be null. */
  public static CoterieException unsupported(String feature, Throwable cause) {
    return unsupported(feature, SESSIONS_VERSION, cause);
  }

  private static CoterieException unsupported(String feature, String version, Throwable cause) {
    return new CoterieException("bad_argument", "the node does not support " + feature
        + ": upgrade all nodes to " + version + " or later", cause);
  }

  static Failure ofCut(Address node, IOException why, boolean hasLeft) {
    if (!hasLeft && why instanceof SSLException) {
      var error = new CoterieException("tls",
          "the TLS connection to " + node + " failed: " + why.getMessage(), why);
      return new Failure(error, Kind.ELSEWHERE, 0);
    }
    var error = new CoterieException("unreachable", "no response from " + node + ": " + why, why);
    return new Failure(error, hasLeft ? Kind.UNSURE : Kind.SAFE, 0);
  }

  static Failure ofAnswer(Address node, Response answer) {
    if (answer.headers().getOrDefault("content-type", "").startsWith("application/problem+json")) {
      var after = answer.headers().get("retry-after");
      var failure = ofProblem(Json.parse(answer.body()),
          after == null ? 0 : after.matches("[1-9]\\d{0,3}") ? Long.parseLong(after) : 1);
      return new Failure(failure.error, failure.kind, failure.pause, answer.index() != 0);
    }
    // A proxy's error does not say what the node behind it has done.
    var error = error("bad_answer", node + " responded with HTTP status " + answer.status()
        + " but no coterie error: check the API address and any proxy");
    return new Failure(error, answer.status() >= 500 ? Kind.UNSURE : Kind.FINAL, 0);
  }

  static Failure ofProblem(Json problem, long afterSeconds) {
    var code = problem.text("code");
    var message = problem.optionalText("detail").orElse(problem.text("title"))
        + problem.optionalText("remedy").map(remedy -> ". " + remedy).orElse("");
    var repeat = problem.text("repeat");
    if (repeat.equals("same_key")) {
      return new Failure(new IndeterminateException(message, null), Kind.UNSURE, 0);
    }
    var error = switch (code) {
      case "lock_lost" -> new LockLostException(message, null);
      case "other_revision" ->
          new OtherRevisionException(message, problem.text("key"), problem.number("revision"));
      default -> error(code, message);
    };
    boolean passes = repeat.equals("safe") && (!code.equals("limit") || afterSeconds > 0);
    var kind = passes ? Kind.SAFE : repeat.equals("safe") ? Kind.FULL : Kind.FINAL;
    return new Failure(error, kind, TimeUnit.SECONDS.toNanos(afterSeconds));
  }

  public boolean is(String code) {
    return error.code().equals(code);
  }

  /**
   * Converts the failure that ended an admitted stream. The token may only have been narrowed,
   * which the response to a new request shows.
   */
  Failure asInterruption() {
    return is("no_token") ? new Failure(error, Kind.SAFE, 0) : this;
  }

  /** Returns a final failure if the node or cluster lacks this feature, which may be null. */
  Failure forFeature(String feature, String version) {
    if (feature == null) {
      return this;
    }
    var message = error.getMessage();
    // The second wording is that of 0.4.0 and later, which have all features of that version.
    boolean lacksField = message.contains("' is not known here")
        || !version.equals(SESSIONS_VERSION) && message.startsWith("unknown parameter or field");
    if (is("other_method") || is("not_found") && message.startsWith("there is no such route")
        || is("bad_argument") && lacksField) {
      return new Failure(unsupported(feature, version, error), Kind.FINAL, 0);
    }
    boolean awaitsUpgrade = is("unavailable") && message.contains("until all nodes run a version");
    return awaitsUpgrade ? new Failure(error, Kind.FINAL, 0) : this;
  }
}
