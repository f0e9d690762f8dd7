package coterie;

import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Objects;

/** The conditions and TTL of a write to one key. This builder is not thread-safe. */
public final class WriteOptions {
  private Long expected;
  private Duration life;
  private Guard guard;
  private boolean ephemeral;

  /**
   * Makes the write throw {@link OtherRevisionException} unless the key has this revision. Pass 0
   * to require that the key does not exist.
   */
  public WriteOptions ifRevision(long revision) {
    expected = revision;
    return this;
  }

  /** Makes the key expire after this duration. This option applies only to {@code put}. */
  public WriteOptions ttl(Duration span) {
    life = span;
    return this;
  }

  /**
   * Makes the write throw {@link LockLostException} if the lock that the guard identifies is no
   * longer held. Get the guard from {@link Hold#guard}.
   */
  public WriteOptions guard(Guard by) {
    guard = by;
    return this;
  }

  /**
   * Deletes the key when the client's session ends. The client does not write it again in its next
   * session. This option applies only to {@code put}, which fails with the code {@code not_found}
   * if sessions are disabled, or {@code unavailable} at a gossip-only node.
   */
  public WriteOptions ephemeral() {
    ephemeral = true;
    return this;
  }

  Request onPut(Request request) {
    if (ephemeral) {
      request.option("ephemeral", true).requiringSession("an ephemeral key");
    }
    return on(request);
  }

  Request on(Request request) {
    if (expected != null && expected == 0) {
      request.header("If-None-Match", "*");
    } else if (expected != null) {
      request.header("If-Match", "\"" + expected + "\"");
    }
    return guarded(request.option("ttl_ms", life), guard).exactlyOnce();
  }

  /** Adds the guard, which may be null, to the request. */
  static Request guarded(Request request, Guard guard) {
    return guard == null ? request : request
        .option("lock", Objects.requireNonNull(guard.lock(), "the guard's lock"))
        .option("fence", Long.toUnsignedString(guard.fence()));
  }
}
