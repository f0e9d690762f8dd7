"""A node whose responses a scenario chooses. By default, it grants sessions, locks and writes, and holds other requests."""

from __future__ import annotations

import contextlib
import pathlib
import socket
import tempfile
import threading
from collections.abc import Callable
from typing import Any

from expect import TIMEOUT
from remote import Driver, Remote
from wire import FOREVER_MS, FRAMES, Connection, Reply, Request, headers_in, hold, items_of, ok, refuse

OPEN, RENEW, POLL, CLOSE = "POST sessions", "POST session/renew", "POST session/poll", "POST session/close"
ACQUIRE, RELEASE, REGISTER, RESULTS = "POST session/locks", "DELETE session/locks", "PUT session/queues", "POST session/entries"
RUN_RESULT = "POST session/runs"
GET, PUT, ADD, APPEND, BATCH = "GET values", "PUT values", "POST queues", "POST journals", "POST batch"
STATE = "GET instances"
STATUS, PUBLISH, INVALIDATE, LEASES = "GET status", "POST messages", "DELETE caches", "POST leases/caches"
EPOCH = "2026-01-01T00:00:00Z"
LEVEL = 10  # This is the lowest feature level that the clients support.


def delivery(ticket: str, queue: str = "q", entry: int = 1) -> dict[str, Any]:
    """Returns the delivery of a queue entry whose message is its ticket."""
    return {"ticket": ticket, "entry": {"queue": queue, "id": entry, "message": ticket, "attempt": 1, "postponements": 0, "fence": "1", "created": EPOCH}}


def run_delivery(ticket: str, job: str, runner: str) -> dict[str, Any]:
    """Returns the delivery of a job run. With an empty `runner`, its job was removed."""
    return {"ticket": ticket, "runner": runner, "run": {"job": job, "scheduled": EPOCH, "attempt": 1, "fence": "1", "params": {}}}


def entries_of(add: Request) -> list[dict[str, Any]]:
    """Returns the entries of an add, whichever of the two forms it has."""
    return add.json["entries"] if add.is_list else [{"message": add.body.decode(), "key": add.idempotency_key, **add.query}]


def accept_entries(add: Request) -> None:
    """Gives each entry the number in its message as its id."""
    ok(ids=[int(entry["message"]) for entry in entries_of(add)])(add)


def echo(read: Request) -> None:
    """Returns the key as its value."""
    read.send(200, {"ETag": '"1"'}, read.query["name"].encode())


class ScriptedNode:
    def __init__(self, driver: Driver, folder: pathlib.Path, cleanup: contextlib.ExitStack, tcp: bool = False) -> None:
        self.driver, self.cleanup, self.folder = driver, cleanup, pathlib.Path(tempfile.mkdtemp(dir=folder))
        self.changed = threading.Condition()  # Replies run under this lock.
        self.requests: list[Request] = []
        self.connections: list[Connection] = []
        self.has_quorum = True
        self.reads_batches = True
        self.grant = {"id": 1, "ttl_ms": FOREVER_MS, "valid_ms": FOREVER_MS, "window": 4096, "active": True, "node_active": True, "level": LEVEL}
        self.handles: dict[str, str] = {}  # The sessions are called h1, h2 and so on.
        self.ended: set[str | None] = set()
        self.state: dict[str, Any] = {}
        self.work: list[dict[str, Any]] = []
        self.version = 0
        self.scripts: dict[str, list[Reply]] = {route: [reply] for route, reply in {
            OPEN: self.open, RENEW: self.renew, POLL: self.poll, BATCH: self.unpack, GET: echo, PUT: ok(revision=1), ADD: accept_entries,
            APPEND: ok(ids=[1]), ACQUIRE: ok(fence="7"), RELEASE: ok(released=True),
            STATUS: ok(node="n", cluster="c", ready=True, quorum=True, state="active"), STATE: ok(passive=False, node_active=True),
            **dict.fromkeys([CLOSE, REGISTER, RESULTS, RUN_RESULT, PUBLISH, INVALIDATE, "PATCH session", "PUT session/runners", "DELETE session/runners",
                             "POST results"], ok())}.items()}
        self.listener = socket.socket(socket.AF_INET if tcp else socket.AF_UNIX)
        self.listener.bind(("127.0.0.1", 0) if tcp else str(self.folder / "api.sock"))
        self.listener.listen(128)
        self.address = "http://%s:%d" % self.listener.getsockname() if tcp else self.listener.getsockname()
        cleanup.enter_context(self.listener)
        cleanup.callback(self.stop)
        threading.Thread(target=self.accept, daemon=True).start()

    # ---- the scenario's side

    def another(self, tcp: bool = False) -> ScriptedNode:
        """Starts a second node. Only `connect` relates it to this one."""
        return ScriptedNode(self.driver, self.folder, self.cleanup, tcp)

    def connect(self, *others: ScriptedNode, **options: Any) -> Remote:
        """Creates a client of this node and the others. Its timeout outlasts the scenario, so a call that waits for it fails the scenario."""
        defaults = {"addresses": [node.address for node in (self, *others)], "timeout": 600, "session_ttl": 600}
        client: Remote = self.driver.begin("connect", **defaults | options).take()
        self.cleanup.callback(client.begin, "close")
        return client

    def start(self, *fallbacks: ScriptedNode, **options: Any) -> Remote:
        """Creates a client that takes this node for its managed node n, in a new data directory."""
        client: Remote = self.driver.begin("start", name="n", data=str(self.folder), bind="127.0.0.1", seeds=[],
                                           addresses=[node.address for node in fallbacks], **options).take()
        self.cleanup.callback(client.begin, "close")
        return client

    def on(self, route: str, *replies: Reply) -> None:
        """Gives these replies to the route's held and future requests, in order. The last reply repeats, as does one whose client has gone."""
        with self.changed:
            self.scripts[route] = list(replies)
            for request in self.seen(route, is_held=True):
                self.reply_to(request)

    def seen(self, route: str, where: Callable[[Request], object] = bool, **attributes: object) -> list[Request]:
        """Returns all matching attempts so far. Under load, a client may repeat any attempt that is safe to repeat."""
        return [one for one in self.requests if one.route == route and all(getattr(one, name) == attributes[name] for name in attributes) and where(one)]

    def distinct(self, route: str, attribute: str, **attributes: object) -> list[Any]:
        return list(dict.fromkeys(getattr(request, attribute) for request in self.seen(route, bool, **attributes)))

    def until(self, condition: Callable[[], object], what: str) -> None:
        """Waits for a condition that changes when a request arrives or a connection closes."""
        with self.changed:
            assert self.changed.wait_for(condition, TIMEOUT), f"waited in vain for {what}; the last requests were {self.requests[-6:]}"

    def wait(self, route: str, where: Callable[[Request], object] = bool, count: int = 1, **attributes: object) -> Request:
        """Waits until `count` attempts match, and returns the last of those."""
        with self.changed:
            found: list[Request] = []
            self.until(lambda: found.extend(self.seen(route, where, **attributes)[count - 1:]) or found, f"{count} of {route} {attributes}")
            return found[0]

    def wait_closed(self, request: Request) -> None:
        self.until(lambda: not request.is_connected, f"the client to close {request}")

    def set_state(self, index: int, locks: dict[int, str | None] | None = None, work: str | list[str] = "", **fields: Any) -> None:
        """Sets the session's state, and delivers an entry for each ticket in `work`. `locks` has the fencing token of each request."""
        with self.changed:
            self.state = {"index": index, "locks": [{"request": number, "fence": fence} for number, fence in (locks or {}).items()], "stop": [],
                          "timed_out": [], "active": self.grant["active"], "node_active": True, "level": LEVEL, **fields}
            self.work += map(delivery, work)
            self.version += 1
            self.changed.notify_all()

    def publish(self, *arguments: Any, **fields: Any) -> Request:
        """Calls `set_state`, and returns the first poll that the client sends after it has processed that state."""
        self.set_state(*arguments, **fields)
        return self.wait(POLL, lambda poll: f"version {self.version}" in poll.json["known"])

    def deliver(self, *items: dict[str, Any]) -> None:
        """Adds these deliveries to the next response of a poll, and keeps the state."""
        with self.changed:
            self.work += items
            self.version += 1
            self.changed.notify_all()

    def end_session(self, handle: str | None) -> None:
        with self.changed:
            self.ended.add(handle)
            for request in [one for one in self.requests if one.handle == handle and one.is_held]:
                self.reply_to(request)
            self.changed.notify_all()

    def results(self) -> dict[str, str]:
        """Returns the outcome that the client has reported for each ticket."""
        reported = [result for request in self.seen(RESULTS) for result in request.json["results"]]
        reported += [one.json for one in self.seen("POST results") + self.seen(RUN_RESULT)]
        return {result["ticket"]: result.get("what") for result in reported}

    def wait_result(self, ticket: str) -> str:
        self.until(lambda: ticket in self.results(), f"the result of {ticket}")
        return self.results()[ticket]

    def stop(self) -> None:
        """Refuses connections from now on. The node keeps its address until the scenario ends."""
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        for connection in self.connections:
            connection.close()

    # ---- default replies

    def open(self, request: Request, **fields: Any) -> None:
        if request.json["key"] not in self.handles:
            self.handles[request.json["key"]], self.work = f"h{len(self.handles) + 1}", []
            self.set_state(1)
        ok(handle=self.handles[request.json["key"]], **self.grant | fields)(request)

    def renew(self, request: Request, **fields: Any) -> None:
        ok(**self.state | {"valid_ms": self.grant["valid_ms"]} | fields)(request)

    def poll(self, request: Request) -> None:
        """The client repeats `tickets` in its next poll, so an additional ticket shows which state it has seen."""
        known = request.json["known"]
        self.changed.wait_for(lambda: f"version {self.version}" not in known or request.is_answered, request.json["wait_ms"] / 1000)
        tickets = [one["ticket"] for one in self.work] + [f"version {self.version}"]
        ok(**self.state, work=[one for one in self.work if one["ticket"] not in known], tickets=tickets)(request)

    def unpack(self, batch: Request) -> None:
        batch.begin(FRAMES)
        batch.items = items_of(batch)
        for item in batch.items:
            self.receive(item)
        if not batch.items:
            batch.connection.write_chunk(b"")

    # ---- the client's side

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                self.connections.append(Connection(self.listener.accept()[0]))
                threading.Thread(target=self.serve, args=(self.connections[-1],), daemon=True).start()

    def serve(self, connection: Connection) -> None:
        with contextlib.suppress(OSError), connection.peer, connection.peer.makefile("rb") as reader:
            while start := reader.readline().decode():
                headers = headers_in(iter(lambda: reader.readline().decode("latin-1").strip(), ""))
                length = int(headers.get("content-length", 0))
                if length and "/v1/batch" in start:
                    self.until(lambda: self.reads_batches, "the scenario to read a batch")
                if len(body := reader.read(length)) == length:
                    self.receive(Request(connection, start, headers, body))
        with self.changed:
            connection.closed.set()
            self.changed.notify_all()

    def receive(self, request: Request) -> None:
        with self.changed:
            self.requests.append(request)
            self.changed.notify_all()
            self.reply_to(request)

    def reply_to(self, request: Request) -> None:
        script = self.scripts.get(request.route, [hold])
        if request.handle in self.ended and request.route != CLOSE:
            refuse("session_ended")(request)
        elif request.needs_quorum and not self.has_quorum:
            refuse("no_quorum")(request)
        else:
            (script.pop(0) if len(script) > 1 and not request.connection.is_abandoned() else script[0])(request)
