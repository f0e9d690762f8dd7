package coterie;

import coterie.internal.Json;
import java.util.List;

/**
 * The current state of a lock.
 *
 * @param mode {@code exclusive}, {@code shared} or {@code semaphore}
 * @param idle true if no client holds the lock, but a node still has it cached for fast
 *     reacquisition
 */
public record LockInfo(String name, String mode, List<Holder> holders, int waiters, boolean idle) {
  /** One holder of a lock, with its node, fencing token and label. */
  public record Holder(String node, long fence, String label) { }

  static LockInfo of(Json j) {
    return new LockInfo(j.text("name"), j.text("mode"),
        j.objects("holders", h -> new Holder(h.text("node"), h.number("fence"), h.text("label"))),
        (int) j.number("waiters"), j.flag("idle"));
  }
}
