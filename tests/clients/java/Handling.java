package coterie;

import static coterie.Kit.LONG;
import static coterie.Kit.done;
import static coterie.Kit.eventually;
import static coterie.Kit.fails;
import static coterie.Kit.holds;
import static coterie.Kit.next;
import static coterie.Kit.same;
import static coterie.Kit.test;

import coterie.internal.Json;
import coterie.internal.transport.Request;
import example.Tracing;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.context.Context;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Function;

/** The failures of queue handlers, middleware, and the tracing example. */
final class Handling {
  private Handling() { }

  static void run() {
    failures();
    middleware();
    tracing();
  }

  private static void failures() {
    test("a handler's exception reaches onError with its queue and entry", () -> {
      var errors = new LinkedBlockingQueue<CoterieException>();
      var thrown = new IOException("fetch failed");
      try (var client = Kit.builder("a").onError(errors::add).connect()) {
        var queue = client.queue("explained");
        queue.setControls(new QueueControls().resultTtl(LONG));
        queue.work(1, work -> {
          if (work.message().equals("reject")) {
            return Result.reject("invalid").causedBy(thrown);
          }
          throw thrown;
        });
        long id = queue.add(new QueueItem("throw").attempts(1));
        var error = (HandlerException) next(errors);
        same(List.of(error.queue(), error.entryId(), error.getCause()),
            List.of("explained", id, thrown));
        holds(error.getMessage().contains("entry " + id + " of the queue 'explained'"));
        same(queue.wait(id, LONG).entry().error(), Optional.of(thrown.toString()));
        var rejected = queue.wait(queue.add("reject"), LONG);
        same(rejected.failure().orElseThrow().type(), "java.io.IOException");
        same(rejected.history().get(0).outcome(), "rejected");
      }
    });
    test("an entry that has timed out shows where its handler was", () -> {
      try (var client = Kit.at("a")) {
        var queue = client.queue("overdue");
        queue.work(1, work -> {
          work.stop().await();
          throw new IllegalStateException("stopped");
        });
        long id = queue.add(new QueueItem("").attempts(1).handlerTimeout(Duration.ofSeconds(2)));
        eventually(() -> queue.entry(id).orElseThrow().state() == EntryStatus.State.DEAD);
        var attempt = queue.entry(id).orElseThrow().history().get(0);
        same(List.of(attempt.outcome(), attempt.failure().orElseThrow().message()),
            List.of("timed_out", "stopped"));
      }
    });
    test("a failure is bounded and valid, and keeps its root cause", () -> {
      Throwable error = new Error("root");
      var root = error;
      for (int i = 0; i < 30; i++) {
        error = new Error("\ud83d" + "\ud83d\ude00".repeat(10_000), error);
      }
      root.initCause(error);
      var bytes = Request.utf8(Json.write(EntryFailure.fieldsOf(error)));
      var causes = Json.parse(bytes).objects("causes", cause -> cause.text("message"));
      same(List.of(bytes.length < 17 << 10, causes.size(), causes.get(7)),
          List.of(true, 8, "root"));
    });
  }

  private static void middleware() {
    var seen = new LinkedBlockingQueue<Object>();
    var observer = new Middleware() {
      @Override
      public CompletionStage<Long> add(String queue, QueueItem entry,
          Function<QueueItem, CompletionStage<Long>> next) {
        return entry.message().equals("drop") ? null : next.apply(entry.type("changed"))
            .whenComplete((id, error) -> seen.add(error == null ? id : "failed"));
      }
    };
    test("middleware sees the outcome of every kind of add, and changes only a copy", () -> {
      try (var client = Kit.builder("a").middleware(observer).connect()) {
        var queue = client.queue("observed");
        var item = new QueueItem("m");
        var transaction = client.values().transaction().enqueue("observed", item);
        for (var add : List.<Callable<List<Long>>>of(() -> List.of(done(queue.addAsync(item))),
            () -> queue.addAll(List.of(item, item)), () -> done(queue.addAllAsync(List.of(item))),
            () -> done(transaction.commitAsync()).enqueued())) {
          for (long id : add.call()) {
            same(List.of(next(seen), queue.entry(id).orElseThrow().entry().type()),
                List.of(id, "changed"));
          }
        }
        fails("other_revision", transaction.ifExists("observed")::commit);
        fails(IllegalStateException.class,
            () -> queue.addAll(List.of(item, new QueueItem("drop"))));
        same(List.of(List.copyOf(seen), item.type(), queue.info().orElseThrow().length()),
            List.of(List.of("failed", "failed"), "", 5L));
      }
    });
  }

  private static void tracing() {
    test("with the tracing example, a handler's span is a child of its producer's", () -> {
      var tracer = new Tracer();
      var current = new LinkedBlockingQueue<Span>();
      try (var client = Kit.builder("a").middleware(new Tracing(tracer)).connect()) {
        var request = tracer.spanBuilder("request").startSpan();
        try (var scope = request.makeCurrent()) {
          client.queue("traced").add("m");
        }
        var producer = next(tracer.ended);
        client.queue("traced").work(1, work -> {
          current.add(Context.current().span());
          throw new IOException("broken");
        });
        var consumer = next(tracer.ended);
        same(List.of(producer.parentId, consumer.parentId, next(current), consumer.status),
            List.of(request.id, producer.id, consumer, StatusCode.ERROR));
      }
    });
  }
}
