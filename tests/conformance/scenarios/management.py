"""Unusual results of jobs, and requests during the drain delay."""

from catalog import scenario
from expect import equals
from testbed import Testbed
from waiting import eventually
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
    eventually(lambda: ["😀" in reason for _, reason in client.dead_letters(name=name)], equals([True]))
    eventually(lambda: client.history(name=name), equals(["failed"]))


@scenario("Instances", "Requests can acquire locks during the drain delay", timing=True)
def late_request(bed: Testbed) -> None:
    client = bed.connect(drain_delay=1)
    eventually(client.ready)
    passivating = client.begin("passivate", drain=0)
    eventually(client.ready, equals(False))
    client.lock(name="late.request")
    passivating.take()
