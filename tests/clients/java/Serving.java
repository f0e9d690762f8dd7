package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.beside;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/** Readiness, activation, bound executors and cursors without a quorum. */
final class Serving {
  private Serving() { }

  static void run() {
    readiness();
    activation();
    executors();
    cursors();
  }

  private static void readiness() {
    test("without sessions, an instance is ready if its node is", () -> {
      try (var client = Kit.builder("a").sessions(false).drainDelay(Duration.ZERO).connect()) {
        eventually(client.instance()::ready);
        client.close();
        holds(!client.instance().ready() && !client.instance().acceptingRequests());
      }
    });
    test("requests can still acquire locks during the drain delay of passivate", () -> {
      var delay = Duration.ofSeconds(2);
      try (var client = Kit.builder("a").drainDelay(delay).connect()) {
        var me = client.instance();
        eventually(me::ready);
        long end = System.nanoTime() + delay.toNanos();
        var passivated = beside(Executors.callable(() -> me.passivate()));
        eventually(() -> !me.ready());
        try {
          client.lock("late request").close();
        } catch (CoterieException e) {
          holds(System.nanoTime() - end >= 0);
        }
        done(passivated);
        holds(!me.acceptingRequests());
      }
    });
    test("an activation during the drain delay cancels the passivation", () -> {
      try (var mock = new SessionMock()) {
        var client = mock.builder().drainDelay(Duration.ofDays(1)).shutdownHook(false).connect();
        var states = new CopyOnWriteArrayList<Instance.State>();
        var me = client.instance();
        me.onState(states::add);
        eventually(me::ready);
        mock.awaitState(2, "'active':false");
        holds(!me.ready() && me.acceptingRequests());
        me.boundExecutor().submit(() -> 1).get();
        mock.awaitState(3, "'active':true");
        eventually(me::ready);
        same(states, List.of());
        // This ends the client's threads, which close() would do after a day.
        Kit.client(client).transport().loop().close(LONG);
      }
    });
  }

  private static void activation() {
    test("an ACTIVATING listener may use the client, and its local job waits for it", () -> {
      try (var client = Kit.at("a")) {
        var seen = new LinkedBlockingQueue<String>();
        var me = client.instance();
        me.passivate();
        me.onState(state -> {
          if (state == Instance.State.ACTIVATING) {
            client.scheduler().scheduleLocal("warm", JobConfig.local().at(Instant.now()),
                run -> Result.done("" + seen.add("run")));
            seen.add("locked " + client.lockService().getLockForName("warming").tryLock());
            me.activate();
            seen.add("active " + me.active());
          }
        });
        me.activate();
        holds(me.active());
        same(List.of(next(seen), next(seen), next(seen)),
            List.of("locked true", "active false", "run"));
      }
    });
  }

  private static void executors() {
    test("a bound executor is bounded, and the drain interrupts and cancels its tasks", () -> {
      try (var client = Kit.builder("a").drain(Duration.ofMillis(100)).connect()) {
        var executor = client.instance().boundExecutor();
        var started = new Semaphore(0);
        Callable<Object> stuck = () -> {
          started.release();
          return new LinkedBlockingQueue<>().take();
        };
        var running = Stream.generate(() -> executor.submit(stuck))
            .limit(BoundExecutor.MAX_THREADS).toList();
        started.acquire(running.size());
        var waiting = Stream.generate(() -> executor.submit(stuck))
            .limit(BoundExecutor.MAX_WAITING).toList();
        same(rejection(executor), "limit");
        client.instance().passivate();
        same(rejection(executor), "passive");
        holds(fails(ExecutionException.class, () -> done(running.get(0)))
            .getCause() instanceof InterruptedException);
        eventually(() -> waiting.stream().allMatch(Future::isCancelled));
        executor.shutdown();
        holds(executor.awaitTermination(LONG.toSeconds(), TimeUnit.SECONDS));
      }
    });
    test("a bound task can close its client, which then accepts no more", () -> {
      var client = Kit.builder("a").drain(Duration.ofDays(1)).connect();
      var executor = client.instance().boundExecutor();
      done(executor.submit(client::close));
      same(rejection(executor), "client_closed");
    });
    Protocol.scripted("a restarted passive instance runs no bound task", (mock, c) -> {
      mock.active = false;
      mock.setState(1, "'active':false");
      same(rejection(c.instance().boundExecutor()), "passive");
    });
  }

  private static void cursors() {
    Protocol.scripted("without a quorum, a cursor never falls behind what was seen", (mock, c) -> {
      var counted = beside(() -> c.journals().countEntries("j") + c.journals().countEntries("j"));
      var answers = new AtomicInteger();
      var afters = new CopyOnWriteArrayList<String>();
      var server = beside(() -> {
        while (true) {
          mock.calls.take().reply(asked -> {
            var head = asked.head();
            if (head.contains("/session/cursors") && answers.getAndIncrement() == 0) {
              asked.answer("{'position':7}");
            } else if (head.contains("/instance-cursors")) {
              asked.answer("{'position':3}");
            } else if (head.contains("/journals")) {
              afters.add(asked.option("after"));
              asked.answer("{'items':[]}");
            } else if (head.contains("/status")) {
              asked.answer("{'node':'a','quorum':" + afters.isEmpty() + "}");
            }
          });
        }
      });
      done(counted);
      server.cancel(true);
      same(Set.copyOf(afters), Set.of("7"));
    });
  }

  private static String rejection(Executor executor) {
    var error = fails(RejectedExecutionException.class, () -> executor.execute(() -> { }));
    return ((CoterieException) error.getCause()).code();
  }
}
