"""A driver process, and proxies for the objects in it. README.md describes the protocol."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import pathlib
import queue
import subprocess
import threading
import time
from collections.abc import Iterable
from typing import Any

from expect import TIMEOUT, CallError
from nodes import LONG_TIMERS

# The session outlasts every wait, so neither load nor expiry can decide a result unless a scenario sets `session_ttl`.
# It is also renewed within every wait, because a new leader assigns runs only to sessions that it has renewed.
CLIENT_TIMERS = {"timeout": TIMEOUT - 10, "session_ttl": 2 * TIMEOUT}


def environment(**variables: str) -> dict[str, str]:
    """Returns the environment of a driver, in which managed nodes get long timers."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("COTERIE_")}
    return inherited | {f"COTERIE_NODE_{name.upper().replace('-', '_')}": value for name, value in LONG_TIMERS.items()} | variables


class Inbox:
    """The response to a request, or the events of a stream. `arrived` is the arrival time of the line that was last taken."""

    def __init__(self, driver: Driver, operation: str, number: int) -> None:
        self.driver, self.operation, self.number, self.arrived = driver, operation, number, 0.0
        self.lines: queue.SimpleQueue[tuple[float, dict[str, Any]]] = queue.SimpleQueue()

    def empty(self) -> bool:
        return self.lines.empty()

    def take(self) -> Any:
        """Waits for the next line, and returns its value or raises its error."""
        what = f"{self.operation} in {self.driver.language}"
        try:
            self.arrived, line = self.lines.get(timeout=TIMEOUT)
        except queue.Empty:
            raise AssertionError(f"nothing arrived from {what}; the driver's exit status is {self.driver.process.poll()}") from None
        if "error" in line:
            raise CallError(line["error"], f"{what}: {line['message']}", line.get("key"))
        value = line["event" if "stream" in line else "result"]
        return Remote(self.driver, value) if isinstance(value, dict) and "object" in value else value

    def outcome(self) -> Any:
        """Waits for the next line, and returns its value or its error code."""
        try:
            return self.take()
        except CallError as error:
            return error.code


class Remote:
    """A client, hold, stream, cache or work item. Its fields are attributes, and any other attribute calls the operation of that name."""

    def __init__(self, driver: Driver, fields: dict[str, Any]) -> None:
        self.driver = driver
        self.events = driver.stream(fields["object"])
        vars(self).update(fields)

    def begin(self, operation: str, **arguments: Any) -> Inbox:
        """Starts an operation without waiting for its result."""
        return self.driver.begin(operation, target=self, **arguments)

    def together(self, operation: str, calls: Iterable[dict[str, Any]]) -> list[Inbox]:
        """Starts an operation for each set of arguments, in this order and through the library's asynchronous API."""
        prepared = [self.driver.prepare(operation, target=self, **arguments) for arguments in calls]
        self.begin("together", calls=[request for request, _ in prepared]).take()
        return [response for _, response in prepared]

    def take(self, count: int | None = None) -> Any:
        """Waits for the stream's next event, or for a list of `count` events."""
        return self.events.take() if count is None else [self.events.take() for _ in range(count)]

    def __getattr__(self, operation: str) -> Any:
        return lambda **arguments: self.begin(operation, **arguments).take()


class Driver:
    """An application process, which can contain any number of clients."""

    def __init__(self, language: str, command: list[str], log: pathlib.Path, environment: dict[str, str]) -> None:
        self.language, self.arguments = language, (language, command, log, environment)
        self.writing = threading.Lock()
        self.ids = itertools.count(1)
        self.pending: dict[int, Inbox] = {}
        self.streams: dict[int, Inbox] = {}
        with open(log, "ab") as errors:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "--", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=errors, env=environment, encoding="utf-8")
        threading.Thread(target=self.read, daemon=True).start()

    def stream(self, number: int) -> Inbox:
        return self.streams.setdefault(number, Inbox(self, "a stream", number))

    def read(self) -> None:
        assert self.process.stdout
        with self.process.stdout as output:
            for line in map(json.loads, output):
                inbox = self.stream(line["stream"]) if "stream" in line else self.pending.pop(line["id"])
                inbox.lines.put((time.monotonic(), line))
        for inbox in [*self.pending.values(), *self.streams.values()]:
            inbox.lines.put((time.monotonic(), {"error": "driver", "message": "the process has exited"}))

    def prepare(self, operation: str, **arguments: Any) -> tuple[dict[str, Any], Inbox]:
        number = next(self.ids)
        response = self.pending[number] = Inbox(self, operation, number)
        return {"id": number, "op": operation, **{name: value for name, value in arguments.items() if value is not None}}, response

    def begin(self, operation: str, **arguments: Any) -> Inbox:
        request, response = self.prepare(operation, **arguments)
        with self.writing:
            print(json.dumps(request, default=lambda remote: remote.object), file=self.process.stdin, flush=True)
        return response

    def exit(self) -> int:
        """Lets the program end without closing its clients, and returns its exit status."""
        assert self.process.stdin
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        return self.process.wait(TIMEOUT)

    def kill(self) -> None:
        self.process.kill()
        self.exit()
