package coterie;

import coterie.internal.Json;
import coterie.internal.Problem;
import coterie.internal.transport.Transport;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/** Calls a queue worker's handler for each delivery. */
final class QueueTask implements Worker.Task {
  private final Transport transport;
  private final String queue;
  private final Handler<WorkQueue.Work> handler;
  private final AtomicBoolean hasWarned = new AtomicBoolean();

  /**
   * The parts of a delivery that its stop signal carries. They cannot be components of the record
   * WorkQueue.Work, because a new component would break the record patterns of existing programs.
   */
  record Context(String queue, boolean binary, Optional<String> traceparent,
      ProgressReporter progress) { }

  QueueTask(Transport transport, String queue, Handler<WorkQueue.Work> handler) {
    this.transport = transport;
    this.queue = queue;
    this.handler = handler;
  }

  @Override
  public Result run(Json line, Signal stop) throws Exception {
    var fields = line.object("entry");
    var entry = WorkQueue.Entry.of(fields);
    try (var progress = new ProgressReporter(transport, queue, entry, this::warnOnce)) {
      stop.attach(
          new Context(queue, fields.flag("binary"), fields.optionalText("traceparent"), progress));
      var result = handler.handle(new WorkQueue.Work(entry, stop));
      return result == null ? null : result.forQueue();
    }
  }

  private void warnOnce(Problem why) {
    if (!hasWarned.getAndSet(true)) {
      transport.loop().reporter()
          .report("cannot report progress for the queue '" + queue + "'", why);
    }
  }
}
