"""The driver for the HTTP API. Only the node's time counts, because this client is not part of coterie."""

import contextlib
import itertools
import sys
from collections.abc import Callable, Iterator
from typing import Any

from api import Api
from protocol import PERMITS, Operations, Step, in_background, serve

api = Api()


def opened(line: str) -> Iterator[Any]:
    """Returns a stream after its first line, which confirms the subscription or the grant."""
    lines = Api().stream(line)
    next(lines)
    return lines


def count_pages(path: str, accept: Callable[[Any], bool] = bool) -> int:
    total, after = 0, ""
    while True:
        page = api.json(f"GET {path}&limit=1000{after}")
        total += sum(map(accept, page["items"]))
        if page["next"] is None:
            return total
        after = f"&after={page['next']}"


def handle(path: str, handler: Callable[[Any], object]) -> None:
    """Runs a worker that reports each result in a request of its own. A string from the handler is the reply."""
    def loop() -> None:
        for line in lines:
            if line["type"] == "work":
                reply = handler(line)
                results.json("POST /v1/results", {"ticket": line["ticket"], "what": "done"} | ({"message": reply} if isinstance(reply, str) else {}))
    lines, results = opened(f"POST /v1/work/{path}"), Api()
    in_background(loop)


class Http(Operations):
    def get(self) -> Step:
        return lambda i: len(api.call(f"GET /v1/values/{self.key(i)}")) == self.length

    def put(self) -> Step:
        return lambda i: b"revision" in api.call(f"PUT /v1/values/{self.key(i)}", self.data)

    def transact(self) -> Step:
        puts = [{"op": "put", "key": key, "value": self.text} for key in self.keys]
        return lambda _: self.count * (api.json("POST /v1/transactions", {"then": puts})["revision"] > 0)

    def list(self) -> Step:
        return lambda _: count_pages(f"/v1/values?prefix={self.name}", lambda found: found["value"] == self.text)

    def _receive(self, path: str, accept: Callable[[Any], bool]) -> None:
        for _ in self.keys:
            self.receive(opened(f"GET {path}"), accept)

    def watch(self) -> None:
        self._receive(f"/v1/values?prefix={self.name}&watch=true", lambda line: line["type"] == "put")

    def _add(self, kind: str) -> Step:
        return lambda _: len(api.json(f"POST /v1/{kind}-batches/{self.name}", {"entries": [{"message": self.text}] * self.count})["ids"])

    def append(self) -> Step:
        return self._add("journal")

    def follow(self) -> Step:
        def step(_: int) -> int:
            entries = (line["entry"] for line in Api().stream(f"GET /v1/journals/{self.name}?watch=true") if line["type"] == "entry")
            return sum(entry["message"] == self.text for entry in itertools.islice(entries, self.count))
        return step

    def process(self) -> None:
        handle(f"journals/{self.name}?consumer=bench", lambda line: self.arrived(len(line["entries"])))

    def add(self) -> Step:
        return self._add("queue")

    def add_binary(self) -> Step:
        return lambda _: b"ids" in api.call(f"POST /v1/queues/{self.name}?binary=true", self.data)

    def work(self) -> None:
        handle(f"queues/{self.name}?at_a_time={self.count}", lambda line: self.arrived(len(line["entry"]["message"]) >= self.length))

    def list_ready(self) -> Step:
        return lambda _: count_pages(f"/v1/entries/{self.name}?state=ready")

    def _turn(self, path: str) -> int:
        with contextlib.closing(Api()) as holder:
            return bool(next(holder.stream(f"POST /v1/locks/{path}"))["type"] == "held")

    def lock(self) -> Step:
        self.held = [opened(f"POST /v1/locks/{key}") for key in self.keys]
        return lambda i: self._turn(f"{self.name}.{i}")

    def semaphore(self) -> Step:
        return self.in_threads(lambda: self._turn(f"{self.name}?permits={PERMITS}"))

    def invalidate(self) -> Step:
        def step(_: int) -> int:
            api.call(f"DELETE /v1/caches/{self.keys[0]}?key=0&wait=true")
            return bool(next(line for line in self.watches[0] if line["type"] == "invalidated")["key"] == "0")
        self.watches = [opened(f"GET /v1/caches/{key}") for key in self.keys]
        return step

    def listen(self) -> None:
        self._receive(f"/v1/messages/{self.name}", lambda line: line["type"] == "message")

    def ask(self) -> Step:
        handle(f"questions/{self.name}", lambda line: line["question"]["body"])
        return lambda _: self.text.encode() in api.call(f"POST /v1/questions/{self.name}", self.text.encode())

    def run_jobs(self) -> None:
        handle(f"jobs/{self.name}", lambda _: self.arrived())

    def list_jobs(self) -> Step:
        return lambda _: count_pages(f"/v1/jobs?runner={self.name}")

    def watch_instances(self) -> None:
        self._receive(f"/v1/instances?application={self.name}&watch=true", lambda line: len(line.get("items", [])) == self.count)


serve(Http, sys.argv[1:])
