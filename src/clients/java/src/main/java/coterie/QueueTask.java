package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.transport.Transport;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/** Calls a queue worker's handler for each delivery. */
final class QueueTask implements Worker.Task {
  private final Client client;
  private final Transport transport;
  private final String queue;
  private final Handler<WorkQueue.Work> handler;
  private final AtomicBoolean hasWarned = new AtomicBoolean();

  /**
   * The parts of a delivery that its stop signal carries. They cannot be components of the record
   * WorkQueue.Work, because a new component would break the record patterns of existing programs.
   */
  record Context(String queue, boolean binary, Optional<String> traceparent,
      long postponements, ProgressReporter progress) { }

  QueueTask(Client client, String queue, Handler<WorkQueue.Work> innermost) {
    this.client = client;
    this.queue = queue;
    transport = client.transport();
    var middleware = client.settings().middleware();
    var chain = innermost;
    for (int i = middleware.size() - 1; i >= 0; i--) {
      var layer = middleware.get(i);
      var next = chain;
      chain = work -> layer.handle(work, next);
    }
    handler = chain;
  }

  @Override
  public Result run(Json line, Signal stop) {
    var fields = line.object("entry");
    var entry = WorkQueue.Entry.of(fields);
    var sawLockRefusal = client.watchLockRefusals();
    try (var progress = new ProgressReporter(transport, queue, entry, this::warnOnce)) {
      stop.attach(new Context(queue, fields.flag("binary"), fields.optionalText("traceparent"),
          fields.number("postponements"), progress));
      return Objects.requireNonNull(handler.handle(new WorkQueue.Work(entry, stop)),
          Worker.NULL_RESULT).forQueue();
    } catch (Exception | Error e) {
      if (!stop.isSet()) {
        // Another client's refusal is a failure, because this worker would get the entry again.
        if (sawLockRefusal.getAsBoolean() && EntryFailure.chainOf(e).anyMatch(
            one -> one instanceof CoterieException known && known.code().equals("passive"))) {
          return Result.requeue();
        }
        transport.loop().reporter().reportAndWait(new Problem(HandlerException.CODE,
            "the handler for entry " + entry.id() + " of the queue '" + queue
            + "' threw an exception in attempt " + entry.attempt(), e,
            Json.of(Map.of("queue", queue, "id", entry.id()))));
      }
      return Result.retry(e.toString()).causedBy(e).forQueue();
    }
  }

  private void warnOnce(Problem why) {
    if (!hasWarned.getAndSet(true)) {
      transport.loop().reporter()
          .report("cannot report progress for the queue '" + queue + "'", why);
    }
  }
}
