package example;

import coterie.Handler;
import coterie.Middleware;
import coterie.QueueItem;
import coterie.Result;
import coterie.WorkQueue;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.TextMapGetter;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Traces queue entries with OpenTelemetry. Each handler's span is a child of its producer's span.
 * Pass {@code new Tracing(openTelemetry.getTracer("shop"))} to {@code Coterie.Builder.middleware}.
 */
public final class Tracing implements Middleware {
  private static final String HEADER = "traceparent";
  private static final W3CTraceContextPropagator W3C = W3CTraceContextPropagator.getInstance();
  private static final TextMapGetter<WorkQueue.Work> GETTER = new TextMapGetter<>() {
    @Override
    public Iterable<String> keys(WorkQueue.Work work) {
      return List.of(HEADER);
    }

    @Override
    public String get(WorkQueue.Work work, String key) {
      return key.equals(HEADER) ? work.traceparent().orElse(null) : null;
    }
  };

  private final Tracer tracer;

  public Tracing(Tracer tracer) {
    this.tracer = tracer;
  }

  @Override
  public CompletionStage<Long> add(String queue, QueueItem entry,
      Function<QueueItem, CompletionStage<Long>> next) {
    var span = tracer.spanBuilder("send " + queue).setSpanKind(SpanKind.PRODUCER).startSpan();
    W3C.inject(Context.current().with(span), entry, (item, key, value) -> {
      if (key.equals(HEADER)) {
        item.traceparent(value);
      }
    });
    try {
      return next.apply(entry).whenComplete((id, error) -> end(span, error));
    } catch (RuntimeException e) {
      end(span, e);
      throw e;
    }
  }

  @Override
  public Result handle(WorkQueue.Work work, Handler<WorkQueue.Work> next) throws Exception {
    var span = tracer.spanBuilder("process " + work.queue()).setSpanKind(SpanKind.CONSUMER)
        .setParent(W3C.extract(Context.root(), work, GETTER)).startSpan();
    Throwable error = null;
    try (var scope = span.makeCurrent()) {
      var result = next.handle(work);
      if (result.isFailure()) {
        span.setStatus(StatusCode.ERROR);
      }
      return result;
    } catch (Exception | Error e) {
      error = e;
      throw e;
    } finally {
      end(span, error);
    }
  }

  private static void end(Span span, Throwable error) {
    if (error != null) {
      span.recordException(error).setStatus(StatusCode.ERROR);
    }
    span.end();
  }
}
