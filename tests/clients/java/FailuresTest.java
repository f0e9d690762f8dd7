package coterie;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The node a is frozen, killed, stopped and passivated, so no other test may use it meanwhile. */
final class FailuresTest extends Kit {
  private static void restoreNode(String sessionTtl) throws Exception {
    order("restore a " + sessionTtl);
    try (var client = withoutSessions("a")) {
      eventually(client::status, Status::ready);
      client.lock("back again").close();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"freeze", "kill"})
  void holdAndWorkWithoutASessionEndBeforeOthersGetThem(String fault) throws Exception {
    // The others wait for the session of a to expire. An earlier expiry has the same outcome.
    restoreNode("3s");
    try (var victim = withoutSessions("a"); var survivor = withoutSessions("bc")) {
      var taken = new LinkedBlockingQueue<WorkQueue.Work>();
      survivor.queue(fault).add("entry");
      victim.queue(fault).work(1, work -> {
        taken.add(work);
        work.stop().await();
        return Result.requeue();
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
      order("restore a 3s");
      assertFalse(held.isValid());
      assertThrows(LockLostException.class, held::close);
    }
  }

  @Test
  @Tag("timing")
  void stoppingNodeNotifiesAHoldAndTheNextComesFromElsewhere() throws Exception {
    restoreNode("60s");
    try (var client = withoutSessions("abc")) {
      var held = client.lock("stopped");
      order("stop a");
      assertTrue(held.ending().await(LONG));
      held.close();
      client.lock("stopped").close();
      assertNotEquals("a", client.status().node());
    }
    order("await a");
  }

  @Test
  @Tag("timing")
  void passiveNodePausesNewClientsUntilItIsActivated() throws Exception {
    restoreNode("60s");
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
