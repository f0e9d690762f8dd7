package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.test;
import static coterie.Mocks.mocked;

import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.compat.NotBefore;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;

/** A write that reaches its node is never reported as having had no effect. */
final class Outcomes {
  /** Four such values fit into one batch, but not into the default buffer of a socket. */
  private static final int LARGE = 64_000;
  /** A longer timeout would let a numbered write make a second attempt outside the batch. */
  private static final Duration SHORT = Duration.ofSeconds(2);

  private interface Ending {
    void apply(Client client, Promise<?> write) throws Exception;
  }

  private Outcomes() { }

  static void run() {
    Ending interrupt = (client, write) -> client.calls().abort(write, Problem.interrupted());
    Ending lapse = (client, write) -> {
      var session = client.awaitSession();
      client.transport().loop().post(() -> session.lapse(new Problem("session_ended", "ended")));
    };
    leavesBatch("a plain write times out", put().within(SHORT), (client, write) -> { });
    leavesBatch("a numbered write times out", put().exactlyOnce().within(SHORT),
        (client, write) -> { });
    leavesBatch("a plain write is interrupted", put(), interrupt);
    leavesBatch("a numbered write is interrupted", put().exactlyOnce(), interrupt);
    leavesBatch("a write's session ends", put().exactlyOnce().within(SHORT), lapse);
    closing();
  }

  private static Request put() {
    return put("tested", LARGE);
  }

  private static Request put(String key, int size) {
    return new Request("PUT", "values", key).body(new byte[size]);
  }

  /** Ends the write while its batch is partly sent, and then lets the node read the rest. */
  private static void leavesBatch(String what, Request request, Ending ending) {
    test(what + " in a batch that continues, and is indeterminate", () -> {
      var gate = new Semaphore(0);
      try (var mock = new SessionMock(); var cluster = mock.builder().sessionTtl(LONG).connect()) {
        mock.node.acceptsBatches = true;
        mock.node.batchGate = gate;
        var client = Kit.client(cluster);
        client.awaitSession();
        var write = Kit.together(cluster, () -> {
          // The first four writes occupy the lane, so the others form a batch.
          for (int i = 0; i < 7; i++) {
            client.calls().send(put("k" + i, i < 4 ? 1 : LARGE));
          }
          return client.calls().send(request);
        });
        eventually(() -> mock.node.probes.get() > 0);
        next(mock.calls).commit(2, "{'revision':1}");
        eventually(gate::hasQueuedThreads);
        mock.available = false;
        ending.apply(client, write);
        fails("indeterminate", () -> Calls.join(write));
        gate.release();
        var asked = next(mock.calls).first();
        while (!asked.isBatch()) {
          asked = next(mock.calls).first();
        }
        holds(asked.items().stream().anyMatch(item -> item.option("name").equals("tested")));
      } finally {
        gate.release();
      }
    });
  }

  private static void closing() {
    mocked("a write that leaves just before its client closes is indeterminate", (node, c) -> {
      var transport = Kit.client(c).transport();
      var entries = List.of(Map.<String, Object>of(NotBefore.FIELD, Instant.EPOCH));
      var write = NotBefore.send(transport.loop(), transport.fallbacks(), entries, sent -> {
        var step = transport.send(put("k", 1));
        try {
          node.next();
        } catch (InterruptedException e) {
          throw new AssertionError(e);
        }
        c.close();
        return step;
      });
      fails("indeterminate", () -> Calls.join(write));
      fails("client_closed", () -> Calls.join(Kit.client(c).calls().sendUnless("x", put())));
    });
  }
}
