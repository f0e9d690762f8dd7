"""A process keeps no more objects, threads or descriptors after many failures than after one."""

import collections
import itertools
import os
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from catalog import scenario
from expect import NO_EFFECT, CallError, equal, fails
from relay import Relay
from remote import Remote
from scenarios.indexes import history_start
from scenarios.lasting import Handles
from testbed import Testbed
from waiting import eventually

STEP, MIN_CYCLES, MAX_CYCLES = 3, 10, 40
STABLE_CONNECTION = 1.0  # A client resets its backoff after a connection has lasted for this many seconds.
MAX_BACKOFF = 2.0  # Background retries are at most this many seconds apart.

Repeat = Callable[[range], None]  # It runs the cycles with these numbers.


class Subject:
    """An application process with a handle of each kind, which reaches its node through a relay."""

    def __init__(self, bed: Testbed, name: str, asynchronous: bool) -> None:
        self.bed, self.name, self.asynchronous = bed, name, asynchronous
        self.driver, self.peer = bed.spawn(), bed.connect()
        self.relay = Relay(bed.folder / f"{name}.sock", bed.folder / "a/api.sock")

    def open_handles(self, **options: object) -> Handles:
        """Starts again under a new name if a pause of the machine exceeds the client's timeout."""
        def attempt() -> Handles | CallError:
            name, client = next(names), None
            try:
                client = self.bed.connect(driver=self.driver, addresses=[self.relay.address], application=name, instance="i",
                                          asynchronous=self.asynchronous, job_concurrency=1, **options)
                handles = Handles(client, self.peer, name)
                handles.local_job.close()  # Its history would grow to 100 runs.
                return handles
            except CallError as error:
                if client:
                    client.close()
                return error

        names = (f"{self.name}.{number}" for number in itertools.count())
        return eventually(attempt, lambda result: isinstance(result, Handles))

    def count(self) -> collections.Counter[str]:
        counts = collections.Counter(dict(self.driver.begin("count_objects").take()))
        for name, folder in ("threads", "task"), ("descriptors", "fd"):
            counts[name] = len(os.listdir(f"/proc/{self.driver.process.pid}/{folder}"))
        return counts


def session_of(handles: Handles) -> str:
    """Waits until the worker and the runner are registered, and returns their session."""
    found = eventually(lambda: handles.peer.instances(application=handles.name), lambda found: found and found[0]["queues"] and found[0]["runners"])
    return str(found[0]["session"])


def interrupt_work(handles: Handles, fault: Callable[[], object]) -> Repeat:
    """Each cycle injects the fault while all handlers are running, and ends when they run again."""
    def repeat(cycles: range) -> None:
        for cycle in cycles:
            fault()
            while running:
                running[-1].finish(outcome="done")
                running.pop().forget()
            peer.commit(puts={f"{name}/key": ""}, enqueue=[[name, ""]], append=[[name, ""]])
            running.append(handles.worker.take())
            stable = time.monotonic() + STABLE_CONNECTION
            peer.schedule(name=f"{name}.{cycle}", runner=name, cron="0 0 0 1 1 ? 2099", at_most_once=True)
            eventually(lambda: peer.begin("run_job", name=f"{name}.{cycle}").outcome() != "no_runner")
            running.extend(stream.take() for stream in (handles.runner, handles.consumer, handles.index))
            handles.cache.load(key="key")
            time.sleep(max(stable - time.monotonic(), 0))

    peer, name = handles.peer, handles.name
    running: list[Remote] = []
    return repeat


def time_out(handles: Handles, cycles: range) -> None:
    calls = [handles.client.begin(operation, name=f"{handles.name}.{cycle}", key="key", prefix="key", value="", message="", concurrency=1)
             for cycle in cycles for operation in ("get", "put", "lock", "add", "append", "publish", "watch", "work")]
    for call in calls:
        with fails(*NO_EFFECT, "indeterminate"):
            call.take()


def lost_sessions(subject: Subject) -> Repeat:
    handles = subject.open_handles()
    return interrupt_work(handles, lambda: subject.peer.revoke_session(session=session_of(handles)))


def reconnects(subject: Subject) -> Repeat:
    return interrupt_work(subject.open_handles(), subject.relay.disconnect)


def short_outages(subject: Subject) -> Repeat:
    """The session survives, so the client must withdraw its failed lock requests and registrations after each outage."""
    def repeat(cycles: range) -> None:
        subject.relay.inject("refuse")
        time_out(handles, cycles)
        subject.relay.inject()
        time.sleep(MAX_BACKOFF)

    handles = subject.open_handles(timeout=1)
    return repeat


def long_outage(subject: Subject) -> Repeat:
    """The session has ended, and the handles wait for the next one."""
    handles = subject.open_handles(timeout=1)
    session = session_of(handles)
    subject.relay.inject("lose", b"POST /v1/sessions")
    subject.peer.revoke_session(session=session)
    eventually(lambda: {one["session"] for one in subject.peer.instances(application=handles.name)} - {session})
    subject.relay.inject("refuse")
    subject.relay.disconnect()
    return lambda cycles: time_out(handles, cycles)


def refusals(subject: Subject) -> Repeat:
    def repeat(cycles: range) -> None:
        for _ in cycles:
            equal(client.begin("put", key=name, value="", if_revision=1).outcome(), "other_revision")
            equal(client.begin("lock", name=name, wait=0).outcome(), "held")
            equal(client.begin("run_job", name=name).outcome(), "not_found")
            equal(client.begin("work", name="\n", concurrency=1).outcome(), "bad_name")

    client, name = subject.open_handles().client, subject.name
    subject.peer.lock(name=name)
    return repeat


def closed_handles(subject: Subject) -> Repeat:
    """Each handle shares its name with one that stays open."""
    def repeat(cycles: range) -> None:
        for _, operation in itertools.product(cycles, ("cache", "watch", "listen", "work")):
            handle = handles.client.begin(operation, name=handles.name, prefix=f"{handles.name}/", max_entries=10, concurrency=1).take()
            handle.close()
            handle.forget()

    handles = subject.open_handles()
    return repeat


def find_leaks(subject: Subject, repeat: Repeat) -> str:
    """Describes the counts that rise by at least one per cycle in every step, if there are any.

    Pools and lazy initialization also raise counts, but not for long. The cycles therefore continue until each count has been level in one step.
    """
    repeat(range(1))
    first = previous = subject.count()
    rising: set[str] | None = None
    for done in range(1 + STEP, MAX_CYCLES + 1, STEP):
        repeat(range(done - STEP, done))
        counts = subject.count()
        risen = {name for name, growth in (counts - previous).items() if growth >= STEP}
        rising, previous = risen if rising is None else rising & risen, counts
        if done >= MIN_CYCLES and not rising:
            return ""
    return f"from 1 to {done} cycles, " + ", ".join(f"{name} rose from {first[name]} to {counts[name]}" for name in sorted(rising or ()))


@scenario("Outages", "Failed calls, reconnects and lost sessions leave nothing behind")
def repeated_failures(bed: Testbed) -> None:
    def check(subject: Subject) -> str:
        try:
            return find_leaks(subject, subjects[subject](subject))
        except Exception:
            return traceback.format_exc()
        finally:
            subject.driver.kill()

    history_start(bed)
    kinds = (lost_sessions, reconnects, short_outages, long_outage, refusals, closed_handles)
    modes = {"": False, ".asyncio": True} if bed.language == "Python" else {"": False}
    subjects = {Subject(bed, f"leaks.{kind.__name__}{mode}", asynchronous): kind for kind in kinds for mode, asynchronous in modes.items()}
    with ThreadPoolExecutor(len(subjects)) as pool:
        failures = [f"{subject.name}: {failure}" for subject, failure in zip(subjects, pool.map(check, subjects)) if failure]
    assert not failures, "\n".join(failures)
