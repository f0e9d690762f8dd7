"""Runs that ignore their stop request, and handlers that block. endings.py covers the stop requests of queue entries."""

from catalog import scenario
from expect import equal, equals
from testbed import Testbed
from waiting import eventually
from workload import trigger_job


@scenario("Instances", "Passivation returns, and leaves a run and an entry with handlers that ignore it")
def stuck_handlers(bed: Testbed) -> None:
    stuck, other, name = bed.connect(), bed.connect("b"), "overdue"
    runner, worker = stuck.runner(name=name, ignore_stop=True), stuck.work(name=name, concurrency=1, ignore_stop=True)
    trigger_job(other, name, name, at_most_once=True)
    other.add(name=name, message="")
    run, task = runner.take(), worker.take()
    next_runner, next_worker = other.runner(name=name), other.work(name=name, concurrency=1)
    stuck.passivate(drain=0)
    other.run_job(name=name)
    for late in (run, task):
        late.finish(outcome="done")
    eventually(lambda: (other.history(name=name), other.entries(name=name)), equals((["skipped", "success"], [])))
    assert next_runner.events.empty()
    assert next_worker.events.empty()


@scenario("Instances", "Work whose wait for a lock is ended by a drain is repeated, except for a job without rerun_if_lost")
def refused_locks(bed: Testbed) -> None:
    name, once = "refused", "refused.once"
    drained, other = bed.connect(), bed.connect("b")
    runner, worker = drained.runner(name=name, concurrency=2), drained.work(name=name, concurrency=1)
    hold = other.lock(name=name)
    trigger_job(other, name, name)
    trigger_job(other, once, name, at_most_once=True)
    other.add(name=name, message="", attempts=1)
    for item in (*runner.take(2), worker.take()):
        item.finish(outcome="throw", reason="no lock", client=drained, lock=name)
    eventually(lambda: other.waiters(name=name), equals(3))
    drained.passivate(drain=600)
    hold.release()
    task = other.work(name=name, concurrency=1).take()
    equal(task.attempt, 1)
    for item in (task, other.runner(name=name).take()):
        item.finish(outcome="done")
    eventually(lambda: [other.history(name=job) for job in (name, once)], equals([["success", "lost"], ["failed"]]))


@scenario("Jobs", "A run that ignores its cancellation blocks its job until it is abandoned")
def ignored_cancellation(bed: Testbed) -> None:
    client, name = bed.connect(), "ignoring"
    runner = bed.connect().runner(name=name, concurrency=2, ignore_stop=True)
    trigger_job(client, name, name, at_most_once=True)
    hung = runner.take()
    client.cancel_job(name=name)
    hung.await_stop()
    client.run_job(name=name)
    equal(client.history(name=name), ["skipped"])

    client.abandon_job(name=name)
    client.run_job(name=name)
    runner.take().finish(outcome="done")
    hung.finish(outcome="done")
    runner.close()
    equal(client.history(name=name), ["success", "skipped", "aborted"])


@scenario("Jobs", "An abandoned run keeps its slot, so the next run waits for that slot or goes to another instance")
def occupied_slot(bed: Testbed) -> None:
    name = "occupied"
    stuck, other = bed.connect(job_concurrency=1), bed.connect("b")
    runner = stuck.runner(name=name, ignore_stop=True)
    trigger_job(other, name, name, at_most_once=True)
    hung = runner.take()
    other.abandon_job(name=name)
    hung.await_stop()
    other.run_job(name=name)
    next_runner = other.runner(name=name)
    next_runner.take().finish(outcome="done")
    next_runner.close()
    other.run_job(name=name)
    hung.finish(outcome="done")
    runner.take().finish(outcome="done")
    eventually(lambda: other.history(name=name), equals(["success", "success", "aborted"]))


@scenario("Sessions", "A backlog of short blocking handlers does not cost the session", timing=True)
def blocking_backlog(bed: Testbed) -> None:
    # The handlers together block for longer than the TTL.
    client, other, name = bed.connect(session_ttl=6), bed.connect("b"), "backlog"
    messages = [str(number) for number in range(70)]
    other.add_all(name=name, messages=messages)
    hold, worker = client.lock(name=name), client.work(name=name, concurrency=len(messages), block_ms=100)
    equal(sorted(worker.take(len(messages)), key=int), messages)
    eventually(lambda: other.entries(name=name), equals([]))
    equal((hold.held(), worker.events.empty()), (True, True))
