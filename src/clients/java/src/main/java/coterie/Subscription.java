package coterie;

import java.util.Optional;

/** A listener or a worker. It goes on through failures of nodes until it is closed. */
public interface Subscription extends AutoCloseable {
  /** Is set when it was closed, or has failed for good. */
  Signal ended();

  /** Why it has ended by itself: its token was removed, say. That is logged, too. */
  Optional<CoterieException> failure();

  /**
   * Ends it, and waits for calls that run, unless one of them is the caller. A worker asks for no
   * more work and hands back what it has not begun. Calls that take longer than the client's drain
   * are told to stop and are interrupted. A listener then gets as long again, while a worker keeps
   * its work until its handlers have returned.
   */
  @Override
  void close();
}
