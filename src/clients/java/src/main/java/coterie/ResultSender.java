package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.session.Session;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import coterie.internal.transport.Transport;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Reports the results of a session's deliveries, in batches for each queue. */
final class ResultSender {
  private static final int MAX_BATCH = 128;
  /** A batch also ends once its encoded results reach this size. Each has about 128 KiB at most. */
  private static final int MAX_RESULT_BYTES = 1 << 20;

  private final Transport transport;
  private final Session session;
  /** A queue has an entry here while one of its batches is in flight. */
  private final Map<String, Deque<Pending>> queues = new HashMap<>();

  private record Pending(Map<String, Object> fields, Runnable then) { }

  ResultSender(Transport transport, Session session) {
    this.transport = transport;
    this.session = session;
  }

  /** Runs `then` once the result is committed or the session has ended. */
  void send(WorkItem item, Result result, Runnable then) {
    var target = Registration.Target.of(item.line());
    var fields = result.sessionFields(item.ticket());
    var pending = new Pending(fields, then);
    if (!target.isQueue()) {
      fields.remove("pause_ms");
      fields.putAll(Map.of("job", item.line().object("run").text("job"),
          "took_ms", item.elapsed(), "stopped", item.wasAskedToStop()));
      if (result.isFailure() && item.sawLockRefusal()) {
        fields.put("draining", true);
      }
      write(null, List.of(pending), () -> { });
      return;
    }
    if (!queues.containsKey(target.name())) {
      queues.put(target.name(), new ArrayDeque<>());
      transport.loop().post(() -> flush(target.name()));
    }
    queues.get(target.name()).add(pending);
  }

  private void flush(String queue) {
    var waiting = queues.get(queue);
    if (waiting.isEmpty()) {
      queues.remove(queue);
      return;
    }
    var batch = new ArrayList<Pending>();
    int resultBytes = 0;
    while (!waiting.isEmpty() && batch.size() < MAX_BATCH && resultBytes < MAX_RESULT_BYTES) {
      resultBytes += Request.utf8(Json.write(waiting.peek().fields())).length;
      batch.add(waiting.remove());
    }
    write(queue, batch, () -> flush(queue));
  }

  /** Reports results of this queue, or one job run if it is null. */
  private void write(String queue, List<Pending> batch, Runnable then) {
    var request = queue == null ? new Request("POST", "session/runs").json(batch.get(0).fields())
        : new Request("POST", "session/entries", queue)
            .json(Map.of("results", batch.stream().map(Pending::fields).toList()));
    session.write(request.in(Lane.RELEASE), null, (response, failure) -> {
      // A committed error means that the delivery is gone, e.g. because its job was removed.
      if (failure == null || failure.committed()) {
        batch.forEach(pending -> session.started().remove(pending.fields().get("ticket")));
      } else if (batch.size() > 1 && (failure.isTooLarge()
          || failure.error().getCause() instanceof Problem cause && cause.is("limit"))) {
        // A ticket counts once, so it does no harm if an earlier attempt has arrived.
        batch.forEach(pending -> write(queue, List.of(pending), () -> { }));
        then.run();
        return;
      } else {
        transport.loop().reporter().report("cannot report the outcome of a work item with "
            + request + ", so it may be redelivered", failure.error());
        session.abandon(request, failure);
      }
      batch.forEach(pending -> pending.then().run());
      then.run();
    });
  }
}
