package io.opentelemetry.context.propagation;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public interface TextMapGetter<C> {
  Iterable<String> keys(C carrier);

  String get(C carrier, String key);
}
