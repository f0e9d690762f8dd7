"""A node whose responses a test sends by hand, in any order, and a clock that it can advance."""

import contextlib
import json
import queue
import time
from http.client import parse_headers
from unittest import mock
from urllib.parse import parse_qsl, urlsplit

from coterie._core.common import fallbacks
from coterie._core.session import session
from coterie._core.transport import failover, replies, transport

from .scripted import STREAM, answer, lines, script
from .support import PATIENCE, beside, until

VALID = 600  # The seconds for which the mock's sessions are valid.
CODES = {400: "bad_argument", 403: "not_allowed", 404: "not_found"}


class Exchange:
    def __init__(self, peer):
        self.peer = peer
        with peer.makefile("rb") as stream:
            method, target, _ = stream.readline().decode().split()
            self.headers = parse_headers(stream)
            self.body = stream.read(int(self.headers.get("Content-Length", 0)))
        url = urlsplit(target)
        self.path = url.path
        self.route = f"{method} {url.path[4:].rstrip('/')}"
        self.field = replies.required_field(method, url.path[4:])
        self.query = dict(parse_qsl(url.query))
        self.sequence = self.headers["Coterie-Sequence"]
        self.handle = self.headers["Coterie-Session"]
        self.needs_quorum = self.headers["Coterie-Require-Quorum"] == "true"

    @property
    def json(self):
        return json.loads(self.body)

    def respond(self, status=200, committed=None, **body):
        """Responds as a node does, with a default for what the route or the status requires."""
        index = "" if committed is None else f"Coterie-Index: {committed}\r\n"
        if status >= 400:
            body = {"code": CODES.get(status), **body}
        elif self.field:
            body = {self.field: None, **body}
        else:
            status = 202
        return self.send(answer(status, body, "Connection: close\r\n" + index))

    def intercept(self, status):
        """Responds as a proxy does."""
        return self.send(b"HTTP/1.1 %d X\r\nRetry-After: 600\r\n\r\n<html>" % status)

    def send(self, data):
        with self.peer, contextlib.suppress(OSError):
            self.peer.sendall(data)
        return self

    def state(self, index, locks=None, **more):
        locks = [{"request": number, "fence": fence} for number, fence in (locks or {}).items()]
        tickets = [work["ticket"] for work in more.get("work", [])]
        return self.respond(**{"index": index, "locks": locks, "stop": [], "active": True,
                               "node_active": True, "valid_ms": VALID * 1000, "work": [],
                               "tickets": tickets, **more})

    def refuse_without_quorum(self):
        assert self.needs_quorum
        return self.respond(503, code="no_quorum", repeat="safe")

    def stream(self, *objects):
        self.peer.sendall(STREAM)
        return self.say(*objects)

    def say(self, *objects):
        self.peer.sendall(lines(*objects))
        return self

    def end(self, **line):
        with self.peer:
            self.peer.sendall(lines({"type": "end", **line}) + b"0\r\n\r\n")

    def drop(self):
        self.peer.close()
        return self


class SessionNode(script):
    """Attempts never time out. The client sends a renewal as soon as the last one has returned.

    Like a node of 0.4.0, it refuses the `unknown_routes`.
    """

    unknown_routes = ("/v1/batch", "/v1/leases/caches")

    def __init__(self, folder, **options):
        super().__init__(folder, sessions=True, session_ttl=VALID, **options)
        self.arrived, self.all, self.skipped, self.sessions = {}, [], 0, 0
        self.is_ending = False
        self.patches = contextlib.ExitStack()

    def __enter__(self):
        clock = time.clock_gettime
        for patch in ((failover, "ATTEMPT_TIME", PATIENCE), (session, "LAPSE_GRACE", 0),
                      (transport, "SILENCE", VALID), (fallbacks, "CHECK_INTERVAL", VALID),
                      (time, "clock_gettime", lambda which: clock(which) + self.skipped)):
            self.patches.enter_context(mock.patch.object(*patch))
        return super().__enter__()

    def __exit__(self, *error):
        self.is_ending = True
        for exchange in self.all:
            exchange.respond(410, code="session_ended")
        with self.patches:
            self.cluster.close()
            super().__exit__()

    def talk(self, peer):
        self.receive(Exchange(peer))

    def receive(self, exchange):
        if exchange.path in self.unknown_routes:
            return exchange.respond(404)
        self.all.append(exchange)
        self.arrived.setdefault(exchange.route, queue.Queue()).put(exchange)
        if self.is_ending:
            exchange.respond(410, code="session_ended")

    def next(self, route):
        return self.arrived.setdefault(route, queue.Queue()).get(timeout=PATIENCE)

    def count(self, route):
        return sum(exchange.route == route for exchange in self.all)

    def check_fallbacks(self, streams=0, cluster=None):
        """Starts the periodic check now, once this many streams run on a fallback."""
        cluster = cluster or self.cluster
        tracker = cluster._inner._client.transport.fallbacks
        until(lambda: len(tracker._probes) == streams)
        return beside(cluster._thread.run, tracker.check)

    def open(self, window=100, active=True):
        self.sessions += 1
        return self.next("POST sessions").respond(
            id=self.sessions, handle=f"h{self.sessions}", ttl_ms=8, valid_ms=VALID * 1000,
            window=window, active=active)

    def lock(self, **options):
        """Opens the session, and grants request 1 the fencing token 7 at index 10."""
        locking = beside(self.cluster.lock, "x", **options)
        self.open()
        self.next("POST session/locks").respond(committed=10, fence="7")
        return locking.result(PATIENCE)

    def worker(self, concurrency):
        starting = beside(self.cluster.queue("q").work, concurrency)
        self.open()
        self.next("PUT session/queues").respond(committed=10)
        return starting.result(PATIENCE)


def entries(*tickets):
    return [{"ticket": ticket, "entry": {"queue": "q", "message": ticket}} for ticket in tickets]
