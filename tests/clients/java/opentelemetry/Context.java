package io.opentelemetry.context;

import io.opentelemetry.api.trace.Span;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public record Context(Span span) {
  private static final ThreadLocal<Context> CURRENT = ThreadLocal.withInitial(Context::root);

  public static Context root() {
    return new Context(null);
  }

  public static Context current() {
    return CURRENT.get();
  }

  public Context with(Span value) {
    return new Context(value);
  }

  public Scope makeCurrent() {
    var previous = current();
    CURRENT.set(this);
    return () -> CURRENT.set(previous);
  }
}
