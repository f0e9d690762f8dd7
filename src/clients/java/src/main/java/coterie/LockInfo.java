package coterie;

import coterie.internal.Json;
import java.util.List;

/** Who holds a lock. The mode is exclusive, shared or semaphore. An idle one is free to take. */
public record LockInfo(String name, String mode, List<Holder> holders, int waiters, boolean idle) {
  /** One owner. */
  public record Holder(String node, long fence, String label) { }

  static LockInfo of(Json j) {
    return new LockInfo(j.text("name"), j.text("mode"),
        j.objects("holders", h -> new Holder(h.text("node"), h.number("fence"), h.text("label"))),
        (int) j.number("waiters"), j.flag("idle"));
  }
}
