"""The HTTP API of a node for the integration tests. Each request, answer and line is held against the node's OpenAPI
document: a member that is not described fails as one that is missing does."""

import contextlib
import http.client
import json
import re
import socket
import urllib.parse

from waiting import eventually

TYPES = {"string": str, "integer": int, "number": (int, float), "boolean": bool, "object": dict, "array": list, "null": type(None)}


def monitoring(port, path, method="GET", headers=None):
    """Returns the status, text and headers of a page of `--http`. The node waits only a second for its own loop, which a pause outlasts."""
    def fetch():
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request(method, path, headers=headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode(), dict(response.getheaders())
    return eventually(fetch, lambda page: page[1] != "the node does not answer\n")


class over_socket(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("localhost", timeout=60)
        self.path = str(path)

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


class description:
    def __init__(self, document):
        self.document, self.called, self.shapes_seen = document, set(), set()

    def wrong(self, value, schema):
        """What is, or None."""
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            why = self.wrong(value, self.document["components"]["schemas"][name])
            self.shapes_seen |= set() if why else {name}
            return why
        if choices := schema.get("anyOf") or schema.get("oneOf"):
            reasons = [self.wrong(value, s) for s in choices]
            return None if reasons.count(None) == 1 else f"{value} is not just one of {reasons}"
        if not isinstance(value, TYPES[schema["type"]]) or (isinstance(value, bool) and schema["type"] != "boolean"):
            return f"{value!r} is no {schema['type']}"
        pattern = r"^\d{4}-\d\d-\d\dT[\d:.]+Z$" if schema.get("format") == "date-time" else schema.get("pattern")
        if value not in schema.get("enum", [value]) or (pattern and not re.match(pattern, value)):
            return f"{value!r} is not as {schema}"
        if "properties" in schema:
            if odd := (set(value) - set(schema["properties"])) | (set(schema["required"]) - set(value)):
                return f"{odd} are missing or not described"
            return next(filter(None, (self.wrong(v, schema["properties"][k]) for k, v in value.items())), None)
        return next(filter(None, (self.wrong(v, schema["items"]) for v in value)), None) if "items" in schema else None

    def hold(self, value, schema):
        if why := self.wrong(value, schema):
            raise AssertionError(f"not as described: {why}")
        return value

    def operation(self, method, path):
        for pattern, methods in self.document["paths"].items():
            if re.fullmatch(pattern.replace("{name}", ".*"), path, re.S) and method.lower() in methods:
                return methods[method.lower()]
        return None

    def uncalled(self):
        return sorted({o["operationId"] for methods in self.document["paths"].values() for o in methods.values()} - self.called)


class answer:
    """`body` is JSON or bytes. Of a stream it is None, and `line` gives the lines."""

    def __init__(self, connection, described, operation):
        self.connection, self.described = connection, described
        self.response = connection.getresponse()
        self.status, self.headers, self.body = self.response.status, self.response.headers, None
        kind = self.headers.get("Content-Type")
        if self.status >= 400:
            assert kind == "application/problem+json", kind
            self.body = described.hold(json.loads(self.response.read()), {"$ref": "/problem"})
            assert self.body["status"] == self.status
        else:
            described.called.add(operation["operationId"])
            content = operation["responses"][str(self.status)].get("content")
            self.schema = content[kind].get("schema") if content else None
            if kind == "application/x-ndjson":
                return
            self.body = self.response.read()
            if self.schema:
                self.body = described.hold(json.loads(self.body), self.schema)
        self.close()

    def __repr__(self):
        return f"{self.status} {self.body!r:.500}"

    @property
    def code(self):
        return self.body["code"] if self.status >= 400 else None

    def line(self, beats=False):
        """None when the stream is over."""
        while text := self.response.readline():
            line = self.described.hold(json.loads(text), self.schema)
            if beats or line["type"] != "beat":
                return line
        return None

    def send(self, line):
        """In the request's own body."""
        text = json.dumps(line).encode() + b"\n"
        self.connection.sock.sendall(b"%x\r\n%s\r\n" % (len(text), text))

    def close(self):
        self.response.close()
        self.connection.close()


class door:
    """A socket's path, or a port."""
    described = None

    def __init__(self, at, token=None, tls=None):
        self.at, self.token, self.tls = at, token, tls

    def connect(self):
        if not isinstance(self.at, int):
            return over_socket(self.at)
        if self.tls:
            return http.client.HTTPSConnection("localhost", self.at, timeout=60, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.at, timeout=60)

    def __call__(self, method, path, body=None, headers=None, **options):
        if door.described is None:
            first = self.connect()
            first.request("GET", "/v1/openapi.json")
            door.described = description(json.load(first.getresponse()))
            first.close()
        operation = door.described.operation(method, "/v1/" + path)
        headers = {**({"Authorization": f"Bearer {self.token}"} if self.token else {}), **(headers or {})}
        query = urllib.parse.urlencode({k: str(v).lower() if isinstance(v, bool) else v for k, v in options.items()})
        connection = self.connect()
        connection.request(method, "/v1/" + urllib.parse.quote(path) + (query and "?" + query),
                           json.dumps(body).encode() if isinstance(body, dict) else body.encode() if isinstance(body, str) else body, headers)
        got = answer(connection, door.described, operation)
        if got.status < 400:
            known = {p["name"] for p in operation["parameters"]}
            assert set(options) <= known, f"{options} are taken, and not described"
            if isinstance(body, dict):
                door.described.hold(body, operation["requestBody"]["content"]["application/json"]["schema"])
        return got

    def must(self, method, path, *arguments, **options):
        """Sends a request that has to succeed, such as one that prepares a check."""
        got = self(method, path, *arguments, **options)
        assert got.status < 400, f"{method} {path} failed with {got}"
        return got

    def with_quorum(self, *arguments, **options):
        """Waits for the end of an election, for the few requests that the node refuses instead of delaying them."""
        return eventually(lambda: self(*arguments, **options), lambda got: got.code != "no_quorum")

    def raw(self, text):
        """All that is answered to these bytes, until the node closes."""
        connection = self.connect()
        connection.connect()
        with connection.sock as s:
            s.sendall(text)
            return b"".join(iter(lambda: s.recv(65536), b""))
