"""Handlers that ignore the stop request of a passivation."""

from catalog import scenario
from expect import becomes, equal
from testbed import Testbed
from workload import trigger_job


@scenario("Instances", "Passivation frees the job and the entry of handlers that ignore it")
def stuck_handlers(bed: Testbed) -> None:
    stuck, other, name = bed.connect(session_ttl=6), bed.connect("b"), "overdue"
    runner, worker = stuck.runner(name=name, ignore_stop=True), stuck.work(name=name, concurrency=1, ignore_stop=True)
    trigger_job(other, name, name, at_most_once=True)
    other.add(name=name, message="")
    run, task = runner.take(), worker.take()
    successors = other.runner(name=name), other.work(name=name, concurrency=1)
    stuck.passivate(drain=0)
    becomes(lambda: other.history(name=name), ["aborted"])
    other.run_job(name=name)
    next_run, next_task = (one.take() for one in successors)
    equal(next_task.attempt, task.attempt)
    stuck.activate()
    becomes(lambda: sum(concurrency for concurrency, _, _ in other.workers(name=name)), 1)

    for late in (run, task):
        late.finish(outcome="done")
    becomes(lambda: sum(concurrency for concurrency, _, _ in other.workers(name=name)), 2)
    runner.close()
    worker.close()
    equal(len(other.entries(name=name)), 1)
    for item in (next_run, next_task):
        item.finish(outcome="done")
    becomes(lambda: other.history(name=name), ["success", "aborted"])
