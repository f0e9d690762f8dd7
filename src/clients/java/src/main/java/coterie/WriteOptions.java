package coterie;

import coterie.internal.Request;
import java.time.Duration;

/** The conditions of a change of one value, and how long the value stays. */
public final class WriteOptions {
  private Long expected;
  private Duration life;
  private Guard guard;

  /** Else {@link OtherRevisionException}. 0: only when the key is not there. */
  public WriteOptions ifRevision(long revision) {
    expected = revision;
    return this;
  }

  /** For a put: the value ends after so long. */
  public WriteOptions ttl(Duration span) {
    life = span;
    return this;
  }

  /** Else {@link LockLostException}. */
  public WriteOptions guard(Guard by) {
    guard = by;
    return this;
  }

  Request on(Request request) {
    if (expected != null && expected == 0) {
      request.header("If-None-Match", "*");
    } else if (expected != null) {
      request.header("If-Match", "\"" + expected + "\"");
    }
    return request.option("ttl_ms", life).guard(guard);
  }
}
