"""Applications that hold one of everything, and the failures that both the scenarios and the long trials put them through."""

import collections
import signal
import time
from typing import Any

from expect import equal, equals, fails
from remote import Inbox, Remote
from testbed import Testbed
from waiting import eventually

CALLS_IN_FLIGHT = 8  # per application


def trigger_job(client: Remote, name: str, runner: str, **options: Any) -> None:
    """Creates a job that is not due during the test, and runs it once."""
    client.schedule(name=name, runner=runner, cron="0 0 0 1 1 ? 2099", **options)
    client.run_job(name=name)


class Application:
    """A client with a lock, a leadership, an ephemeral key, a running queue task and a running job."""

    def __init__(self, client: Remote, name: str) -> None:
        self.client, self.name = client, name
        self.sums: list[int] = []
        self.lock = client.lock(name=name)
        self.term = client.campaign(name=f"{name}.leader", label="first")
        client.put(key=f"{name}/alive", value="yes", ephemeral=True)
        # The spare slots would receive a duplicate delivery.
        self.worker, self.runner = client.work(name=name, concurrency=2), client.runner(name=name, concurrency=2)
        client.add(name=name, message="long")
        trigger_job(client, name, name)
        self.task, self.run = self.worker.take(), self.runner.take()

    def expect_intact(self) -> None:
        equal([self.lock.held(), self.term.held(), self.task.stopped(), self.run.stopped()], [True, True, False, False])
        equal(self.client.get(key=f"{self.name}/alive"), "yes")

    def end_handlers(self) -> None:
        self.task.finish(outcome="done")
        self.run.finish(outcome="done")

    def complete(self, bed: Testbed, increments: int) -> None:
        """Checks that nothing was lost or repeated, and finishes the work."""
        self.expect_intact()
        equal([holder["fence"] for holder in bed.http("a", "GET", f"locks/{self.name}")["holders"]], [self.lock.fence])
        equal(bed.http("a", "GET", f"elections/{self.name}.leader")["fence"], self.term.fence)
        equal(self.client.get(key=f"{self.name}/counter"), str(increments))
        equal(set(self.sums) ^ set(range(1, increments + 1)), set())
        self.end_handlers()
        eventually(lambda: bed.http("a", "GET", f"queues/{self.name}")["totals"], equals({"added": 1, "done": 1, "failed": 0, "expired": 0}))
        eventually(lambda: self.client.history(name=self.name), equals(["success"]))
        assert self.worker.events.empty() and self.runner.events.empty(), "work was delivered twice"
        self.lock.release()
        self.term.release()


class Counters:
    """Increments the counter of each application with concurrent writes that its lock fences."""

    def __init__(self, applications: list[Application]) -> None:
        self.applications = applications
        self.calls: collections.deque[tuple[Application, Inbox]] = collections.deque()

    def increment(self, count: int, seconds: float = 0) -> None:
        """Spreads the calls over at least `seconds`, and returns while the last ones are in flight."""
        began = time.monotonic()
        for number in range(1, count + 1):
            time.sleep(max(0, began + seconds * number / count - time.monotonic()))
            self.drain((CALLS_IN_FLIGHT - 1) * len(self.applications))
            self.calls += [(one, one.client.begin("increment", key=f"{one.name}/counter", guard=one.lock)) for one in self.applications]

    def drain(self, remaining: int = 0) -> None:
        while len(self.calls) > remaining:
            application, call = self.calls.popleft()
            application.sums.append(call.take())


def survive(bed: Testbed, applications: list[Application], fault: str, node: str, increments: int, seconds: float = 0) -> None:
    """Injects the fault during a burst of increments. The remaining increments take at least `seconds`, first without the node and then as it returns."""
    counters, quarter = Counters(applications), increments // 4
    counters.increment(quarter)
    bed.inject(fault, node)
    counters.increment(quarter, seconds * 0.4)
    bed.await_fault(node)
    counters.increment(quarter, seconds * 0.4)
    counters.drain()
    for application in applications:
        application.expect_intact()
    bed.repair(node)
    counters.increment(increments - 3 * quarter, seconds * 0.2)
    counters.drain()
    bed.await_nodes()


class Successor:
    """A second client that waits for everything that an application holds."""

    def __init__(self, client: Remote, former: Application) -> None:
        self.client, self.former, name = client, former, former.name
        self.watch = client.watch(prefix=f"{name}/alive")
        equal(self.watch.take(3), [["reset"], ["put", f"{name}/alive", "yes"], ["listed"]])
        self.worker, self.runner = client.work(name=name, concurrency=1), client.runner(name=name)
        self.inboxes = {"lock": client.begin("lock", name=name), "leadership": client.begin("campaign", name=f"{name}.leader", label="second"),
                        "queue entry": self.worker.events, "job run": self.runner.events, "ephemeral key": self.watch.events}
        eventually(lambda: client.waiters(name=name), equals(1))
        assert all(inbox.empty() for inbox in self.inboxes.values()), "the application lost something while it was healthy"

    def take_over(self) -> None:
        """Waits until everything has arrived with a higher fencing token, finishes the work, and closes the workers."""
        former = self.former
        lock, term, task, run, change = (inbox.take() for inbox in self.inboxes.values())
        for new, old in ((lock, former.lock), (term, former.term), (task, former.task), (run, former.run)):
            assert int(new.fence) > int(old.fence), (new.fence, old.fence)
        equal((task.message, run.job, change), ("long", former.name, ["removed", f"{former.name}/alive"]))
        for item, worker in ((task, self.worker), (run, self.runner)):
            item.finish(outcome="done")
            worker.close()


def expect_recovery(application: Application) -> None:
    """Checks that an application whose session has ended is fenced off, and that its workers continue in a new session."""
    client, name = application.client, application.name
    application.lock.await_lost()
    application.task.await_stop()
    application.run.await_stop()
    application.end_handlers()
    with fails("lock_lost"):
        client.put(key=f"{name}/late", value="", guard=application.lock)
    with fails("lock_lost"):
        application.lock.release()
    client.add(name=name, message="next")
    eventually(lambda: any(name in one["runners"] for one in client.instances(application="default")))
    trigger_job(client, f"{name}.next", name)
    application.task, application.run = application.worker.take(), application.runner.take()
    equal((application.task.message, application.run.job, client.get(key=f"{name}/alive")), ("next", f"{name}.next", None))
    application.end_handlers()


def freeze_applications(bed: Testbed, name: str, **options: Any) -> dict[str, dict[str, float]]:
    """Freezes one application per language until it has lost everything. Returns after how many seconds each loss was seen, by language."""
    successors, witnesses, frozen_at = {}, [], {}
    for language in bed.commands:
        own = f"{name}.{language.lower()}"
        healthy = bed.connect("bca", language=language, **options)
        witnesses.append(healthy.lock(name=f"{own}.witness"))  # This older session has the same TTL, so it survives only by renewals.
        driver = bed.spawn(language)
        successors[language] = Successor(healthy, Application(bed.connect("abc", driver=driver, **options), own))
        driver.process.send_signal(signal.SIGSTOP)
        frozen_at[language] = time.monotonic()
    for successor in successors.values():
        successor.take_over()
        # These requests wait in the pipe, so they race with the library's timers when the process wakes.
        checks = [hold.begin("held") for hold in (successor.former.lock, successor.former.term)]
        successor.former.client.driver.process.send_signal(signal.SIGCONT)
        equal([response.take() for response in checks], [False, False])
        expect_recovery(successor.former)
    assert all(witness.held() for witness in witnesses)
    return {language: {what: inbox.arrived - frozen_at[language] for what, inbox in one.inboxes.items()} for language, one in successors.items()}
