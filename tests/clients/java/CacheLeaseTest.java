package coterie.internal.session;

import static org.junit.jupiter.api.Assertions.assertFalse;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** A reader takes the time before it looks at the lease, which may have changed meanwhile. */
final class CacheLeaseTest {
  @Test
  void endingAnExpiredLeaseDoesNotRenewItForADelayedReader() {
    for (var end : List.<Consumer<CacheLease>>of(CacheLease::reset, CacheLease::close)) {
      var lease = new CacheLease("users", null, Duration.ofSeconds(1), Map.of(), null, null);
      long delayed = System.nanoTime();
      end.accept(lease);
      assertFalse(lease.isValid(delayed));
    }
  }
}
