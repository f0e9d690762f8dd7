"""Every way in which work on a queue entry can end. docs/services/queues.md#how-work-ends has the same table."""

import dataclasses
import json
import math
import re
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from catalog import scenario
from expect import TIMEOUT, equal, equals
from remote import Remote
from scenarios.queues import HOUR, pick
from testbed import Testbed
from waiting import eventually, never

ATTEMPTS = 2
MAX_LOSSES = 5
SHORT_TTL = 10
REASON = "the disk is on fire"


@dataclasses.dataclass
class Run:
    task: Remote
    began: float
    ended: float = math.inf


class Trial:
    """One entry in a queue of its own, with the workers that receive it and a record of their runs."""

    def __init__(self, bed: Testbed, operator: Remote, name: str) -> None:
        self.bed, self.operator, self.name, self.entry = bed, operator, name, 0
        self.workers: list[Remote] = []
        self.runs: list[Run] = []
        bed.http("a", "PUT", f"queues/{name}", {"attempts": ATTEMPTS, "pause_ms": 1})
        operator.set_controls(name=name, result_ttl=HOUR, on_failure=f"{name}.failures")

    def add(self, **options: Any) -> None:
        self.entry = self.operator.add(name=self.name, message="", group="g", **options)

    def add_worker(self, **options: Any) -> Remote:
        """Returns a new client whose worker has a spare slot, so that nothing but the cluster prevents an overlap."""
        client = self.bed.connect(application=self.name, **options)
        self.workers.append(client.work(name=self.name, concurrency=2, ignore_stop=True))
        return client

    def start(self, **options: Any) -> tuple[Remote, Run]:
        """Returns a client that runs the entry while a second worker stands by."""
        client = self.add_worker(**options)
        self.add()
        run = self.next_run()
        self.add_worker(nodes="b")
        return client, run

    def has_new_run(self) -> bool:
        return any(not worker.events.empty() for worker in self.workers)

    def next_run(self) -> Run:
        eventually(self.has_new_run)
        worker = next(worker for worker in self.workers if not worker.events.empty())
        self.runs.append(Run(worker.take(), worker.events.arrived))
        return self.runs[-1]

    def finish(self, run: Run, outcome: str = "done") -> None:
        run.ended = time.monotonic()
        run.task.finish(outcome=outcome, reason=REASON, cause="heat", delay=1)

    def kill(self, client: Remote, run: Run | None) -> None:
        self.workers = [worker for worker in self.workers if worker.driver is not client.driver]
        if run:
            run.ended = time.monotonic()
        client.driver.kill()

    def set_timeout(self, seconds: int) -> None:
        """A timeout that is set late cannot pass before the scenario is ready for it, however loaded the machine is."""
        self.operator.set_controls(name=self.name, handler_timeout=seconds)

    def time_out(self, run: Run) -> None:
        self.set_timeout(1)
        run.task.await_stop()
        self.set_timeout(HOUR)

    def log(self) -> set[str]:
        """Returns the kinds of the messages about this queue, and any other such message itself."""
        entry = f"entry {self.entry} of queue {self.name}"
        kinds = {"exception": [REASON], "timeout": [entry, "timed out"], "waiting": [entry, "coterie instance revoke"],
                 "ended session": ["was closed or revoked"]}
        return {next((kind for kind, parts in kinds.items() if all(part in line for part in parts)), line)
                for line in self.operator.logged(containing=self.name)}

    def notice(self, status: dict[str, Any]) -> str | None:
        """Returns the cause in the entry's only failure notice. A notice is committed together with the final state."""
        target = f"{self.name}.failures"
        if not (notices := self.operator.entries(name=target)):
            return None
        task = self.operator.work(name=target, concurrency=1).take()
        fields = task.failure_notice()
        task.finish(outcome="done")
        equal((len(notices), pick(fields, "queue", "id", "group", "error")), (1, [self.name, self.entry, "g", status["error"] or ""]))
        equal(fields, json.loads(task.message))
        return str(fields["cause"])


def reports(trial: Trial, outcomes: list[str]) -> None:
    _, run = trial.start()
    for outcome in outcomes[:-1]:
        trial.finish(run, outcome)
        run = trial.next_run()
    trial.finish(run, outcomes[-1])


def timeout_obeyed(trial: Trial) -> None:
    _, run = trial.start()
    for attempt in range(1, ATTEMPTS + 1):
        trial.time_out(run)
        trial.finish(run)
        run = trial.next_run() if attempt < ATTEMPTS else run


def timeout_ignored(trial: Trial) -> None:
    _, run = trial.start()
    trial.time_out(run)
    retry = trial.next_run()
    trial.finish(run, "reject")
    trial.finish(retry)


def cancel(trial: Trial) -> None:
    _, run = trial.start()
    trial.operator.cancel(name=trial.name, entry=trial.entry)
    run.task.await_stop()
    trial.finish(run)


def expiry(trial: Trial) -> None:
    trial.add(expires=1)
    eventually(lambda: trial.bed.http("a", "GET", f"queues/{trial.name}")["oldest_ms"] > 2000)
    trial.add_worker()


def finished_in_time(trial: Trial, end: str) -> None:
    client, run = trial.start()
    hold = client.lock(name=trial.name)
    ending = client.begin(end, drain=HOUR)
    hold.await_ending()
    hold.release()
    assert not run.task.stopped()
    trial.finish(run)
    ending.take()


def stop_obeyed(trial: Trial, end: str) -> None:
    client, run = trial.start()
    ending = client.begin(end, drain=0)
    run.task.await_stop()
    trial.finish(run, "requeue")
    trial.finish(trial.next_run())
    ending.take()


def stop_ignored(trial: Trial, end: str) -> None:
    client, run = trial.start(session_ttl=SHORT_TTL)
    ending = client.begin(end, drain=0)
    run.task.await_stop()
    never(trial.has_new_run, SHORT_TTL + 3)  # A session that is no longer renewed would expire in this time.
    trial.finish(run)
    ending.take()


def revoked(trial: Trial, end: str) -> None:
    client, run = trial.start()
    ending = client.begin(end, drain=0)
    eventually(lambda: "waiting" in trial.log())
    [session] = re.findall(r"coterie instance revoke (\d+)", trial.operator.logged(containing=trial.name)[0])
    trial.bed.nodes.must("a", "instance", "revoke", session)
    redelivery = trial.next_run()
    trial.finish(run, "reject")
    trial.finish(redelivery)
    ending.take()


def killed(trial: Trial, times: int) -> None:
    trial.add()
    for _ in range(times):
        client = trial.add_worker(driver=trial.bed.spawn())
        trial.kill(client, trial.next_run())
    trial.add_worker()
    if times < MAX_LOSSES:
        trial.finish(trial.next_run())


def killed_with_timeout(trial: Trial, has_started: bool) -> None:
    """Over TCP, the session outlives its process for longer than the timeout and its grace period."""
    client = trial.add_worker(driver=trial.bed.spawn(), tcp=True, session_ttl=12)
    if has_started:
        trial.add()
    trial.kill(client, trial.next_run() if has_started else None)
    if not has_started:
        trial.add()
    trial.set_timeout(1)
    eventually(lambda: [one["outcome"] for one in trial.operator.entry(name=trial.name, entry=trial.entry)["history"]], equals(["lost"]))
    trial.set_timeout(HOUR)
    trial.add_worker()
    trial.finish(trial.next_run())


@dataclasses.dataclass(frozen=True)
class Ending:
    act: Callable[[Trial], None]
    attempts: list[int]  # This has the attempt number of each run.
    overlap: bool  # Only an opt-in allows it, which is a handler timeout or a revocation.
    state: str
    notice: str | None
    log: str | None
    optional_log: str | None = None  # Whether this message appears depends on the language or on the handler's speed.


ENDINGS = {
    "success": Ending(partial(reports, outcomes=["done"]), [1], False, "completed", None, None),
    "exception, then success": Ending(partial(reports, outcomes=["throw", "done"]), [1, 2], False, "completed", None, "exception"),
    "exception in every attempt": Ending(partial(reports, outcomes=["throw", "throw"]), [1, 2], False, "dead", "failed", "exception"),
    "reject": Ending(partial(reports, outcomes=["reject"]), [1], False, "dead", "rejected", None),
    "postpone": Ending(partial(reports, outcomes=["postpone", "done"]), [1, 1], False, "completed", None, None),
    "cancel": Ending(cancel, [1], False, "cancelled", None, None),
    "expiry": Ending(expiry, [], False, "expired", "expired", None),
    **{f"{label}, {case}": ending for label, end in (("drain", "passivate"), ("close", "close")) for case, ending in {
        "finished in time": Ending(partial(finished_in_time, end=end), [1], False, "completed", None, None),
        "stopped at the deadline": Ending(partial(stop_obeyed, end=end), [1, 1], False, "completed", None, None, "waiting"),
        "ignored and revoked": Ending(partial(revoked, end=end), [1, 1], True, "completed", None, "waiting", "ended session")}.items()},
    "kill": Ending(partial(killed, times=1), [1, 1], False, "completed", None, None),
    "kill in every run": Ending(partial(killed, times=MAX_LOSSES), [1] * MAX_LOSSES, False, "dead", "lost", None),
}
TIMED_ENDINGS = {
    "timeout in every attempt": Ending(timeout_obeyed, [1, 2], False, "dead", "timed_out", "timeout"),
    "timeout, ignored": Ending(timeout_ignored, [1, 2], True, "completed", None, "timeout"),
    "kill, with a short timeout": Ending(partial(killed_with_timeout, has_started=True), [1, 1], False, "completed", None, None),
    "kill before the start, with a short timeout": Ending(partial(killed_with_timeout, has_started=False), [1], False, "completed", None, None),
    "drain, ignored": Ending(partial(stop_ignored, end="passivate"), [1], False, "completed", None, "waiting"),
    "close, ignored": Ending(partial(stop_ignored, end="close"), [1], False, "completed", None, "waiting"),
}


def verify(trial: Trial, expected: Ending) -> None:
    expected.act(trial)
    waiting = trial.operator.begin("wait", name=trial.name, entry=trial.entry, timeout=TIMEOUT - 10)
    eventually(lambda: trial.has_new_run() or not waiting.empty())
    assert not trial.has_new_run(), f"the entry ran again after the attempts {[run.task.attempt for run in trial.runs]}"
    status = waiting.take()
    overlap = any(later.began < earlier.ended for earlier, later in zip(trial.runs, trial.runs[1:]))
    equal(([run.task.attempt for run in trial.runs], overlap, status["state"], trial.notice(status)),
          (expected.attempts, expected.overlap, expected.state, expected.notice))
    eventually(lambda: not expected.log or expected.log in trial.log())
    equal(trial.log() - {expected.log, expected.optional_log}, set())


def verify_all(bed: Testbed, endings: dict[str, Ending]) -> None:
    def run(number: int, label: str) -> str:
        try:
            verify(Trial(bed, operator, f"ending.{number:02}"), endings[label])
        except Exception:
            return f"\n{label}: {traceback.format_exc(-3)}"
        return ""

    operator = bed.connect("c")
    with ThreadPoolExecutor(len(endings)) as pool:
        failures = "".join(pool.map(run, range(len(endings)), endings))
    assert not failures, failures


@scenario("Queues", "Every ending has the documented runs, overlap, final state, failure notice and log")
def every_ending(bed: Testbed) -> None:
    verify_all(bed, ENDINGS)


@scenario("Queues", "The endings that depend on a grace period or a short TTL are as documented", timing=True)
def timed_endings(bed: Testbed) -> None:
    verify_all(bed, TIMED_ENDINGS)
