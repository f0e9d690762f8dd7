package io.opentelemetry.context;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public interface Scope extends AutoCloseable {
  @Override
  void close();
}
