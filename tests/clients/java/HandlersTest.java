package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The failures of queue handlers, middleware, and the tracing example. */
final class HandlersTest extends Fixture {
  @Test
  void exceptionReachesOnErrorWithItsQueueAndEntry() throws Exception {
    var errors = new LinkedBlockingQueue<CoterieException>();
    var thrown = new IOException("fetch failed");
    try (var client = builder("a").onError(errors::add).connect()) {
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
      assertEquals(List.of("explained", id, thrown),
          List.of(error.queue(), error.entryId(), error.getCause()));
      assertTrue(error.getMessage().contains("entry " + id + " of the queue 'explained'"));
      assertEquals(Optional.of(thrown.toString()), queue.wait(id, LONG).entry().error());
      var rejected = queue.wait(queue.add("reject"), LONG);
      assertEquals("java.io.IOException", rejected.failure().orElseThrow().type());
      assertEquals("rejected", rejected.history().get(0).outcome());
    }
  }

  @Test
  void errorIsRecordedWithTheEntry() throws Exception {
    long id = a.queue("error.handler").add("m");
    a.queue("error.handler").work(1, work -> {
      throw new StackOverflowError("test");
    });
    eventually(() -> a.queue("error.handler").entry(id).get().entry().error(), Optional::isPresent);
    assertTrue(a.queue("error.handler").entry(id).get().entry().error().get().contains("Overflow"));
  }

  @Test
  @Tag("timing")
  void timedOutEntryShowsWhereItsHandlerWas() throws Exception {
    var queue = a.queue("overdue");
    queue.work(1, work -> {
      // A timeout that is set in advance could pass before the handler starts.
      queue.setControls(new QueueControls().handlerTimeout(Duration.ofMillis(1)));
      work.stop().await();
      throw new IllegalStateException("stopped");
    });
    long id = queue.add(new QueueItem("").attempts(1));
    eventually(() -> queue.entry(id).orElseThrow().state(), EntryStatus.State.DEAD::equals);
    var attempt = queue.entry(id).orElseThrow().history().get(0);
    assertEquals(List.of("timed_out", "stopped"),
        List.of(attempt.outcome(), attempt.failure().orElseThrow().message()));
  }

  @Test
  void failureIsBoundedAndValidAndKeepsItsRootCause() {
    Throwable error = new Error("root");
    var root = error;
    for (int i = 0; i < 30; i++) {
      error = new Error("\ud83d" + "\ud83d\ude00".repeat(10_000), error);
    }
    root.initCause(error);
    var bytes = Request.utf8(Json.write(EntryFailure.fieldsOf(error)));
    var causes = Json.parse(bytes).objects("causes", cause -> cause.text("message"));
    assertEquals(List.of(true, 8, "root"),
        List.of(bytes.length < 17 << 10, causes.size(), causes.get(7)));
  }

  @Test
  void middlewareSeesTheOutcomeOfEveryAddAndChangesOnlyACopy() throws Exception {
    var seen = new LinkedBlockingQueue<Object>();
    var observer = new Middleware() {
      @Override
      public CompletionStage<Long> add(String queue, QueueItem entry,
          Function<QueueItem, CompletionStage<Long>> next) {
        return entry.message().equals("drop") ? null : next.apply(entry.type("changed"))
            .whenComplete((id, error) -> seen.add(error == null ? id : "failed"));
      }
    };
    try (var client = builder("a").middleware(observer).connect()) {
      var queue = client.queue("observed");
      var item = new QueueItem("m");
      var transaction = client.values().transaction().enqueue("observed", item);
      for (var add : List.<Callable<List<Long>>>of(() -> List.of(done(queue.addAsync(item))),
          () -> queue.addAll(List.of(item, item)), () -> done(queue.addAllAsync(List.of(item))),
          () -> done(transaction.commitAsync()).enqueued())) {
        for (long id : add.call()) {
          assertEquals(List.of(id, "changed"),
              List.of(next(seen), queue.entry(id).orElseThrow().entry().type()));
        }
      }
      fails("other_revision", transaction.ifExists("observed")::commit);
      assertThrows(IllegalStateException.class,
          () -> queue.addAll(List.of(item, new QueueItem("drop"))));
      assertEquals(List.of(List.of("failed", "failed"), "", 5L),
          List.of(List.copyOf(seen), item.type(), queue.info().orElseThrow().length()));
    }
  }

  @Test
  void tracingExampleMakesAHandlersSpanAChildOfItsProducers() throws Exception {
    var tracer = new Tracer();
    var current = new LinkedBlockingQueue<Span>();
    try (var client = builder("a").middleware(new Tracing(tracer)).connect()) {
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
      assertEquals(List.of(request.id, producer.id, consumer, StatusCode.ERROR),
          List.of(producer.parentId, consumer.parentId, next(current), consumer.status));
    }
  }
}
