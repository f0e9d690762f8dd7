package coterie;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The node a is frozen, killed, stopped and passivated, so no other test may use it meanwhile. */
final class FailuresTest extends Kit {
  @BeforeEach
  void restoreNode() throws Exception {
    order("restore a");
    try (var client = withoutSessions("a")) {
      eventually(() -> client.status().ready());
      client.lock("back again").close();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"freeze", "kill"})
  void holdAndWorkWithoutASessionEndBeforeOthersGetThem(String fault) throws Exception {
    try (var victim = withoutSessions("a"); var survivor = withoutSessions("bc")) {
      var taken = new LinkedBlockingQueue<WorkQueue.Work>();
      survivor.queue(fault).add("entry");
      victim.queue(fault).work(1, work -> {
        taken.add(work);
        work.stop().await();
        return Result.back();
      });
      var first = next(taken);
      var held = victim.lock(fault);
      var told = new CompletableFuture<Void>();
      held.lost().onSet(() -> told.complete(null));
      var second = beside(() -> {
        try (var other = survivor.lock(fault)) {
          return held.lost().isSet() && other.fence() > held.fence();
        }
      });
      var wasStopped = new LinkedBlockingQueue<Boolean>();
      survivor.queue(fault).work(1, work -> {
        wasStopped.add(first.stop().isSet() && work.entry().fence() > first.entry().fence());
        return Result.done();
      });
      order(fault + " a");
      done(told);
      assertTrue(done(second) && next(wasStopped));
      order("restore a");
      assertFalse(held.isValid());
      assertThrows(LockLostException.class, held::close);
    }
  }

  @Test
  void stoppingNodeNotifiesAHoldAndTheNextComesFromElsewhere() throws Exception {
    try (var client = withoutSessions("abc")) {
      var held = client.lock("stopped");
      order("stop a");
      assertTrue(held.ending().await(LONG));
      try {
        held.close();
      } catch (LockLostException e) {
        // A loaded machine may need longer than the node waits.
        assertTrue(held.lost().isSet());
      }
      client.lock("stopped").close();
      assertNotEquals("a", client.status().node());
    }
    order("await a");
  }

  @Test
  void passiveNodePausesNewClientsUntilItIsActivated() throws Exception {
    try (var operator = at("a"); var follower = builder("ab").followNode(true).connect()) {
      operator.admin().passivateNode(Duration.ofSeconds(1));
      try {
        fails("passive", () -> follower.lock("late"));
        eventually(() -> {
          assertFalse(operator.instance().acceptingRequests());
          return !operator.instance().active();
        });
      } finally {
        operator.admin().activateNode();
      }
      eventually(follower.instance()::active);
    }
  }
}
