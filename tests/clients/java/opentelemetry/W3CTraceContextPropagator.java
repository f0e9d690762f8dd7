package io.opentelemetry.api.trace.propagation;

import io.opentelemetry.api.trace.Span;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.TextMapGetter;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public final class W3CTraceContextPropagator {
  /** Writes a field to a carrier. */
  public interface TextMapSetter<C> {
    void set(C carrier, String key, String value);
  }

  public static W3CTraceContextPropagator getInstance() {
    return new W3CTraceContextPropagator();
  }

  public <C> void inject(Context context, C carrier, TextMapSetter<C> setter) {
    setter.set(carrier, "traceparent", "00-" + "1".repeat(32) + "-" + context.span().id + "-01");
    setter.set(carrier, "tracestate", "vendor=value");
  }

  public <C> Context extract(Context context, C carrier, TextMapGetter<C> getter) {
    var header = getter.get(carrier, "traceparent");
    return header == null ? context : context.with(new Span(header.split("-")[2], "", null));
  }
}
