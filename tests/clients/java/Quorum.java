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

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Function;

/** Streams, waits and invalidations at scripted nodes that lose their quorum. */
final class Quorum {
  private static final String HEADER = "Coterie-Require-Quorum";
  private static final String LOST = "'type':'end','error':{'code':'no_quorum','repeat':'safe'}";

  interface Script {
    void run(Node first, Node second, Coterie client) throws Exception;
  }

  /** Responds to probes and refuses requests by itself, and passes the others to the test. */
  static final class Node implements AutoCloseable {
    private final Mock mock = new Mock();
    private final BlockingQueue<Mock.Asked> accepted = new LinkedBlockingQueue<>();
    private final Future<?> server = beside(() -> {
      while (true) {
        SessionMock.send(this::serve, mock.asked.take());
      }
    });
    private volatile boolean hasQuorum = true;

    Node() throws IOException { }

    Mock.Asked expect(boolean requiresQuorum) throws InterruptedException {
      var asked = next(accepted);
      same(asked.header(HEADER), requiresQuorum ? "true" : "");
      return asked;
    }

    @Override
    public void close() throws IOException {
      server.cancel(true);
      mock.close();
    }

    private void serve(Mock.Asked asked) throws IOException {
      if (!hasQuorum && !asked.header(HEADER).isEmpty()) {
        asked.refuse(503, "no_quorum", "safe", "Retry-After: 1\r\n");
      } else if (asked.head().startsWith("GET /v1/status")) {
        asked.answer("{'node':'n','quorum':" + hasQuorum + "}");
      } else {
        accepted.add(asked);
      }
    }
  }

  private Quorum() { }

  static void run() {
    streams();
    calls();
  }

  private static void scripted(String what, Duration timeout, Script script) {
    test(what, () -> {
      try (var first = new Node();
          var second = new Node();
          var client = Coterie.builder().sessions(false).timeout(timeout).drain(Duration.ZERO)
              .addresses(first.mock.path.toString(), second.mock.path.toString()).connect()) {
        script.run(first, second, client);
      }
    });
  }

  private static String entry(int id) {
    return "'type':'entry','after':" + id + ",'entry':{'id':" + id
        + ",'created':'2026-01-01T00:00:00Z'}";
  }

  private static void streams() {
    Map.<String, Function<Coterie, Subscription>>of(
        "key watch", c -> c.values().watch("").listen(event -> { }),
        "election watch", c -> c.election("e").watch().listen(event -> { }),
        "instance watch", c -> c.watchInstances("a").listen(event -> { }),
        "queue worker", c -> c.queue("q").work(1, work -> Result.done())
    ).forEach((kind, start) -> scripted("a node without a quorum loses its " + kind, LONG,
        (first, second, c) -> {
          var started = beside(() -> start.apply(c));
          var stream = first.expect(true).stream("'type':'beat'");
          var subscription = done(started);
          first.hasQuorum = false;
          stream.say(LOST).cut();
          second.expect(true);
          holds(!subscription.ended().isSet());
        }));
    scripted("a stream continues locally until a quorum is back", LONG, (first, second, c) -> {
      var ids = new LinkedBlockingQueue<Long>();
      beside(() -> c.journal("j").follow(0).listen(one -> ids.add(((Journal.Entry) one).id())));
      var stream = first.expect(true).stream(entry(1));
      first.hasQuorum = false;
      second.hasQuorum = false;
      stream.say(LOST).cut();
      var local = first.expect(false);
      Kit.checkFallbacks(c);
      local.stream(entry(2));
      same(List.of(local.option("after"), next(ids), next(ids)), List.of("1", 1L, 2L));
      second.hasQuorum = true;
      eventually(() -> {
        Kit.checkFallbacks(c);
        return !second.accepted.isEmpty();
      });
      same(second.expect(true).stream(entry(3)).option("after"), "2");
      same(next(ids), 3L);
      eventually(() -> !local.channel().isOpen());
    });
    scripted("subscriptions and a node's cursor need no quorum", LONG, (first, second, c) -> {
      first.hasQuorum = false;
      beside(() -> c.messaging().watch("m").listen(message -> { }));
      beside(() -> c.caches().watch("c").listen(invalidation -> { }));
      beside(() -> c.journal("j").process("c", 1, entries -> Result.done()));
      for (int i = 0; i < 3; i++) {
        first.expect(false);
      }
    });
  }

  private static void calls() {
    scripted("a wait for an entry moves, and continues locally", LONG, (first, second, c) -> {
      first.hasQuorum = false;
      var status = beside(() -> c.queue("q").wait(1, LONG));
      var poll = second.expect(true);
      second.hasQuorum = false;
      poll.refuse(503, "no_quorum", "safe", "");
      second.expect(false).answer("{'state':'completed'}");
      same(done(status).state(), EntryStatus.State.COMPLETED);
    });
    scripted("only a waiting invalidation requires a quorum", LONG, (first, second, c) -> {
      first.hasQuorum = false;
      var invalidated = beside(() -> {
        c.caches().invalidate("c", "k");
        c.caches().invalidateAndWait("c", "k");
        return true;
      });
      first.expect(false).answer("{}");
      second.expect(true).answer("{}");
      done(invalidated);
    });
    scripted("a waiting invalidation fails without a quorum", Duration.ofMillis(1), (a, b, c) -> {
      a.hasQuorum = false;
      b.close();
      fails("no_quorum", () -> c.caches().invalidateAndWait("c", "k"));
      holds(a.accepted.isEmpty());
    });
  }
}
