package io.opentelemetry.api.trace;

import io.opentelemetry.context.Context;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicLong;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public final class Tracer {
  public final BlockingQueue<Span> ended = new LinkedBlockingQueue<>();
  private final AtomicLong lastId = new AtomicLong();

  /** Configures a span, whose parent is by default the current one. */
  public final class SpanBuilder {
    private Context parent = Context.current();

    public SpanBuilder setSpanKind(SpanKind kind) {
      return this;
    }

    public SpanBuilder setParent(Context context) {
      parent = context;
      return this;
    }

    public Span startSpan() {
      return new Span("%016x".formatted(lastId.incrementAndGet()),
          parent.span() == null ? "" : parent.span().id, ended::add);
    }
  }

  public SpanBuilder spanBuilder(String name) {
    return new SpanBuilder();
  }
}
