package coterie;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import coterie.internal.Problem;
import coterie.internal.Promise;
import coterie.internal.transport.Request;
import coterie.internal.transport.Response;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A write that reaches its node is never reported as having had no effect. */
final class OutcomesTest extends Fixture {
  /** Four such values fit into one batch, but not into the default buffer of a socket. */
  private static final int LARGE = 64_000;
  /** A longer timeout would let a numbered write make a second attempt outside the batch. */
  private static final Duration SHORT = Duration.ofSeconds(2);

  private interface Ending {
    void apply(Client client, Promise<?> write) throws Exception;
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Tag("timing")
  void interruptedWriteInAPartlySentBatchIsIndeterminate(boolean isNumbered) throws Exception {
    leavesBatch(isNumbered ? put().exactlyOnce() : put(),
        (client, write) -> client.calls().abort(write, Problem.interrupted()));
  }

  @Test
  @Tag("timing")
  void writeInAPartlySentBatchIsIndeterminateIfItsSessionEnds() throws Exception {
    leavesBatch(put().exactlyOnce().within(SHORT), (client, write) -> {
      var session = client.awaitSession();
      client.transport().loop().post(() -> session.lapse(new Problem("session_ended", "ended")));
    });
  }

  @Test
  void writeThatLeavesJustBeforeItsClientClosesIsIndeterminate() throws Exception {
    var transport = client(plain).transport();
    var step = transport.send(put("k", 1));
    mock.next();
    plain.close();
    Promise<Response> write = transport.loop().promiseAfter(step);
    write.follow(step, write::settle);
    fails("indeterminate", () -> Calls.join(write));
    fails("client_closed", () -> Calls.join(client(plain).calls().sendUnless("x", put())));
  }

  private static Request put() {
    return put("tested", LARGE);
  }

  private static Request put(String key, int size) {
    return new Request("PUT", "values", key).body(new byte[size]);
  }

  /** Ends the write while its batch is partly sent, and then lets the node read the rest. */
  private void leavesBatch(Request request, Ending ending) throws Exception {
    var gate = new Semaphore(0);
    try (var cluster = mock.builder().connect()) {
      mock.batchGate = gate;
      var client = client(cluster);
      client.awaitSession();
      var write = together(cluster, () -> {
        // The first four writes occupy the lane, so the others form a batch.
        for (int i = 0; i < 7; i++) {
          client.calls().send(put("k" + i, i < 4 ? 1 : LARGE));
        }
        return client.calls().send(request);
      });
      eventually(() -> mock.probes.get() > 0);
      next(mock.calls).commit(2, "{'revision':1}");
      eventually(gate::hasQueuedThreads);
      mock.available = false;
      ending.apply(client, write);
      fails("indeterminate", () -> Calls.join(write));
      gate.release();
      var asked = eventually(() -> next(mock.calls).first(), Mock.Asked::isBatch);
      assertTrue(asked.body().contains("name=tested"));
    } finally {
      gate.release();
    }
  }
}
