package coterie;

import coterie.internal.Json;
import java.util.List;
import java.util.Optional;

/**
 * The current state of a lock.
 *
 * @param mode {@code exclusive}, {@code shared} or {@code semaphore}
 * @param idle true if no client holds the lock, but a node still has it cached for fast
 *     reacquisition
 */
public record LockInfo(String name, String mode, List<Holder> holders, int waiters, boolean idle) {
  /** One holder of a lock, with its node, fencing token and label. */
  public record Holder(String node, long fence, String label) {
    static Holder of(Json j) {
      return Extensions.withInstance(
          new Holder(j.text("node"), j.number("fence"), j.text("label")), j);
    }

    /** Returns the holder as {@code APPLICATION/INSTANCE}, if it is a client session. */
    public Optional<String> instance() {
      return Extensions.instanceOf(this);
    }
  }

  static LockInfo of(Json j) {
    return new LockInfo(j.text("name"), j.text("mode"), j.objects("holders", Holder::of),
        (int) j.number("waiters"), j.flag("idle"));
  }
}
