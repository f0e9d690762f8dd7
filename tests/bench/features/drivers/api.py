"""A small HTTP client, with which the runner prepares the workloads and the HTTP driver makes its calls."""

import http.client
import json
import os
import socket
import ssl
from collections.abc import Iterator
from typing import Any


class Api(http.client.HTTPConnection):
    """One connection to a data directory's socket, or to an https:// address."""

    def __init__(self, address: str = os.environ.get("COTERIE_API", "")) -> None:
        self.address, self.tls = address, address.startswith("https://")
        super().__init__(address.removeprefix("https://") if self.tls else "localhost", timeout=120)

    def connect(self) -> None:
        if self.tls:
            super().connect()
            self.sock = ssl.create_default_context(cafile=os.environ["COTERIE_CA"]).wrap_socket(self.sock, server_hostname=self.host)
        else:
            self.sock = socket.socket(socket.AF_UNIX)
            self.sock.settimeout(self.timeout)
            self.sock.connect(f"{self.address}/api.sock")

    def open(self, line: str, body: bytes | None = None) -> http.client.HTTPResponse:
        method, path = line.split()
        self.request(method, path, body, {"Authorization": f"Bearer {os.environ['COTERIE_TOKEN']}"} if self.tls else {})
        response = self.getresponse()
        if response.status >= 300:
            raise RuntimeError(f"{line} failed: {response.read().decode()}")
        return response

    def call(self, line: str, body: bytes | None = None) -> bytes:
        return self.open(line, body).read()

    def json(self, line: str, body: object = None) -> Any:
        return json.loads(self.call(line, None if body is None else json.dumps(body).encode()) or "null")

    def stream(self, line: str) -> Iterator[Any]:
        """Yields the lines of a stream, and closes the connection with the iterator."""
        try:
            yield from map(json.loads, self.open(line))
        finally:
            self.close()

    def is_ready(self) -> bool:
        try:
            return bool(self.json("GET /v1/status")["ready"])
        except OSError:
            self.close()
            return False
