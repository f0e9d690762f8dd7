package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Lock details, elections, and locks that belong to threads. */
final class LocksTest extends Fixture {
  @Test
  void lockIsListedWithItsLabelAndCanBeClosedTwice() throws Exception {
    var held = a.lock(ODD, new LockOptions().label("me"));
    assertEquals(ODD, held.name());
    assertEquals(List.of(new LockInfo.Holder("a", held.fence(), "me")), b.lockInfo(ODD).holders());
    assertTrue(b.locks().anyMatch(lock -> lock.name().equals(ODD)));
    held.close();
    held.close();
    assertTrue(!held.isValid() && !held.lost().isSet());
  }

  @Test
  void electionIsWatchedFromTermToTerm() throws Exception {
    var seen = new LinkedBlockingQueue<Optional<Election.Leader>>();
    try (var watch = b.election("e").watch().listen(seen::add)) {
      assertEquals(Optional.empty(), next(seen));
      try (var term = a.election("e").campaign("first")) {
        assertEquals(Optional.of(new Election.Leader("a", "first", term.fence())), next(seen));
        assertEquals("first", b.election("e").leader().get().label());
        assertTrue(b.election("e").tryCampaign("second", Duration.ZERO).isEmpty());
      }
      assertEquals(Optional.empty(), next(seen));
    }
  }

  @Test
  void standardNamesCampaignAndInvalidateTags() throws Exception {
    var election = a.election("names");
    var seen = new LinkedBlockingQueue<Invalidation>();
    try (var term = election.campaign("me");
        var watch = a.caches().watch("names").listen(seen::add)) {
      assertEquals("me", election.leader().orElseThrow().label());
      assertEquals(Optional.empty(), election.tryCampaign("other", Duration.ZERO));
      a.caches().invalidateTagged("names", "red");
      eventually(() -> seen, all -> all.stream()
          .anyMatch(one -> one.kind() == Invalidation.Kind.MARK && one.text().equals("red")));
    }
  }

  @Test
  void oneThreadServesManyHoldsWhichCloseSignalsAndFrees() throws Exception {
    var held = new ArrayList<Hold>();
    long loops = threads().stream().filter("coterie-io"::equals).count();
    try (var c = at("c")) {
      for (int i = 0; i < 100; i++) {
        held.add(c.lock("many" + i));
      }
      assertEquals(loops + 1, threads().stream().filter("coterie-io"::equals).count());
    }
    assertTrue(held.stream().allMatch(one -> one.lost().isSet()));
    a.tryLock("many7").orElseThrow().close();
    assertThrows(LockLostException.class, held.get(0)::close);
  }

  @Test
  void errorHasOnlyTheAdviceThatFitsItsCause() {
    a.instance().passivate();
    var message = fails("passive", () -> a.lock("advice")).getMessage();
    assertTrue(message.endsWith("activate it first"), message);
  }

  @Test
  void lockIsReentrantBelongsToItsThreadAndIsInterruptible() throws Exception {
    var lock = a.lockService().getLockForName("t");
    lock.lock();
    assertTrue(a.lockService().getLockForName("t").tryLock() && lock.isHeldByCurrentThread());
    assertEquals(a.lockInfo("t").holders().get(0).fence(), lock.hold().fence());
    lock.unlock();
    assertFalse(done(beside(lock::tryLock)).booleanValue());
    assertFalse(b.lockService().getLockForName("t").tryLock(10, TimeUnit.MILLISECONDS));
    done(beside(() -> assertThrows(IllegalMonitorStateException.class, lock::unlock)));
    var thrown = new LinkedBlockingQueue<Exception>();
    var waiter = new Thread(() -> thrown.add(assertThrows(InterruptedException.class,
        b.lockService().getLockForName("t")::lockInterruptibly)));
    waiter.start();
    eventually(() -> a.lockInfo("t"), info -> info.waiters() == 1);
    waiter.interrupt();
    next(thrown);
    lock.unlock();
    assertFalse(lock.isHeldByCurrentThread());
    // This thread ends without unlocking.
    assertTrue(done(beside(() -> lock.tryLock(60, TimeUnit.SECONDS))));
    assertTrue(lock.tryLock(60, TimeUnit.SECONDS));
    lock.unlock();
  }
}
