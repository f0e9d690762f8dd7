#!/usr/bin/env python3
"""The rack's Python, TypeScript and Java clients. Each has the default TTL, holds a lock, and reaches every node over TCP.

usage: session_load.py FOLDER NAMESPACE NODE=URL...

In each language, an idle client and one that keeps writing start at each node. The program reads the time that is left on their leases
through the conformance drivers, and prints the notes that renewal_gaps.py reads. It stops when its input ends."""

import contextlib
import http.client
import json
import pathlib
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / name) for name in ("integration", "clients", "conformance")]

from api import door  # noqa: E402
from expect import CallError  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from remote import Driver, Remote, environment  # noqa: E402
from renewal_gaps import PERIOD, SECOND, TTL  # noqa: E402
from waiting import eventually  # noqa: E402

SAMPLING = SECOND // 10  # The lease is read this often while a renewal is due.

stopping = threading.Event()


def note(what: str, **fields: object) -> None:
    sys.stdout.write(json.dumps({"what": what, **fields}) + "\n")
    sys.stdout.flush()


def acquire(client: Remote, name: str) -> Remote | None:
    while not stopping.is_set():
        with contextlib.suppress(CallError):
            return client.lock(name=name, wait=5)
    return None


def watch_lease(hold: Remote, name: str, validity: int) -> None:
    """Notes each gap, which lasts from the sending of a confirmed renewal to the next confirmation, until the lock is lost.

    `stalled` is the longest delay of a reading, during which the client's process or this one did not run.
    """
    sent, due, stalled = None, time.monotonic_ns(), 0
    while not stopping.wait(max(due - time.monotonic_ns(), 0) / SECOND):
        asked = time.monotonic_ns()
        left = hold.valid_ms() * SECOND // 1000
        now = time.monotonic_ns()
        stalled = max(stalled, now - due)
        # The client has read its clock between `asked` and `now`, so `sent` is a range.
        if sent and (not left or asked + left - validity > sent[1] + SAMPLING):
            note("gap", client=name, lost=not left, stalled=stalled, **{"from": sent[0], "to": now})
            sent, stalled = None, 0
        if not left:
            return
        sent = max(sent or (0, 0), (asked + left - validity, now + left - validity))
        due = max(sent[0] + PERIOD, now + SAMPLING)


def keep_holding(client: Remote, hold: Remote | None, name: str, validity: int) -> None:
    while hold and not stopping.is_set():
        watch_lease(hold, name, validity)
        with contextlib.suppress(CallError):
            hold.release()
        hold = acquire(client, name)


def keep_writing(client: Remote, name: str) -> None:
    while not stopping.wait(0.3):
        with contextlib.suppress(CallError):
            client.put(key=name, value="")


def keep_reading(socket: pathlib.Path) -> None:
    """Notes when this node has a quorum, independently of the client libraries."""
    while not stopping.wait(0.25):
        with contextlib.suppress(OSError, http.client.HTTPException):
            if door(socket)("GET", "values/absent", timeout_ms=1000).code == "not_found":
                note("quorum", at=time.monotonic_ns())


def start_drivers(folder: pathlib.Path, namespace: str) -> Iterator[Driver]:
    for language, build in LANGUAGES.items():
        try:
            command = build(folder / language)
        except SystemExit as stop:
            if stop.code != 77:
                raise
            note("missing", language=language)
        else:
            yield Driver(language, ["ip", "netns", "exec", namespace, *command], folder / f"{language}.log", environment())


def main(folder: pathlib.Path, namespace: str, urls: dict[str, str]) -> None:
    def post(path: str, body: dict[str, object]) -> dict:
        return eventually(lambda: door(folder / min(urls) / "api.sock")("POST", path, body), lambda response: response.code is None).body

    drivers = list(start_drivers(folder, namespace))
    token = post("tokens/rack", {"role": "write"})["token"]
    validity = post("sessions", {"key": "1" * 32, "ttl_ms": TTL * 1000 // SECOND})["valid_ms"] * SECOND // 1000
    addresses = list(urls.values())
    with ThreadPoolExecutor(len(urls) * (1 + 3 * len(drivers))) as threads:
        duties = [threads.submit(keep_reading, folder / node / "api.sock") for node in urls]
        try:
            for habit in ("idle", "writing"):
                for first, node in enumerate(urls):
                    for driver in drivers:
                        name = f"{driver.language}.{node}.{habit}"
                        client = driver.begin("connect", addresses=addresses[first:] + addresses[:first], token=token).take()
                        duties.append(threads.submit(keep_holding, client, acquire(client, name), name, validity))
                        if habit == "writing":
                            duties.append(threads.submit(keep_writing, client, name))
                    time.sleep(PERIOD / SECOND / (2 * len(urls)))  # This spreads the renewals, so that a fault meets some just before one is due.
            note("holding")
            sys.stdin.read()
        finally:
            stopping.set()
    for driver in drivers:
        driver.kill()
    for duty in duties:
        duty.result()


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), sys.argv[2], dict(word.split("=") for word in sys.argv[3:]))
