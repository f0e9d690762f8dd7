"""A handler occupies its slot until it returns, however its delivery or session ends, and blocks no other slot."""

from collections.abc import Callable

from expect import equal, equals
from protocol.sessionless import run_line, work_line
from protocol.stopping import await_polls, begin_end
from protocol.streams import READY
from protocol.workers import CURSOR, serve_journal
from remote import Remote
from rules import rule
from scripted_node import REGISTER, RENEW, RESULTS, RUN_RESULT, ScriptedNode, delivery, run_delivery
from waiting import eventually
from wire import FOREVER_MS, Reply, drop, hold, ok, refuse, stream, when

SECTION, OFFER, WITHDRAW, LOCAL = "Count occupied slots", "PUT session/runners", "DELETE session/runners", "POST work/jobs"
HUNG = "0.1"  # This is the ticket of the delivery whose handler hangs.


class Application:
    """A client with a healthy worker, which shows when the client has resumed its work in the second session."""

    def __init__(self, node: ScriptedNode, **options: object) -> None:
        self.node, self.client = node, node.connect(instance="one", **options)
        self.healthy = self.client.work(name="healthy", concurrency=1)

    def await_second_session(self) -> None:
        self.node.wait(REGISTER, name="healthy", handle="h2")
        await_polls(self.node, 2)

    def revoke(self) -> None:
        self.node.end_session("h1")
        self.await_second_session()

    def refuse_result(self) -> None:
        self.node.on(RESULTS, when(lambda request: request.handle == "h1", refuse("not_allowed"), ok()))
        self.node.deliver(delivery("refused", "healthy"))
        self.healthy.take().finish(outcome="done")
        self.await_second_session()

    def cancel(self) -> None:
        self.node.publish(12, stop=[HUNG])
        self.revoke()

    def time_out(self) -> None:
        self.node.publish(12, stop=[HUNG], timed_out=[HUNG])
        self.revoke()

    def drain(self) -> None:
        begin_end(self.node, self.client, "passivate", 0).take()
        self.node.publish(21)
        self.revoke()


# Each case has the way in which the first session ends, and whether Python uses asyncio.
Ending = tuple[Callable[[Application], None], bool]
SESSION_ENDINGS = {"revoked": (Application.revoke, False), "asynchronous": (Application.revoke, True), "refused result": (Application.refuse_result, False)}
RUN_ENDINGS = SESSION_ENDINGS | {"cancelled": (Application.cancel, False), "drained": (Application.drain, False)}
ENTRY_ENDINGS = RUN_ENDINGS | {"timed out": (Application.time_out, False)}


def offered(node: ScriptedNode, queue: str, handle: str = "h2") -> list[str]:
    return [slots for slots in node.distinct(REGISTER, "concurrency", name=queue, handle=handle) if slots != "0"]


def hang_run(node: ScriptedNode, client: Remote, threads: int) -> tuple[Remote, Remote]:
    runner = client.runner(name="r", concurrency=threads, ignore_stop=True)
    node.deliver(run_delivery(HUNG, "job", "r"))
    return runner, runner.take()


def complete_run(node: ScriptedNode, runner: Remote) -> None:
    node.deliver(run_delivery("0.7", "job", "r"))
    runner.take().finish(outcome="done")
    equal(node.wait_result("0.7"), "done")


@rule(SECTION, "A worker offers only its free slots to the next session, and the others when their handlers return", ENTRY_ENDINGS)
def worker(node: ScriptedNode, ending: Ending) -> None:
    end, asynchronous = ending
    application = Application(node, asynchronous=asynchronous)
    wide, full = (application.client.work(name=name, concurrency=slots, ignore_stop=True) for name, slots in (("wide", 3), ("full", 1)))
    node.deliver(delivery(HUNG, "wide"), delivery("b", "full"))
    hung = [wide.take(), full.take()]
    end(application)
    node.wait(REGISTER, name="wide", handle="h2")
    equal((offered(node, "wide", "h1"), offered(node, "wide"), offered(node, "full")), (["3"], ["2"], []))
    node.deliver(delivery("c", "wide"), delivery("d", "wide"))
    for task in wide.take(2) + hung:
        task.finish(outcome="done")
    eventually(lambda: (offered(node, "wide"), offered(node, "full")), equals((["2", "3"], ["1"])))


@rule(SECTION, "A slot stays occupied after the client has let its session expire", slow=True, timing=True)
def expired_session(node: ScriptedNode) -> None:
    node.grant |= {"ttl_ms": 6000, "valid_ms": 6000}
    worker = node.connect().work(name="q", concurrency=2, ignore_stop=True)
    node.deliver(delivery(HUNG))
    hung = worker.take()
    node.on(RENEW, when(lambda request: request.handle == "h1", hold, node.renew))
    node.grant |= {"ttl_ms": FOREVER_MS, "valid_ms": FOREVER_MS}
    equal(node.wait(REGISTER, handle="h2").concurrency, "1")
    hung.finish(outcome="done")
    node.wait(REGISTER, handle="h2", concurrency="2")


@rule(SECTION, "The handlers of all earlier sessions count")
def several_sessions(node: ScriptedNode) -> None:
    worker, hung = node.connect().work(name="q", concurrency=3, ignore_stop=True), []
    for session in (1, 2):
        node.deliver(delivery(str(session)))
        hung.append(worker.take())
        node.end_session(f"h{session}")
        equal(node.wait(REGISTER, handle=f"h{session + 1}").concurrency, str(3 - session))
    for task, slots in zip(hung, "23"):
        task.finish(outcome="done")
        node.wait(REGISTER, handle="h3", concurrency=slots)


# A Python worker runs in the application's threads, and waits only for items that it can still report.
@rule(SECTION, "Closing a worker waits for the handler of an earlier session", unsupported=("Python",))
def closed_worker(node: ScriptedNode) -> None:
    application = Application(node)
    worker = application.client.work(name="q", concurrency=2, ignore_stop=True)
    node.deliver(delivery(HUNG))
    hung = worker.take()
    application.revoke()
    node.wait(REGISTER, name="q", handle="h2")
    closing = worker.begin("close")
    node.wait(REGISTER, name="q", handle="h2", concurrency="0")
    node.publish(30)
    await_polls(node, 1)
    assert closing.empty()
    hung.finish(outcome="done")
    closing.take()


@rule(SECTION, "A runner with a free slot continues in the next session", RUN_ENDINGS)
def free_runner(node: ScriptedNode, ending: Ending) -> None:
    end, asynchronous = ending
    application = Application(node, asynchronous=asynchronous, job_concurrency=2)
    runner, hung = hang_run(node, application.client, 2)
    end(application)
    node.wait(OFFER, handle="h2")
    node.deliver(run_delivery("0.2", "second", "r"), run_delivery("0.3", "third", "r"))
    running = runner.take()
    node.publish(30)
    assert runner.events.empty()
    running.finish(outcome="done")
    runner.take().finish(outcome="done")
    equal((node.wait_result("0.2"), node.wait_result("0.3"), node.seen(WITHDRAW, handle="h2")), ("done", "done", []))
    hung.finish(outcome="done")


@rule(SECTION, "A runner without a free slot registers in the next session, and reports its handler until that returns", RUN_ENDINGS)
def full_runner(node: ScriptedNode, ending: Ending) -> None:
    end, asynchronous = ending
    application = Application(node, asynchronous=asynchronous, job_concurrency=1)
    runner, hung = hang_run(node, application.client, 1)
    end(application)
    equal(node.wait(OFFER, handle="h2").hung, "1")
    hung.finish(outcome="done")
    node.wait(OFFER, handle="h2", hung=None)
    complete_run(node, runner)
    equal(len(node.distinct(OFFER, "number", handle="h2")), 2)


@rule(SECTION, "A runner that a hung run has filled stays registered, keeps its local jobs and requeues runs")
def requeued_runs(node: ScriptedNode) -> None:
    node.on(LOCAL, stream(READY))
    application = Application(node, job_concurrency=1)
    runner, hung = hang_run(node, application.client, 1)
    node.deliver(run_delivery("0.2", "other", "r"))
    node.publish(11, stop=[HUNG])
    await_polls(node, 1)
    equal(node.results(), {})
    application.revoke()
    node.wait(OFFER, handle="h2", hung="1")
    node.deliver(run_delivery("0.3", "other", "r"))
    equal((node.wait_result("0.3"), runner.events.empty(), node.seen(WITHDRAW, handle="h2")), ("requeue", True, []))
    # A client may keep its stream of local jobs, or end it with a result and open another.
    node.until(lambda: len(node.seen(LOCAL)) > len(node.seen("POST results")) and node.seen(LOCAL)[-1].is_connected, "a stream of local jobs")
    hung.finish(outcome="done")


def hang_local_run(node: ScriptedNode, reply: Reply) -> Remote:
    """Cuts the stream of a local run while a run of the cluster waits for its slot. `reply` answers the registration that follows."""
    node.on(LOCAL, stream(READY, run_line("w.1")))
    hung = node.connect().runner(name="r", ignore_stop=True).take()
    node.deliver(run_delivery("0.2", "other", "r"))
    node.publish(11)
    node.on(OFFER, reply)
    node.on(LOCAL, hold)
    drop(node.wait(LOCAL))
    node.wait(OFFER, hung="1")
    return hung


# Only Python's local runs occupy the slots of their runner.
@rule(SECTION, "A runner reports a lost stream's run as hung before it requeues a run", unsupported=("TypeScript", "Java"))
def hung_before_requeue(node: ScriptedNode) -> None:
    hung = hang_local_run(node, hold)
    node.publish(12)
    equal(node.seen(RUN_RESULT), [])
    node.on(OFFER, ok())
    equal((node.wait_result("0.2"), node.seen(WITHDRAW)), ("requeue", []))
    hung.finish(outcome="done")


@rule(SECTION, "A runner requeues a run even if a passive node refuses its registration", timing=True, unsupported=("TypeScript", "Java"))
def refused_update(node: ScriptedNode) -> None:
    hung = hang_local_run(node, refuse("passive"))
    equal(node.wait_result("0.2"), "requeue")
    node.wait(OFFER, hung="1", count=len(node.seen(OFFER, hung="1")) + 1)
    hung.finish(outcome="done")


@rule(SECTION, "A hung run counts for all runners that share job_concurrency, and in Python only for its own", {"limited": 2, "unlimited": None})
def shared_slots(node: ScriptedNode, limit: int | None) -> None:
    client = node.connect(job_concurrency=limit)
    client.runner(name="other")
    _, hung = hang_run(node, client, 1)
    node.end_session("h1")
    offers = [node.wait(OFFER, handle="h2", name=name) for name in ("r", "other")]
    expected = [("1", "1"), ("1", None)] if node.driver.language == "Python" else [(None, "1" if limit else None)] * 2
    equal([(offer.slots, offer.hung) for offer in offers], expected)
    hung.finish(outcome="done")


@rule(SECTION, "Without a session, a runner whose threads are hung reconnects, requeues runs, and lets local ones wait", unsupported=("TypeScript", "Java"))
def full_stream(node: ScriptedNode) -> None:
    route, local = "POST work/jobs", {"type": "work", "ticket": "w.2", "run": run_line("")["run"]}
    node.on(route, stream(READY, run_line("w.1")))
    runner = node.connect(sessions=False).runner(name="r", ignore_stop=True)
    hung = runner.take()
    node.on(route, stream(READY, local, run_line("w.3")))
    for request in node.seen(route):
        drop(request)
    equal(node.wait_result("w.3"), "requeue")
    hung.finish(outcome="done")
    runner.take().finish(outcome="done")
    equal(node.wait_result("w.2"), "done")


@rule(SECTION, "A consumer takes its cursor in the next session only when its handler returns", SESSION_ENDINGS)
def consumer(node: ScriptedNode, ending: Ending) -> None:
    end, asynchronous = ending
    serve_journal(node, 4)
    application = Application(node, asynchronous=asynchronous)
    worker = application.client.process(name="j", consumer="c", limit=9, ignore_stop=True)
    hung = worker.take()
    end(application)
    equal(node.seen(CURSOR, handle="h2"), [])
    hung.finish(outcome="done")
    worker.take().finish(outcome="done")
    node.wait("PUT session/cursors", handle="h2", position="4")


@rule(SECTION, "Without a session, a worker replaces a lost stream only if it has a free slot")
def lost_stream(node: ScriptedNode) -> None:
    route, client = "POST work/queues", node.connect(sessions=False)
    node.on(route, stream(READY, work_line(**delivery("w.1"))))
    hung = [client.work(name=name, concurrency=slots, ignore_stop=True).take() for name, slots in (("full", 1), ("wide", 2))]
    node.on(route, stream(READY, then=drop))
    lost = node.seen(route)
    for request in lost:
        drop(request)
    node.wait(route, lambda request: request not in lost, count=3, name="wide")
    equal(node.seen(route, lambda request: request not in lost, name="full"), [])
    for task in hung:
        task.finish(outcome="done")
    node.wait(route, lambda request: request not in lost, name="full")


@rule(SECTION, "A hung run of a node's local job does not keep its runner from the next session")
def local_run(node: ScriptedNode) -> None:
    node.on(LOCAL, stream(READY, run_line("w.1")))
    runner = node.connect().runner(name="r", concurrency=2, ignore_stop=True)
    hung = runner.take()
    node.on(LOCAL, hold)
    node.end_session("h1")
    node.wait(OFFER, handle="h2")
    complete_run(node, runner)
    hung.finish(outcome="done")
