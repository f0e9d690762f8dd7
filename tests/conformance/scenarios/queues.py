"""Queue controls, results, timeouts and transactions. ../README.md describes the driver operations."""

from collections.abc import Iterator
from datetime import datetime, timedelta, timezone

from catalog import scenario
from expect import TIMEOUT, equal, equals, fails
from remote import Remote
from testbed import Testbed
from waiting import eventually

HOUR = 3600
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def both_modes(bed: Testbed, prefix: str) -> Iterator[tuple[Remote, str]]:
    """Yields a client with a session and one without, each with the name of a queue that keeps results.

    A pause of the machine can end the deliveries of the latter, so a scenario that has a worker needs `timing`.
    """
    for mode, client in (("session", bed.connect()), ("stream", bed.connect("b", sessions=False, session_ttl=None))):
        client.set_controls(name=f"{prefix}.{mode}", result_ttl=HOUR)
        yield client, f"{prefix}.{mode}"


def pick(status: dict[str, object], *fields: str) -> list[object]:
    return [status[field] for field in fields]


@scenario("Queues", "Pause, resume, and concurrency and rate limits")
def controls(bed: Testbed) -> None:
    client, name = bed.connect(), "controlled"
    client.pause(name=name)
    client.set_controls(name=name, max_concurrency=1, handler_timeout=HOUR, result_ttl=60)
    client.set_controls(name=name, rate_limit=2, rate_period=HOUR)
    worker = client.work(name=name, concurrency=3)
    for message in "123":
        client.add(name=name, message=message)
    equal(client.controls(name=name),
          {"paused": True, "max_concurrency": 1, "rate_limit": 2, "rate_period": HOUR, "handler_timeout": HOUR, "result_ttl": 60, "on_failure": ""})
    equal(client.workers(name=name), [[3, 0, 0]])
    changes = (lambda: client.resume(name=name), lambda: client.set_controls(name=name, max_concurrency=0),
               lambda: client.set_controls(name=name, rate_limit=0))
    for active, lift_restriction in enumerate(changes, 1):
        lift_restriction()
        equal(client.workers(name=name), [[3, active, 0]])
    for task in worker.take(3):
        task.finish(outcome="done")


@scenario("Queues", "Set, keep and clear the target of failure notices")
def failure_target(bed: Testbed) -> None:
    client, name, target = bed.connect(), "noticed", "noticed.failures"
    client.set_controls(name=name, on_failure=target)
    client.set_controls(name=name, result_ttl=HOUR)
    equal(client.controls(name=name)["on_failure"], target)
    with fails("bad_argument"):
        client.set_controls(name=target, on_failure=name)
    client.set_controls(name=name, on_failure="")
    equal(client.controls(name=name)["on_failure"], "")


@scenario("Queues", "A retry prefers another worker")
def retries(bed: Testbed) -> None:
    client, name = bed.connect(), "retried"
    healthy = client.work(name=name, concurrency=1)
    client.add(name=name, message="first")
    busy = healthy.take()
    broken = bed.connect().work(name=name, concurrency=2)
    entry = client.add(name=name, message="second")
    broken.take().finish(outcome="retry", reason="broken")
    # The retry waits for the busy worker, although the worker that failed is idle.
    eventually(lambda: pick(client.entry(name=name, entry=entry), "state", "error"), equals(["ready", "broken"]))
    busy.finish(outcome="done")
    task = healthy.take()
    equal((task.message, task.attempt, broken.events.empty()), ("second", 2, True))
    task.finish(outcome="done")


@scenario("Queues", "Search, retry, cancel and purge entries")
def entries(bed: Testbed) -> None:
    client, name = bed.connect(), "searched"
    dead = client.add(name=name, message="broken", key="dead")
    worker = client.work(name=name, concurrency=1)
    worker.take().finish(outcome="reject", reason="Disk & fan")
    worker.close()
    eventually(lambda: pick(client.entry(name=name, entry=dead), "state", "error"), equals(["dead", "Disk & fan"]))
    worker_name = bed.http("a", "GET", f"entry/{name}", id=str(dead))["worker"]
    assert worker_name
    equal(client.entry(name=name, entry=dead)["worker"], worker_name)
    delayed, later = (client.add(name=name, message="delayed", delay=HOUR, type="mail", key=key) for key in ("delayed", "later"))
    grouped = client.add(name=name, message="grouped", group="ä b")
    for selection, ids in (({}, [dead, delayed, later, grouped]), ({"states": ["dead", "ready"], "newest_first": True}, [grouped, dead]),
                           ({"failed": True}, [dead]), ({"search": "disk & F"}, [dead]), ({"type": "mail"}, [delayed, later]), ({"group": "ä b"}, [grouped])):
        equal(client.entries(name=name, **selection), ids)
    with fails("bad_argument"):
        client.purge(name=name, group="")
    equal([client.retry_all(name=name), client.retry_now(name=name, entry=delayed), client.retry_now(name=name, entry=delayed)], [1, True, False])
    equal(client.entries(name=name, states=["delayed"]), [later])
    equal([client.cancel(name=name, entry=grouped), client.cancel(name=name, entry=grouped), client.entry(name=name, entry=grouped)], [True, False, None])
    equal((client.cancel_all(name=name, type="mail"), client.add(name=name, message="", key="later")), (2, later))
    equal([client.release_key(name=name, key="later") for _ in range(2)], [True, False])
    equal(client.purge(name=name, release_keys=True), 1)
    assert all(client.add(name=name, message="", key=key) > grouped for key in ("dead", "later"))


@scenario("Queues", "Listings and bulk changes span many pages")
def pages(bed: Testbed) -> None:
    client, name, ids = bed.connect(), "paged", []
    for batch in range(3):
        added = [{"message": "", "key": f"{batch}/{number}"} for number in range(400)]
        ids += bed.http("a", "POST", f"queue-batches/{name}", {"entries": added})["ids"]
    equal(client.entries(name=name), ids)
    equal((client.purge(name=name), client.entries(name=name)), (len(ids), []))


@scenario("Queues", "Trace contexts of later versions are forwarded")
def later_traces(bed: Testbed) -> None:
    client, ids = bed.connect(), TRACE[2:-2]
    worker = client.work(name="traces", concurrency=1)
    forwarded = {f"cc{ids}0b-more": f"00{ids}01", f"cc{ids}0a-more": f"00{ids}00", f"cc{ids}0b": f"cc{ids}0b",
                 f"00{ids}01-more": None, f"cc{ids}01more": None, f"cc{ids}01-more,{TRACE}": None}
    for given, expected in forwarded.items():
        client.add(name="traces", message=given, traceparent=given)
        task = worker.take()
        equal((task.message, task.traceparent), (given, expected))
        task.finish(outcome="done")


@scenario("Queues", "A large message keeps its bytes, its options and its idempotency key", unsupported=("Python",))
def large_messages(bed: Testbed) -> None:
    """No header can carry the last two keys, which Python therefore refuses."""
    data = bytes(range(256)).hex() * 8
    options = {"type": "ä+ b&c=%41", "group": "g/..", "attempts": 7}
    for client, name in both_modes(bed, "large"):
        for key in ('"ä" k', " k", "k "):
            entry = client.add(name=name, hex=data, key=key, not_before="2020-01-01T00:00:00Z", **options)
            expected = {"message": data, "binary": True, "key": key, **options}
            equal(pick(bed.http("a", "GET", f"entry/{name}", id=str(entry)), *expected), list(expected.values()))
            for message in ("short", "long" * 1000):
                equal(client.add_if_absent(name=name, message=message, key=key), [entry, True])


@scenario("Queues", "Progress, results, trace context and binary messages", timing=True)
def results(bed: Testbed) -> None:
    for client, name in both_modes(bed, "results"):
        entry = client.add(name=name, hex="ff0080", traceparent=TRACE)
        waiting = client.begin("wait", name=name, entry=entry, timeout=TIMEOUT)
        worker = client.work(name=name, concurrency=1)
        task = worker.take()
        equal((task.hex, task.traceparent), ("ff0080", TRACE))
        for text in ("1 of 3", "2 of 3", "3 öf 3"):
            task.progress(text=text)
        eventually(lambda: pick(client.entry(name=name, entry=entry), "state", "progress"), equals(["active", "3 öf 3"]))
        with fails("timeout"):
            client.wait(name=name, entry=entry, timeout=0)
        with fails("not_found"):
            client.wait(name=name, entry=entry + 1000, timeout=TIMEOUT)
        largest = "ä" * (32 << 10)
        task.finish(outcome="done", result=largest)
        equal(pick(waiting.take(), "state", "result", "error"), ["completed", largest, None])

        entry = client.add(name=name, hex="ä".encode().hex())
        task = worker.take()
        equal((task.message, task.hex, task.traceparent), ("ä", "c3a4", None))
        task.finish(outcome="done", result="\x01" * (1 << 20))  # As JSON, this exceeds the size limit of a request.
        with fails("limit"):
            client.wait(name=name, entry=entry, timeout=TIMEOUT)
        status = client.entry(name=name, entry=entry)
        equal((pick(status, "state", "attempt", "result"), bool(status["error"])), (["completed", 1, ""], True))


def purge_while_active(client: Remote, name: str, worker: Remote) -> None:
    """A purge stops the handlers and ends the waits for its entries. A group stays blocked until its handler returns."""
    active, blocked = (client.add(name=name, message=message, group="purged") for message in "12")
    task = worker.take()
    waiting = client.begin("wait", name=name, entry=blocked, timeout=TIMEOUT)
    equal(client.purge(name=name, group="purged"), 2)
    with fails("not_found"):
        waiting.take()
    successor = client.add(name=name, message="3", group="purged")
    task.await_stop()
    equal(client.entry(name=name, entry=successor)["state"], "blocked")
    task.finish(outcome="done", result="late")
    worker.take().finish(outcome="done")
    equal([client.wait(name=name, entry=entry, timeout=TIMEOUT)["state"] for entry in (active, successor)], ["cancelled", "completed"])


@scenario("Queues", "Cancellation and timeouts stop only their own handler", timing=True)
def stops(bed: Testbed) -> None:
    for client, name in both_modes(bed, "stops"):
        bed.http("a", "PUT", f"queues/{name}", {"attempts": 1})
        worker = client.work(name=name, concurrency=3)
        client.add(name=name, message="bystander")
        bystander = worker.take()
        cancelled = client.add(name=name, message="cancelled", group="g")
        task = worker.take()
        slow = client.add(name=name, message="slow", group="g", handler_timeout=2)
        assert client.cancel(name=name, entry=cancelled)
        task.await_stop()
        equal([pick(client.entry(name=name, entry=entry), "state", "stopping") for entry in (cancelled, slow)], [["active", True], ["blocked", False]])
        with fails("lock_lost"):
            client.commit(puts={name: "late"}, complete=task, result="late")
        task.finish(outcome="done", result="late")
        equal(pick(client.wait(name=name, entry=cancelled, timeout=TIMEOUT), "state", "result"), ["cancelled", ""])

        task = worker.take()
        task.await_stop()
        task.finish(outcome="done", result="late")
        equal(pick(client.wait(name=name, entry=slow, timeout=TIMEOUT), "state", "error"), ["dead", "the handler timed out after 2000 ms"])
        eventually(lambda: client.workers(name=name), equals([[3, 1, 0]]))
        equal((bystander.stopped(), client.get(key=name)), (False, None))
        bystander.finish(outcome="done")
        purge_while_active(client, name, worker)


@scenario("Queues", "One transaction across keys, queues and journals", timing=True)
def transactions(bed: Testbed) -> None:
    for client, name in both_modes(bed, "atomic"):
        first, _ = (client.add(name=name, message=message) for message in "12")
        worker = client.work(name=name, concurrency=1)
        task = worker.take()
        equal(client.commit(puts={name: "started"}, if_current=task), {"enqueued": [], "appended": []})
        effects = {"enqueue": [[f"{name}.next", "a"], [f"{name}.next", "b"]], "append": [[name, "paid"]], "complete": task, "result": "receipt"}
        ids = client.commit(puts={name: "paid"}, **effects)
        with fails("lock_lost"):
            client.commit(puts={name: "paid twice"}, **effects)
        with fails("lock_lost"):
            client.commit(puts={name: "paid twice"}, if_current=task)
        equal((client.get(key=name), client.entries(name=f"{name}.next"), len(ids["enqueued"])), ("paid", ids["enqueued"], 2))
        equal([client.read(name=name, after=after) for after in (0, *ids["appended"])], [["paid"], []])
        assert worker.events.empty() and not task.stopped()
        task.finish(outcome="reject", reason="ignored")  # The outcome only frees the handler's slot.
        worker.take().finish(outcome="done")
        equal(pick(client.entry(name=name, entry=first), "state", "result", "error"), ["completed", "receipt", None])


@scenario("Queues", "Entries with an absolute start time")
def start_times(bed: Testbed) -> None:
    client, text = bed.connect(), (datetime.now(timezone.utc) + timedelta(days=1)).strftime("%Y-%m-%dT%H:%M:%S.125Z")
    ids = [client.add(name="timed", message="single", not_before=text), *client.add_all(name="timed", messages=["1", "2"], not_before=text),
           *client.commit(puts={}, enqueue=[["timed", "committed"]], not_before=text)["enqueued"]]
    entries = [bed.http("a", "GET", "entry/timed", id=str(id)) for id in ids]
    equal([(entry["state"], entry["due"]) for entry in entries], [("delayed", text)] * 4)
    client.add(name="timed", message="overdue", not_before="2020-01-01T00:00:00.000Z")
    task = client.work(name="timed", concurrency=1).take()
    equal(task.message, "overdue")
    task.finish(outcome="done")
