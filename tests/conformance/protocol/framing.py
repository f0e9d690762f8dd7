"""How a client reads HTTP responses, and tells those of a node from others. Without a session, a lost response shows as an indeterminate write."""

import gzip
import pathlib

from expect import NO_EFFECT, equal, equals, fails
from rules import rule
from scripted_node import BATCH, GET, OPEN, PUBLISH, PUT, STATUS, echo
from waiting import eventually
from wire import drop, hold, ok, proxy, raw, stall, stream, when

OK, BODY = b"HTTP/1.1 200 OK\r\n", b'{"revision":7}'
SIZED, CHUNKED = b"Content-Length: 14\r\n\r\n" + BODY, b"Transfer-Encoding: chunked\r\n"
CHUNKS = b"\r\ne\r\n" + BODY + b"\r\n0\r\n\r\n"
VALID = {
    "length": OK + SIZED,
    "interim responses": b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: <a>\r\nContent-Length: 1\r\n\r\n" + OK + SIZED,
    "HTTP 1.0 without a reason": b"HTTP/1.0 200\r\ncontent-length:14\r\n\r\n" + BODY,
    "repeated length": OK + b"Content-Length: 14, 14\r\n" + SIZED,
    "folded header": OK + b"Content-Length:\r\n\t14\r\n\r\n" + BODY,
    "identity": OK + b"Content-Encoding: identity\r\n" + SIZED,
    "chunks": OK + b'transfer-encoding: Chunked\r\n\r\n2 ;a=b\r\n{"\r\n00C\r\nrevision":7}\r\n0\r\nTrailer: 1\r\n\r\n'}
INVALID = {
    "garbage": b"SSH-2.0\r\n\r\n",
    "long status": b"HTTP/1.1 2000 OK\r\n" + SIZED,
    "upgrade": b"HTTP/1.1 101 Switching Protocols\r\n\r\n" + OK + SIZED,
    "endless interim responses": b"HTTP/1.1 103 Early Hints\r\n\r\n" * 3000 + OK + SIZED,
    "oversized head": OK + b"A: b\r\n" * 20_000 + SIZED,
    "endless header": OK + b"A: " + b"b" * 200_000,
    "space before the colon": OK + b"Content-Length : 14\r\n\r\n" + BODY,
    "carriage return in a header": OK + b"A: b\rc\r\n" + SIZED,
    "two lengths": OK + b"Content-Length: 2\r\n" + SIZED,
    "signed length": OK + b"Content-Length: +14\r\n\r\n" + BODY,
    "empty length": OK + b"Content-Length:\r\n\r\n" + BODY,
    "huge length": OK + b"Content-Length: 99999999999999999999\r\n\r\n" + BODY,
    "compressed": OK + b"Content-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(gzip.compress(BODY)) + gzip.compress(BODY),
    "declared as compressed": OK + b"Content-Encoding: gzip\r\n" + SIZED,
    "compressed chunks": OK + b"Transfer-Encoding: gzip, chunked\r\n" + CHUNKS,
    "length and chunks": OK + CHUNKED + b"Content-Length: 14\r\n" + CHUNKS,
    "overlong chunk": OK + CHUNKED + CHUNKS.replace(b"\r\ne", b"\r\n2"),
    "chunk size with a suffix": OK + CHUNKED + CHUNKS.replace(b"\r\ne", b"\r\nex"),
    "signed chunk size": OK + CHUNKED + CHUNKS.replace(b"\r\ne", b"\r\n+e")}
PROBLEM = {"Content-Type": "application/problem+json"}
FOREIGN = {
    "429": proxy(429, headers={"Retry-After": "3600"}), "404": proxy(404), "400": proxy(400), "502": proxy(502), "401": proxy(401, headers=PROBLEM),
    "403 problem": proxy(403, b'{"status":403,"title":"Forbidden"}', PROBLEM),
    "404 problem with a code": proxy(404, b'{"title":"no route","code":"not_found"}', PROBLEM),
    "302": proxy(302, b"", {"Location": "/login"}), "200 page": proxy(200, headers={"ETag": '"5f-a3"'}), "200 JSON": proxy(200, b'{"status":"ok"}\n'),
    "204": proxy(204, b"")}


def put_in_both_apis(node, **options):
    """Returns the outcome of a put, which must be the same in the blocking and in the asynchronous API."""
    first, second = (node.connect(sessions=False, asynchronous=flag, **options).begin("put", key="k", value="").outcome() for flag in (False, True))
    equal(second, first)
    return first


@rule("Read HTTP responses", "A valid response is read, however it is split", VALID)
def valid(node, response):
    node.on(PUT, raw(response))
    equal(put_in_both_apis(node), 7)
    node.on(PUT, raw(b"", lambda request: request.connection.write_slowly([bytes([byte]) for byte in response], 0.002)))
    equal(put_in_both_apis(node), 7)


@rule("Read HTTP responses", "A malformed or ambiguous response counts as lost", INVALID)
def invalid(node, response):
    node.on(PUT, raw(response))
    equal(put_in_both_apis(node), "indeterminate")


@rule("Read HTTP responses", "Closing the connection completes only a body without a length", {
    "no length": (OK + b"\r\n" + BODY, 7), "short body": (OK + SIZED.replace(b"14", b"15"), "indeterminate"),
    "no last chunk": (OK + CHUNKED + CHUNKS[:-5], "indeterminate"), "half a head": (OK, "indeterminate")})
def closed_body(node, case):
    node = node.another(tcp=True)
    node.on(PUT, raw(case[0], drop))
    equal(put_in_both_apis(node), case[1])


# Node.js reports a reset that arrives together with data as a graceful close.
@rule("Read HTTP responses", "A reset does not complete a body without a length", unsupported=("TypeScript",))
def reset_body(node):
    node = node.another(tcp=True)
    node.on(PUT, raw(OK + b"\r\n" + BODY, lambda request: request.connection.close(reset=True)))
    equal(put_in_both_apis(node), "indeterminate")


@rule("Read HTTP responses", "A connection is reused only if its response allows that", {
    "persistent": (OK + SIZED, 1), "chunked": (OK + CHUNKED + CHUNKS, 1), "close": (OK + b"Connection: TE, Close\r\nConnection: x\r\n" + SIZED, 2),
    "HTTP 1.0": (b"HTTP/1.0 200 OK\r\n" + SIZED, 2), "surplus": (OK + SIZED + OK + SIZED.replace(b"7", b"8"), 2)}, timing=True)
def reuse(node, case):
    node.on(PUT, raw(case[0]))
    client = node.connect(sessions=False)
    client.get(key="k")  # The first call may use another kind of connection.
    equal(([client.put(key="k", value="") for _ in range(2)], len(node.distinct(PUT, "connection"))), ([7, 7], case[1]))


@rule("Read HTTP responses", "An idle connection that the node has closed is not used", {"blocking": False, "asynchronous": True})
def stale_connection(node, asynchronous):
    client = node.connect(sessions=False, asynchronous=asynchronous)
    for _ in range(20):
        equal(client.put(key="k", value=""), 1)
        drop(node.seen(PUT)[-1])
    equal(len(node.seen(PUT)), 20)


@rule("Read HTTP responses", "A request has the address's path prefix, and declines compression")
def prefix(node):
    node = node.another(tcp=True)
    client = node.connect(addresses=[node.address + "/a/b%20c/"], token="secret", sessions=False, asynchronous=True)
    eventually(lambda: [call.take() for call in client.together("get", [{"key": "k"}] * 20)] and bool(node.seen(GET, lambda read: read.batch)))
    for request in (node.seen(GET, batch=None)[0], node.seen(BATCH)[-1]):
        equal(request.path.partition("/v1/")[0], "/a/b%20c")
        equal((request.headers["accept-encoding"], request.headers["authorization"]), ("identity", "Bearer secret"))
    equal((node.seen(BATCH)[-1].headers["content-type"], node.seen(BATCH)[-1].items[0].path), ("application/vnd.coterie.requests", "/v1/values/"))


@rule("Choose a node", "A response that keeps arriving outlasts the attempt's timeout")
def slow_response(node):
    node.on(GET, raw(OK + b'ETag: "1"\r\nContent-Length: 30\r\n\r\n', lambda request: request.connection.write_slowly([b"x"] * 30, 0.1)))
    equal(node.connect(session_ttl=4).get(key="k"), "x" * 30)


@rule("Schedule calls", "A response that keeps arriving does not outlast the call's timeout", {"blocking": False, "asynchronous": True})
def endless_response(node, asynchronous):
    node.on(GET, stall)
    with fails(*NO_EFFECT):
        node.connect(timeout=1, start_offline=True, asynchronous=asynchronous).get(key="k")


@rule("Read HTTP responses", "A cancelled call closes its connection")
def cancelled_call(node):
    node.on(GET, stall)
    client = node.connect(asynchronous=True)
    [reading] = client.together("get", [{"key": "k"}])
    request = node.wait(GET)
    client.abort(call=reading.number)
    equal(reading.outcome(), "cancelled")
    node.wait_closed(request)


@rule("Read HTTP responses", "A response that is not a node's counts as lost", FOREIGN)
def foreign(node, response):
    other = node.another()
    other.on(GET, when(lambda request: request.watch, stream({"type": "reset"}), echo))
    for route in (GET, PUT, OPEN):
        node.on(route, response)
    equal(node.connect(other).get(key="k"), "k")
    equal(node.connect(other).put(key="k", value=""), 1)
    equal(node.connect(other).watch(prefix="").take(), ["reset"])
    equal(put_in_both_apis(node), "indeterminate")


@rule("Read HTTP responses", "The final error names the foreign status", {str(status): status for status in (200, 302, 404, 429)}, timing=True)
def foreign_status(node, status):
    for route in (GET, PUT, PUBLISH):
        node.on(route, proxy(status))
    client = node.connect(sessions=False)
    for operation, arguments in (("put", {"key": "k", "value": ""}), ("publish", {"name": "c", "message": "m"})):
        with fails("indeterminate", naming=f"status {status}"):
            client.begin(operation, **arguments).take()
    with fails(*NO_EFFECT, naming=f"status {status}"):
        node.connect(timeout=3, start_offline=True).get(key="k")


@rule("Read HTTP responses", "A proxy's refusals do not end a stream")
def refused_stream(node):
    node.on("GET journals", stream({"type": "beat", "after": 1}, then=drop), *[proxy(403)] * 4, stream({"type": "gap", "first": 2, "last": 3}))
    equal(node.connect().follow(name="j", after=0).take(), [2, 3])


@rule("Choose a node", "A call that was never sent goes to the next address", {"Unix socket": False, "TCP": True})
def dead_address(node, tcp):
    dead = node.another(tcp)
    dead.stop()
    for sessions in (False, True):
        equal(dead.connect(node, sessions=sessions).put(key="k", value=""), 1)
        with fails(*NO_EFFECT):
            dead.connect(sessions=sessions, timeout=1, start_offline=True).put(key="k", value="")


@rule("Choose a node", "Calls leave a silent node, and return when it responds again", slow=True)
def silent_node(node):
    other = node.another()
    other.on(STATUS, ok(node="other", cluster="c"))
    reader, writer = (node.connect(other) for _ in range(2))
    healthy = node.scripts[STATUS][0]
    for route in (STATUS, PUT):
        node.on(route, hold)
    equal((reader.node(), node.seen(OPEN) + other.seen(OPEN)), ("other", []))
    equal((writer.put(key="k", value=""), other.distinct(PUT, "sequence")), (1, ["1 0 0"]))
    node.on(STATUS, healthy)
    eventually(reader.node, equals("n"))


@rule("Choose a node", "A worker and a watch can start before the cluster")
def late_cluster(node):
    node.on(GET, stream({"type": "reset"}))
    address = pathlib.Path(node.address + ".later")
    client = node.connect(addresses=[str(address)], start_offline=True)
    worker = client.work(name="q", concurrency=1)
    watching = client.begin("watch", prefix="")
    address.symlink_to(node.address)
    node.wait("PUT session/queues")
    node.set_state(11, work="a")
    task = worker.take()
    task.finish(outcome="done")
    equal((task.message, watching.take().take()), ("a", ["reset"]))
