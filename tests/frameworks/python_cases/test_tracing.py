"""Runs docs/examples/python_tracing.py with the OpenTelemetry SDK."""

import json

import pytest

from support import PATIENCE

pytest.importorskip("opentelemetry.sdk", reason="--long installs OpenTelemetry from conda-forge")

WITH_A_POOL = """
import logging, sys
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor
from coterie.tasks import ProcessPool, TaskWorker, cluster, configure, task
from python_tracing import Tracing, tracer

trace.set_tracer_provider(TracerProvider())
trace.get_tracer_provider().add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter()))
logging.disable()
configure(middleware=[Tracing()])

@task(queue=sys.argv[1])
async def greet():
    with tracer.start_as_current_span("greet"):
        raise KeyError("no name")

result = greet.enqueue()
with TaskWorker(pool=ProcessPool()) as worker:
    worker.wait_until_idle(90)
"""


def checked_handler_span(process):
    output = process.communicate(timeout=PATIENCE)[0]
    assert process.returncode == 0, output
    *_, sending, greeting, processing = json.loads("[%s]" % output.replace("}\n{", "},{"))
    assert (greeting["parent_id"], processing["parent_id"]) == (processing["context"]["span_id"], sending["context"]["span_id"])
    assert greeting["context"]["trace_id"] == sending["context"]["trace_id"]
    assert sending["attributes"] == processing["attributes"] and sending["attributes"]["messaging.message.id"]
    return processing


def test_the_span_of_a_handler_is_a_child_of_its_producer(python):
    assert checked_handler_span(python("python_tracing.py"))["status"]["status_code"] == "UNSET"


def test_the_span_of_a_task_in_a_pool_has_its_error(python, queue):
    assert "no name" in checked_handler_span(python("-c", WITH_A_POOL, queue))["status"]["description"]
