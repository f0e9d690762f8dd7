// Runs docs/examples/opentelemetry.mjs, which the runner has copied, with the OpenTelemetry SDK.
import assert from "node:assert/strict";
import { test } from "node:test";

import { SpanStatusCode, trace } from "@opentelemetry/api";
import sdk from "@opentelemetry/sdk-trace-node";
import { Reject } from "coterie";
import { localCluster } from "coterie/testing";

import { tracing } from "./opentelemetry.mjs";
import { eventually } from "./support.js";

test("a handler's span is a child of its producer's", async (t) => {
  const exporter = new sdk.InMemorySpanExporter();
  const spanProcessors = [new sdk.SimpleSpanProcessor(exporter)];
  new sdk.NodeTracerProvider({ spanProcessors }).register();
  const tracer = trace.getTracer("test");
  const cluster = await (await localCluster(t)).connect({ middleware: [tracing] });
  const queue = cluster.queue("mail");
  await queue.work(({ message }) => {
    tracer.startSpan(message).end();
    if (message === "committed") throw new Reject("invalid");
  });
  await tracer.startActiveSpan("request", async (span) => {
    await queue.add("single");
    await queue.addAll(["first", "second"]);
    await cluster.values.transact({ enqueue: [{ queue: "mail", message: "committed" }] });
    span.end();
  });
  await eventually(() => exporter.getFinishedSpans().length === 13);

  const spans = exporter.getFinishedSpans();
  const parentOf = ({ parentSpanContext }) =>
    spans.find((span) => span.spanContext().spanId === parentSpanContext.spanId);
  for (const name of ["single", "first", "second", "committed"]) {
    const consumer = parentOf(spans.find((span) => span.name === name));
    const producer = parentOf(consumer);
    assert.deepEqual([consumer.name, producer.name, parentOf(producer).name],
      ["process mail", "send mail", "request"]);
    assert.equal(...[consumer, producer].map((span) => span.attributes["messaging.message.id"]));
    assert.equal(consumer.status.code === SpanStatusCode.ERROR, name === "committed");
  }
});
