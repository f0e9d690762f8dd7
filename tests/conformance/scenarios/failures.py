"""Attempts, postponements, duplicates, failures of queue entries and runs, the condition that a key exists, and middleware."""

from catalog import scenario
from expect import TIMEOUT, equal, equals, fails
from scenarios.basics import trigger_job
from scenarios.queues import HOUR, both_modes, pick
from testbed import Testbed
from waiting import eventually


@scenario("Queues", "A dead letter has its failure and the history of its attempts", timing=True)
def history(bed: Testbed) -> None:
    for client, name in both_modes(bed, "explained"):
        entry = client.add(name=name, message="doomed", attempts=2)
        worker = client.work(name=name, concurrency=1)
        worker.take().finish(outcome="retry", reason="busy")
        worker.take().finish(outcome="throw", reason="fetch fäiled", cause="connection refused")
        status = client.wait(name=name, entry=entry, timeout=TIMEOUT)
        equal((status["state"], status), ("dead", client.entry(name=name, entry=entry)))
        failure, attempts = status["failure"], status["history"]
        equal((failure["message"], [cause["message"] for cause in failure["causes"]]), ("fetch fäiled", ["connection refused"]))
        assert "fetch fäiled" in status["error"] and all(one["type"] and "driver." in one["stack"].lower() for one in (failure, *failure["causes"]))
        equal([pick(one, "attempt", "outcome", "worker", "error") for one in attempts],
              [[1, "failed", status["worker"], "busy"], [2, "failed", status["worker"], status["error"]]])
        equal(attempts[1]["failure"], failure)
        equal([client.entries(name=name, search=text) for text in ("Connection REFUSED", "busy", "driver.")], [[entry], [], []])

        entry = client.add(name=name, message="verbose", attempts=1)
        worker.take().finish(outcome="throw", reason="😀" * 100_000, cause="\x01" * 100_000)
        status = client.wait(name=name, entry=entry, timeout=TIMEOUT)
        equal((status["state"], status["failure"]["message"][:3], len(status["history"])), ("dead", "😀" * 3, 1))


@scenario("Jobs", "A failed run has its stack and causes as its output", timing=True)
def failed_run(bed: Testbed) -> None:
    for client, name in both_modes(bed, "crashing"):
        runner = client.runner(name=name)
        trigger_job(client, name, name)
        runner.take().finish(outcome="throw", reason="fetch fäiled", cause="connection refused")
        eventually(lambda: client.history(name=name), equals(["failed"]))
        raised, cause = bed.http("a", "GET", f"output/{name}")["output"].split("\ncaused by ")
        assert "fetch fäiled" in raised and "connection refused" in cause and all("driver." in part.lower() for part in (raised, cause))


@scenario("Queues", "An add can report that its key was in use")
def duplicates(bed: Testbed) -> None:
    for client, name in both_modes(bed, "duplicated"):
        first, is_duplicate = client.add_if_absent(name=name, message="first", key="k")
        equal((is_duplicate, client.add_if_absent(name=name, message="second", key="k")), (False, [first, True]))
        client.release_key(name=name, key="k")
        third, is_duplicate = client.add_if_absent(name=name, message="third", key="k")
        equal((is_duplicate, client.entries(name=name)), (False, [first, third]))


@scenario("Queues", "A postponed entry keeps its attempt and its place in its group", timing=True)
def postponement(bed: Testbed) -> None:
    for client, name in both_modes(bed, "postponed"):
        first, second = (client.add(name=name, message=message, group="g", attempts=1) for message in "12")
        worker = client.work(name=name, concurrency=2)
        worker.take().finish(outcome="postpone", delay=HOUR, reason="rate limit")
        eventually(lambda: pick(client.entry(name=name, entry=first), "state", "error", "failure", "history"), equals(["delayed", "rate limit", None, []]))
        equal(client.entry(name=name, entry=second)["state"], "blocked")
        assert client.retry_now(name=name, entry=first)
        for message in "12":
            task = worker.take()
            equal((task.message, task.attempt), (message, 1))
            task.finish(outcome="done")


@scenario("Key-value", "A transaction can require that a key exists")
def existence(bed: Testbed) -> None:
    for client, name in both_modes(bed, "existing"):
        with fails("other_revision"):
            client.commit(puts={name: "created"}, if_exists=name)
        equal(client.get(key=name), None)
        client.put(key=name, value="")
        ids = client.commit(puts={name: "updated"}, if_exists=name, enqueue=[[name, "committed"]], attempts=3)["enqueued"]
        ids += client.add_all(name=name, messages=["batched"], attempts=4)
        equal((client.get(key=name), [bed.http("a", "GET", f"entry/{name}", id=str(id))["attempts"] for id in ids]), ("updated", [3, 4]))


@scenario("Queues", "Middleware surrounds every add and every handler")
def middleware(bed: Testbed) -> None:
    client, name = bed.connect(middleware=["outer", "inner"]), "wrapped"
    client.add(name=name, message="single", attempts=1)
    client.add_all(name=name, messages=["batched"])
    client.commit(puts={}, enqueue=[[name, "committed"]])
    worker = client.work(name=name, concurrency=1)
    for message, outcome, seen in (("single", "throw", "threw"), ("batched", "done", "returned"), ("committed", "done", "returned")):
        task = worker.take()
        equal((task.message, client.take(2)), (f"{message} outer inner", [["outer", "entered"], ["inner", "entered"]]))
        task.finish(outcome=outcome, reason="broken", cause="worn")
        equal(client.take(2), [["inner", seen], ["outer", seen]])
