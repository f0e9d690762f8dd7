"""OpenTelemetry middleware, which makes each handler's span a child of its producer's.

Pass `middleware=[Tracing()]` to `coterie.connect`, `coterie.aio.connect` or
`coterie.tasks.configure`, or put it in Django's setting COTERIE. Running this file shows the spans
of one entry, and needs the package opentelemetry-sdk.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Generator

from opentelemetry import trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

import coterie

tracer = trace.get_tracer("coterie")
propagator = TraceContextTextMapPropagator()


def attributes(queue: str) -> dict[str, str]:
    return {"messaging.system": "coterie", "messaging.destination.name": queue}


class Tracing:
    """An error is raised at the `yield`, so the span records it."""

    def add(self, queue: str, entry: coterie.NewTask) -> Generator[coterie.NewTask, int, None]:
        with tracer.start_as_current_span(f"send {queue}", kind=trace.SpanKind.PRODUCER,
                                          attributes=attributes(queue)) as span:
            headers: dict[str, str] = {}
            propagator.inject(headers)
            id = yield replace(entry, traceparent=entry.traceparent or headers.get("traceparent"))
            span.set_attribute("messaging.message.id", str(id))

    def handle(self, delivery: coterie.QueueEntry) -> Generator[None, coterie.Handled, None]:
        producer = propagator.extract({"traceparent": delivery.traceparent or ""})
        with tracer.start_as_current_span(f"process {delivery.queue}", producer,
                                          trace.SpanKind.CONSUMER,
                                          attributes(delivery.queue)) as span:
            span.set_attribute("messaging.message.id", str(delivery.id))
            handled = yield
            if handled.outcome in ("retry", "reject"):
                span.set_status(trace.Status(trace.StatusCode.ERROR, str(handled.message)))


def main() -> None:
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor

    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter()))
    trace.set_tracer_provider(provider)
    with coterie.connect(middleware=[Tracing()]) as cluster:
        queue = cluster.queue("traced")
        queue.add("hello")
        for task in queue.work():
            with task, tracer.start_as_current_span("greet"):
                break


if __name__ == "__main__":
    main()
