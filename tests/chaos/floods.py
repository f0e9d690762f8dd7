#!/usr/bin/env python3
"""Expensive requests: the rack uses them as a fault, and overload.py as its load.

usage: floods.py SOCKET KIND SECONDS"""

import asyncio
import contextlib
import json
import sys

from async_http import BROKEN, call, request

REQUESTS = {
    "bulk_adds": ("POST queue-batches/flood", json.dumps({"entries": [{"message": "m"}] * 500}).encode()),
    "large_reads": ("GET values?prefix=flood/&limit=1000", b""),
    "large_writes": ("PUT values/flooded", b"x" * 100_000),
}


async def prepare(socket):
    """Stores the megabyte that large_reads lists."""
    return await call(socket, "POST transactions", {"then": [{"op": "put", "key": f"flood/{i}", "value": "x" * 1000} for i in range(1000)]})


async def flood(socket, kind, seconds):
    async def repeat():
        while True:
            if (await call(socket, *REQUESTS[kind], parse=False))[0] != "done":
                await asyncio.sleep(0.1)

    async def watch():
        with contextlib.suppress(*BROKEN):
            async with request(socket, "GET elections/lead?watch=true") as stream:
                while True:
                    await stream.line()

    with contextlib.suppress(asyncio.TimeoutError):
        async with asyncio.timeout(seconds):
            if kind == "large_reads":
                await prepare(socket)
            await asyncio.gather(*([watch() for _ in range(500)] if kind == "watchers" else [repeat() for _ in range(64)]))
    if kind == "bulk_adds":
        await call(socket, "DELETE queues/flood")


if __name__ == "__main__":
    asyncio.run(flood(sys.argv[1], sys.argv[2], float(sys.argv[3])))
