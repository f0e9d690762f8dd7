"""A minimal asyncio client for a node's api.sock. `request` and `call` never retry, so their users see exactly what the node answered."""

import asyncio
import contextlib
import json

BROKEN = (OSError, EOFError, asyncio.TimeoutError)  # The request may or may not have been executed.


class Response:
    def __init__(self, reader, head):
        first, *fields = head.decode().strip().split("\r\n")
        self.reader, self.status, self.buffer = reader, int(first.split()[1]), b""
        self.headers = dict(field.lower().split(": ", 1) for field in fields)

    async def body(self):
        return await self.reader.readexactly(int(self.headers.get("content-length", 0)))

    async def line(self):
        """Returns the next line of a stream. Raises EOFError if the stream was refused or has ended."""
        while b"\n" not in self.buffer:
            if self.status != 200 or not (size := int(await self.reader.readuntil(b"\r\n"), 16)):
                raise EOFError
            self.buffer += (await self.reader.readexactly(size + 2))[:-2]
        text, self.buffer = self.buffer.split(b"\n", 1)
        if (line := json.loads(text))["type"] == "end":
            raise EOFError
        return line


@contextlib.asynccontextmanager
async def request(socket, target, body=b""):
    """Sends a request such as "GET values/a" on a new connection, which is closed at the end of the block."""
    body = body if isinstance(body, bytes) else json.dumps(body).encode()
    reader, writer = await asyncio.open_unix_connection(socket)
    try:
        writer.write(f"{target.replace(' ', ' /v1/')} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        yield Response(reader, await reader.readuntil(b"\r\n\r\n"))
    finally:
        writer.transport.abort()


async def call(socket, target, body=b"", seconds=15, parse=True):
    """Returns the outcome and the JSON answer. The outcome is "done", "refused" (nothing was done) or "unknown"."""
    try:
        async with asyncio.timeout(seconds), request(socket, target, body) as response:
            text = await response.body()
    except BROKEN:
        return "unknown", None
    if response.status < 300:
        return "done", json.loads(text) if text and parse else None
    problem = json.loads(text)
    return "unknown" if problem["repeat"] == "same_key" else "refused", problem


async def insist(socket, target, body=b""):
    """Repeats an idempotent request until it succeeds, and returns the JSON answer."""
    while (got := await call(socket, target, body))[0] != "done":
        await asyncio.sleep(0.2)
    return got[1]


async def items(socket, path):
    """Returns the items of all pages of a listing. The path must have a query."""
    found, cursor = [], ""
    while True:
        page = await insist(socket, f"GET {path}&limit=1000{cursor}")
        found += page["items"]
        if page["next"] is None:
            return found
        cursor = f"&after={page['next']}"
