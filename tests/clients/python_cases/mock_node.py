"""A node whose responses a test sends by hand, in any order, and a clock that it can advance.

It is for what a conformance driver cannot express: the clock, threads, sockets, and calls that only
Python has. Behaviour that all clients share belongs in tests/conformance/protocol.
"""

import contextlib
import json
import queue
import socket
import time
from http.client import parse_headers
from urllib.parse import parse_qsl, urlsplit

import coterie
from coterie._core.common import fallbacks
from coterie._core.session import session
from coterie._core.transport import replies, transport
from support import PATIENCE, beside, take

VALID = 600  # The seconds for which the mock's sessions and leases are valid.
CODES = {400: "bad_argument", 403: "not_allowed", 404: "not_found", 410: "session_ended",
         429: "limit", 503: "no_quorum", 504: "indeterminate"}


class Exchange:
    def __init__(self, peer):
        self.peer = peer
        with peer.makefile("rb") as stream:
            method, target, _ = stream.readline().decode().split()
            self.headers = parse_headers(stream)
            self.body = stream.read(int(self.headers.get("Content-Length", 0)))
        url = urlsplit(target)
        self.route = f"{method} {url.path[4:].rstrip('/')}"
        self.field = replies.required_field(method, url.path[4:])
        self.query = dict(parse_qsl(url.query))
        self.sequence, self.key = self.headers["Coterie-Sequence"], self.headers["Idempotency-Key"]

    @property
    def json(self):
        return json.loads(self.body)

    def respond(self, status=200, committed=None, is_last=True, **body):
        """Responds as a node does, with a default for what the route or the status requires."""
        head = "" if committed is None else f"Coterie-Index: {committed}\r\n"
        head += "Connection: close\r\n" if is_last else ""
        if status >= 400:
            head += "Content-Type: application/problem+json\r\n"
            body = {"code": CODES[status], "repeat": "no", **body}
        elif self.field:
            body = {self.field: None, **body}
        else:
            status = 202
        text = json.dumps(body)
        with contextlib.suppress(OSError):
            self.send(f"HTTP/1.1 {status} X\r\n{head}Content-Length: {len(text)}\r\n\r\n{text}")
        return self.drop() if is_last else self

    def state(self, index, locks=(), work=(), stop=(), **more):
        return self.respond(index=index, locks=locks, stop=stop, active=True, node_active=True,
                            valid_ms=VALID * 1000, work=work,
                            tickets=[one["ticket"] for one in work], **more)

    def stream(self, *lines):
        return self.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n").say(*lines)

    def say(self, *lines):
        return self.send("".join(f"{len(text) + 1:x}\r\n{text}\n\r\n"
                                 for text in map(json.dumps, lines)))

    def send(self, text):
        self.peer.sendall(text.encode())
        return self

    def drop(self):
        self.peer.close()
        return self


class MockNode(contextlib.ExitStack):
    """Attempts never time out, and `skipped` advances the clock by which validity ends."""

    def __init__(self, folder, monkeypatch):
        super().__init__()
        self.path, self.arrived, self.all = folder / "api.sock", {}, []
        self.skipped, self.sessions, self.has_batches, self.is_ending = 0, 0, False, False
        self.answers_status = True  # The preview of the instance's health asks for it.
        clock = time.clock_gettime
        for patch in ((session, "LAPSE_GRACE", 0),
                      (transport, "SILENCE", VALID), (fallbacks, "CHECK_INTERVAL", VALID),
                      (time, "clock_gettime", lambda which: clock(which) + self.skipped)):
            monkeypatch.setattr(*patch)
        listener = self.enter_context(socket.create_server(str(self.path), family=socket.AF_UNIX))
        self.callback(listener.shutdown, socket.SHUT_RDWR)
        beside(self.serve, listener)
        self.connect()

    def __exit__(self, *error):
        self.is_ending = True
        for exchange in self.all:
            exchange.respond(410)
        super().__exit__(*error)

    def connect(self, **options):
        """Replaces `cluster` with a client that has these options."""
        self.cluster = coterie.connect(self.path, timeout=PATIENCE, session_ttl=VALID, **options)
        return self.enter_context(self.cluster)

    def serve(self, listener):
        while True:
            beside(self.receive, listener.accept()[0])

    def receive(self, peer):
        exchange = Exchange(peer)
        if exchange.route == "POST batch" and not self.has_batches:
            return exchange.send("HTTP/1.1 404 X\r\nContent-Length: 0\r\n\r\n").drop()  # A proxy.
        if exchange.route == "GET status" and self.answers_status:
            return exchange.respond(state="active", quorum=True)
        self.all.append(exchange)
        self.arrived.setdefault(exchange.route, queue.Queue()).put(exchange)
        if self.is_ending:
            exchange.respond(410)

    def next(self, route):
        return self.arrived.setdefault(route, queue.Queue()).get(timeout=PATIENCE)

    def count(self, route):
        return sum(exchange.route == route for exchange in self.all)

    def open(self):
        """Grants a session, which the client renews as soon as the last renewal has returned."""
        self.sessions += 1
        self.next("POST sessions").respond(id=self.sessions, handle=f"h{self.sessions}", ttl_ms=8,
                                           valid_ms=VALID * 1000, window=100, active=True)

    def deliver(self, count):
        """Returns this many deliveries of entry 1, whose tickets and fencing tokens start at 1."""
        starting = beside(self.cluster.queue("q").work, count)
        self.open()
        self.next("PUT session/queues").respond(committed=10)
        self.worker = starting.result(PATIENCE)
        entry = {"queue": "q", "id": 1, "type": "mail", "attempt": 1, "postponements": 0}
        self.next("POST session/poll").state(11, work=[
            {"ticket": str(n), "entry": {**entry, "fence": str(n)}} for n in range(1, count + 1)])
        return [take(self.worker) for _ in range(count)]

    def results(self, status=200):
        """Responds to the next request with results, and returns those."""
        committed = 12 if status == 200 else None
        return self.next("POST session/entries").respond(status, committed).json["results"]
