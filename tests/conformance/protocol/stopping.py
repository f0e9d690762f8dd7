"""Timeouts, the deadline of a close or a drain, and handlers that outlast their stop request."""

import itertools
import re
import time

from expect import equal, equals
from remote import Inbox, Remote
from rules import rule
from scripted_node import CLOSE, POLL, REGISTER, RELEASE, RENEW, ScriptedNode, delivery, run_delivery
from waiting import eventually
from wire import Request, ok

NUMBERS = itertools.count(7001)  # All scenarios share one log, so their names and session ids must differ.
ENDS = {"close": "close", "drain": "passivate"}
# Each case has an operation, the client's default grace period, and the time that the caller gives.
DEADLINES = {f"{label}, {case}": (end, grace, drain) for label, end in ENDS.items()
             for case, grace, drain in (("longer than the default", 6, 8), ("shorter than the default", 600, 2))}


def begin_end(node: ScriptedNode, client: Remote, end: str, drain: int) -> Inbox:
    """Begins to close or passivate the client, whose locks stay granted."""
    node.on("PATCH session", ok(20))
    ending = client.begin(end, drain=drain)
    if end == "passivate":
        node.wait("PATCH session")
    node.set_state(20, {lock["request"]: lock["fence"] for lock in node.state["locks"]}, active=end == "close")
    return ending


def acquire(node: ScriptedNode, client: Remote) -> list[Remote]:
    """Returns a lock and a leadership, which must be the client's first writes."""
    holds = [client.lock(name="x"), client.campaign(name="y", label="")]
    node.set_state(11, {1: "7", 2: "7"})
    return holds


def await_polls(node: ScriptedNode, count: int) -> None:
    node.wait(POLL, count=len(node.seen(POLL)) + count)


@rule("Stop work by one deadline", "Handlers, runs, local jobs, locks and leaderships all get the caller's time", DEADLINES, slow=True, timing=True)
def one_deadline(node: ScriptedNode, case: tuple[str, int, int]) -> None:
    def times(request: Request) -> None:
        ok(times=[time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + seconds)) for seconds in range(1, 100)])(request)

    end, grace, drain = case
    node.on("POST schedule", times)
    # Only Python takes its default from the call timeout.
    client = node.connect(grace=grace, **({"timeout": grace} if node.driver.language == "Python" else {}))
    holds = acquire(node, client)
    sources = {"handler": client.work(name="q", concurrency=1, ignore_stop=True), "run": client.runner(name="r", ignore_stop=True),
               "local job": client.schedule_local(name="local", every=1, announce=True, ignore_stop=True)}
    node.deliver(delivery("1.1"), run_delivery("0.1", "job", "r"))
    items = {kind: source.take() for kind, source in sources.items()}
    stops = {kind: item.begin("await_stop") for kind, item in items.items()}
    losses = {kind: hold.begin("await_lost") for kind, hold in zip(("lock", "leadership"), holds)}
    began, ending = time.monotonic(), begin_end(node, client, end, drain)
    for hold in holds:
        hold.await_ending()
    for kind, item in items.items():
        stops[kind].take()
        item.finish(outcome="done")
    for waiting in (*losses.values(), ending):
        waiting.take()
    equal([kind for kind, signal in (stops | losses).items() if signal.arrived - began < drain], [])


@rule("Stop work by one deadline", "Locks and leaderships get the caller's time although no handler runs", ENDS)
def only_holds(node: ScriptedNode, end: str) -> None:
    client = node.connect()
    holds = acquire(node, client)
    ending = begin_end(node, client, end, 600)
    for hold in holds:
        hold.await_ending()
        await_polls(node, 2)
        equal((hold.held(), ending.empty()), (True, True))
        hold.release(strict=True)
    ending.take()


# Python has no way to ask a bound function to stop.
@rule("Stop work by one deadline", "Bound work gets the caller's time", DEADLINES, slow=True, unsupported=("Python",))
def bound_deadline(node: ScriptedNode, case: tuple[str, int, int]) -> None:
    end, grace, drain = case
    client = node.connect(grace=grace, drain_delay=0)
    client.register()
    running = client.begin("run_bound", until_stop=True)
    client.take()
    began, ending = time.monotonic(), begin_end(node, client, end, drain)
    equal((running.take(), ending.take(), running.arrived - began >= drain), (None, None, True))


@rule("Stop work by one deadline", "After the deadline, the client keeps its session, work and polls, and logs what it waits for", ENDS, slow=True)
def outlasting(node: ScriptedNode, end: str) -> None:
    session = next(NUMBERS)
    name = f"outlasting.{session}"
    node.grant |= {"id": session, "ttl_ms": 12_000}
    client = node.connect()
    holds = acquire(node, client)
    worker, runner = client.work(name=name, concurrency=1, ignore_stop=True), client.runner(name="r", ignore_stop=True)
    node.deliver(delivery("17.1", name, 17), run_delivery("0.1", name, "r"))
    items, ending = [worker.take(), runner.take()], begin_end(node, client, end, 0)
    eventually(lambda: bool(client.logged(containing=name)))
    node.wait(RENEW, count=len(node.seen(RENEW)) + 1)
    await_polls(node, 4)
    [warning] = client.logged(containing=name)
    equal([part for part in (f"entry 17 of queue {name}", f"run of job {name}", f"coterie instance revoke {session}") if part not in warning], [])
    equal(([item.stopped() for item in items], node.results(), node.seen(CLOSE)), ([True, True], {}, []))
    if end == "close":
        equal(([hold.held() for hold in holds], node.seen(RELEASE), ending.empty()), ([True, True], [], True))
    else:
        eventually(lambda: sorted(node.distinct(RELEASE, "request")), equals(["1", "2"]))
    for item in items:
        item.finish(outcome="done")
    ending.take()
    eventually(node.results, equals({"17.1": "done", "0.1": "done"}))
    if end == "close":
        equal(node.wait(CLOSE).json["started"], [])


@rule("Stop work by one deadline", "The caller's time also applies to a worker that is already closing")
def closing_worker(node: ScriptedNode) -> None:
    client = node.connect(grace=600)
    worker = client.work(name="q", concurrency=1)
    node.publish(11, work="a")
    task = worker.take()
    worker.begin("close")
    node.wait(REGISTER, concurrency="0")
    closing = client.begin("close", drain=0)
    task.await_stop()
    task.finish(outcome="done")
    closing.take()


@rule("Stop work by one deadline", "The warning names about ten items, and counts the rest")
def many_outlasting(node: ScriptedNode) -> None:
    client, name, count = node.connect(), "crowded", 47
    worker = client.work(name=name, concurrency=count, ignore_stop=True)
    node.deliver(*(delivery(f"{entry}.1", name, entry) for entry in range(101, 101 + count)))
    tasks, closing = worker.take(count), client.begin("close", drain=0)
    eventually(lambda: bool(client.logged(containing=name)))
    warning = client.logged(containing=name)[0]
    named = warning.count(f" of queue {name}")
    assert 1 <= named <= 12 and re.search(rf"\b{count - named}\b", warning), warning
    for task in tasks:
        task.finish(outcome="done")
    closing.take()


@rule("Handler timeouts", "A timeout is logged once, and a cancellation is not")
def timeout_logged(node: ScriptedNode) -> None:
    client, name = node.connect(), "sluggish"
    worker = client.work(name=name, concurrency=2, ignore_stop=True)
    node.deliver(delivery("17.1", name, 17), delivery("18.1", name, 18))
    tasks = worker.take(2)
    for index in (11, 12):
        node.publish(index, stop=["17.1", "18.1"], timed_out=["17.1"])
    for task in tasks:
        task.await_stop()
        task.finish(outcome="done")
    worker.close()
    eventually(lambda: [f"entry 17 of queue {name}" in line and "timed out" in line for line in client.logged(containing=name)], equals([True]))


@rule("Handler timeouts", "A poll confirms the stop request, even after the worker has unregistered", {"worker": False, "client": True})
def timeout_confirmed(node: ScriptedNode, closes_client: bool) -> None:
    client = node.connect(grace=600)
    worker = client.work(name="q", concurrency=1, ignore_stop=True)
    node.publish(11, work="a")
    task, closing = worker.take(), client.begin("close", drain=600) if closes_client else worker.begin("close")
    node.wait(REGISTER, concurrency="0")
    await_polls(node, 2)
    equal(node.publish(30, stop=["a"], timed_out=["a"]).json["after"], 30)
    task.await_stop()
    task.finish(outcome="done")
    closing.take()


@rule("Overdue work", "A removed job's run is requeued, and an abandoned run does not delay the next one")
def abandoned_run(node: ScriptedNode) -> None:
    client = node.connect()
    runner = client.runner(name="r", concurrency=2, ignore_stop=True)
    node.deliver(run_delivery("0.1", "job", "r"))
    hung = runner.take()
    node.publish(11, stop=["0.1"])
    node.deliver(run_delivery("0.9", "removed", ""))
    equal((node.wait_result("0.9"), hung.stopped()), ("requeue", True))
    node.deliver(run_delivery("0.2", "job", "r"))
    runner.take().finish(outcome="done")
    equal((node.wait_result("0.2"), "0.1" in node.results()), ("done", False))
    hung.finish(outcome="done")
    equal((node.wait_result("0.1"), node.seen(CLOSE)), ("done", []))
