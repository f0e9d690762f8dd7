package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.order;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** The node a is frozen, killed and stopped under clients without sessions. */
final class Failures {
  private Failures() { }

  static void run() throws Exception {
    test("frozen: a hold is lost and work is stopped before others get them", Failures::frozen);
    order("thaw a");
    awaitA();
    killed();
    order("start a");
    awaitA();
    test("stopped: a hold is told while it is valid, and the next comes from elsewhere", () -> {
      try (var client = Kit.withoutSessions("abc")) {
        var held = client.lock("stopped");
        order("stop a");
        holds(held.ending().await(LONG));
        try {
          held.close();
        } catch (LockLostException e) {
          // A loaded machine may need longer than the node waits.
          holds(held.lost().isSet());
        }
        client.lock("stopped").close();
        holds(!client.status().node().equals("a"));
      }
    });
  }

  static void awaitA() throws Exception {
    try (var a = Kit.withoutSessions("a")) {
      eventually(() -> a.status().ready());
      a.lock("back again").close();
    }
  }

  private static void frozen() throws Exception {
    try (var a = Kit.withoutSessions("a"); var b = Kit.withoutSessions("bc")) {
      var taken = new LinkedBlockingQueue<WorkQueue.Work>();
      b.queue("frozen").add("entry");
      a.queue("frozen").work(1, work -> {
        taken.add(work);
        work.stop().await();
        return Result.back();
      });
      var first = next(taken);
      var held = a.lock("frozen");
      var told = new CountDownLatch(1);
      held.lost().onSet(told::countDown);
      var second = beside(() -> {
        try (var other = b.lock("frozen")) {
          return held.lost().isSet() && other.fence() > held.fence();
        }
      });
      var wasStopped = new LinkedBlockingQueue<Boolean>();
      b.queue("frozen").work(1, work -> {
        wasStopped.add(first.stop().isSet() && work.entry().fence() > first.entry().fence());
        return Result.done();
      });
      order("freeze a");
      done(beside(() -> {
        told.await();
        return null;
      }));
      holds(done(second) && next(wasStopped));
      order("thaw a");
      holds(!held.isValid());
      fails(LockLostException.class, held::close);
    }
  }

  private static void killed() throws Exception {
    try (var client = Kit.withoutSessions("abc"); var b = Kit.withoutSessions("bc")) {
      var mirror = new ConcurrentSkipListMap<String, Integer>();
      client.values().watch("killed/").listen(event -> {
        if (event.kind() == ValueEvent.Kind.RESET) {
          mirror.clear();
        } else if (event.kind() != ValueEvent.Kind.LISTED) {
          mirror.merge(event.key(), 1, Integer::sum);
        }
      });
      var followed = new CopyOnWriteArrayList<Long>();
      client.journal("killed").follow(0).listen(e -> followed.add(((Journal.Entry) e).id()));
      var taken = new LinkedBlockingQueue<WorkQueue.Work>();
      var calls = new AtomicInteger();
      client.queue("killed").add("entry");
      client.queue("killed").work(1, work -> {
        taken.add(work);
        return calls.incrementAndGet() == 1 && work.stop().await(LONG)
            ? Result.back() : Result.done();
      });
      var first = next(taken);
      var held = client.lock("killed");
      var second = beside(() -> {
        try (var other = client.lock("killed")) {
          return held.lost().isSet() && other.fence() > held.fence();
        }
      });
      var enough = new AtomicBoolean();
      var writer = beside(() -> write(client, enough));
      eventually(() -> followed.size() > 5);
      order("kill a");
      test("killed: a hold is lost before a waiter, who goes to another node, gets it", () -> {
        holds(done(second));
        fails(LockLostException.class, held::close);
      });
      test("killed: a worker is stopped, and does the entry at another node", () -> {
        holds(next(taken).entry().fence() > first.entry().fence() && first.stop().isSet());
        eventually(() -> b.queue("killed").info().get().taken() == 0);
      });
      int before = followed.size();
      eventually(() -> followed.size() > before + 5 || writer.isDone());
      enough.set(true);
      test("killed: each append is there once, and is followed once", () -> {
        var ids = done(writer);
        eventually(() -> followed.size() >= ids.size());
        same(followed, ids);
      });
      test("killed: a watch sees each change once", () -> {
        b.values().put("killed/last", "");
        eventually(() -> mirror.containsKey("killed/last"));
        same(List.copyOf(mirror.keySet()), b.values().keys("killed/").toList());
        holds(mirror.values().stream().allMatch(times -> times == 1));
      });
    }
  }

  private static List<Long> write(Coterie client, AtomicBoolean enough) throws Exception {
    var ids = new ArrayList<Long>();
    for (int i = 0; !enough.get(); i++) {
      ids.add(client.journal("killed").append("t", "m"));
      try {
        client.values().transaction().put("killed/x" + i, "").put("killed/y" + i, "").commit();
      } catch (IndeterminateException e) {
        continue;
      }
      // Only to spare the processor.
      Thread.sleep(i < 50 ? 0 : 50);
    }
    return ids;
  }
}
