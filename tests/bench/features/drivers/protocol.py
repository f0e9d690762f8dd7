"""The part of the drivers' protocol that the Python drivers share. ../rig.py describes it."""

import concurrent.futures
import itertools
import os
import sys
import threading
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

T = TypeVar("T")
Step = Callable[[int], int]  # Takes the step's number, and returns the number of correct results.
PERMITS = 10


def reply(number: float) -> None:
    os.write(sys.stdout.fileno(), f"{number}\n".encode())


def in_background(function: Callable[[], object]) -> None:
    threading.Thread(target=function, daemon=True).start()


class Operations:
    """Each public method of a subclass prepares one operation, and returns its step unless it only receives."""

    def __init__(self, name: str, count: str, length: str, tally: str) -> None:
        self.name, self.count, self.length, self.tally = name, int(count), int(length), int(tally)
        self.text, self.data = "v" * self.length, os.urandom(self.length)
        self.keys = [f"{name}/{i}" for i in range(self.count)]
        self.loads = 0
        self._arrivals = itertools.count(1)

    def key(self, step: int) -> str:
        """Visits all keys in a scattered order."""
        return self.keys[step * 7919 % self.count]

    def load(self, key: int) -> int:
        """The loader of the caches, whose values show whether a call has loaded."""
        self.loads += 1
        return self.loads

    def arrived(self, events: int = 1) -> None:
        for _ in range(events):
            if next(self._arrivals) % self.tally == 0:
                reply(self.tally)

    def receive(self, events: Iterable[T], accept: Callable[[T], bool]) -> None:
        def loop() -> None:
            for event in events:
                self.arrived(accept(event))
        in_background(loop)

    def in_threads(self, turn: Callable[[], int]) -> Step:
        """Returns a step that calls `turn` from `count` threads, which have already started."""
        pool, started = concurrent.futures.ThreadPoolExecutor(self.count), threading.Barrier(self.count)
        list(pool.map(lambda _: started.wait(), self.keys))
        return lambda _: sum(pool.map(lambda _: turn(), self.keys))


def chosen(operations: type[Operations], arguments: list[str]) -> Any:
    """Returns the method that the arguments name. Without arguments, it prints the names and exits."""
    if not arguments:
        print(*(name for name in vars(operations) if not name.startswith("_")))
        sys.exit()
    return getattr(operations, arguments[0])


def serve(operations: type[Operations], arguments: list[str], clock: Callable[[], float] = float) -> None:
    prepare, numbers, opened = chosen(operations, arguments), itertools.count(), []
    for command, *words in map(str.split, sys.stdin):
        if command == "prepare":
            opened.append(operations(*words))
            step = prepare(opened[-1])
            reply(0)
        else:
            reply(clock() if command == "clock" else sum(map(step, itertools.islice(numbers, int(words[0])))))
