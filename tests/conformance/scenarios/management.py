"""Unusual results of jobs, and requests during the drain delay."""

import time

from catalog import scenario
from expect import becomes
from testbed import Testbed
from workload import trigger_job


@scenario("Jobs", "The result of a removed job leaves the session intact")
def removed_job(bed: Testbed) -> None:
    client, name = bed.connect(), "removed.job"
    hold, runner = client.lock(name=name), client.runner(name=name)
    trigger_job(client, name, name)
    run = runner.take()
    bed.http("a", "DELETE", f"jobs/{name}")
    run.finish(outcome="done")
    runner.close()
    client.put(key=name, value="", guard=hold)


@scenario("Jobs", "A session accepts results with an overlong message")
def long_messages(bed: Testbed) -> None:
    client, name = bed.connect(), "overlong"
    worker, runner = client.work(name=name, concurrency=1), client.runner(name=name)
    client.add(name=name, message="entry")
    trigger_job(client, name, name)
    for item in (worker.take(), runner.take()):
        item.finish(outcome="reject", reason="😀" * 2000)
    becomes(lambda: ["😀" in reason for _, reason in client.dead_letters(name=name)], [True])
    becomes(lambda: client.history(name=name), ["failed"])


@scenario("Instances", "Requests can acquire locks during the drain delay")
def late_request(bed: Testbed) -> None:
    client = bed.connect(drain_delay=1)
    becomes(client.ready)
    began, passivating = time.monotonic(), client.begin("passivate", drain=0)
    becomes(client.ready, False)
    assert client.begin("lock", name="late.request").outcome() != "passive" or time.monotonic() - began >= 1
    passivating.take()
