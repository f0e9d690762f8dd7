package io.opentelemetry.api.trace;

import io.opentelemetry.context.Context;
import io.opentelemetry.context.Scope;
import java.util.function.Consumer;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public final class Span {
  public final String id;
  public final String parentId;
  public volatile StatusCode status = StatusCode.UNSET;
  private final Consumer<Span> onEnd;

  public Span(String id, String parentId, Consumer<Span> onEnd) {
    this.id = id;
    this.parentId = parentId;
    this.onEnd = onEnd;
  }

  public Scope makeCurrent() {
    return Context.current().with(this).makeCurrent();
  }

  public Span recordException(Throwable exception) {
    return this;
  }

  public Span setStatus(StatusCode code) {
    status = code;
    return this;
  }

  public void end() {
    onEnd.accept(this);
  }
}
