// OpenTelemetry middleware for Node.js. Each handler's span is a child of its producer's span.
// Register a tracer provider as usual, and call `connect({ middleware: [tracing] })`.
import {
  context, propagation, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace,
} from "@opentelemetry/api";
import { Postpone } from "coterie";

const tracer = trace.getTracer("coterie");

function inSpan(operation, queue, kind, parent, action) {
  const attributes = {
    "messaging.system": "coterie",
    "messaging.operation.name": operation,
    "messaging.destination.name": queue,
  };
  const name = `${operation} ${queue}`;
  return tracer.startActiveSpan(name, { kind, attributes }, parent, async (span) => {
    try {
      return await action(span);
    } catch (error) {
      if (!(error instanceof Postpone)) {
        span.recordException(error);
        span.setStatus({ code: SpanStatusCode.ERROR, message: error?.message });
      }
      throw error;
    } finally {
      span.end();
    }
  });
}

/** @type {import("coterie").Middleware} */
export const tracing = {
  add(queue, entry, next) {
    return inSpan("send", queue, SpanKind.PRODUCER, context.active(), async (span) => {
      // An entry has no field for the other headers, such as `tracestate`.
      const headers = {};
      propagation.inject(context.active(), headers);
      const id = await next({ ...entry, traceparent: headers.traceparent ?? entry.traceparent });
      span.setAttribute("messaging.message.id", String(id));
    });
  },

  handle({ queue, id, traceparent }, next) {
    const producer = propagation.extract(ROOT_CONTEXT, { traceparent });
    return inSpan("process", queue, SpanKind.CONSUMER, producer, (span) => {
      span.setAttribute("messaging.message.id", String(id));
      return next();
    });
  },
};
