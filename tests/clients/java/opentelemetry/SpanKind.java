package io.opentelemetry.api.trace;

/** A minimal stand-in for OpenTelemetry's type, which Debian does not package. */
public enum SpanKind { PRODUCER, CONSUMER }
