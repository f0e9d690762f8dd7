#!/usr/bin/env python3
"""A thousand clients hold locks over HTTP while nodes are killed, frozen and stopped: never two owners, and no lock is
left. Beside them a watch is cut again and again, and sees each change once.

The faults need a short TTL, so they run only with --timing. Without it, the TTL is long, and only a closed connection frees a lock."""

import asyncio
import json
import random
import resource
import signal
import time

from api import door
from nodes import TIMING, check, cluster, eventually, finish, workspace

CLIENTS, LOCKS = 1000, 500
TTL = ("--session-ttl", "3s") if TIMING else ()


class crowd:
    """A client believes in its lock for as long as it was told, whatever becomes of its connection."""

    def __init__(self, nodes):
        self.nodes, self.chance = nodes, random.Random(38)
        self.believed, self.fences = {}, {}  # by lock: until when its last owner believes in it, and its fence
        self.holders, self.grants, self.endings, self.wrong = {}, 0, 0, []
        self.changes = []  # the values that the watch saw; None is a reset

    async def ask(self, node, line):
        """HTTP/1.0 has no chunks."""
        reader, writer = await asyncio.open_unix_connection(self.nodes.folder / node / "api.sock")
        sent = time.monotonic()
        writer.write(f"{line} HTTP/1.0\r\n\r\n".encode())
        try:
            head = await reader.readuntil(b"\r\n\r\n")
            while head.startswith(b"HTTP/1.1 200") and (text := await reader.readline()):
                yield sent, json.loads(text)
        finally:
            writer.close()

    async def own(self, client, lock, node):
        until, leave = [0.0], None
        lines = self.ask(node, f"POST /v1/locks/{lock}?beats=true")
        try:
            async for sent, line in lines:
                now = time.monotonic()
                if line["type"] == "held":
                    if self.believed.get(lock, [0])[0] > now or self.fences.get(lock, 0) >= int(line["fence"]):
                        self.wrong.append((lock, line))
                    self.believed[lock], self.fences[lock], self.holders[client] = until, int(line["fence"]), node
                    self.grants += 1
                    leave = now + self.chance.uniform(1, 4)
                if "valid_ms" in line:
                    until[0] = sent + (line["at_ms"] + line["valid_ms"]) / 1000
                self.endings += line["type"] == "ending"
                if line["type"] == "ending" or (leave and now > leave):
                    until[0] = 0
                    break
        finally:
            self.holders.pop(client, None)
            await lines.aclose()

    async def client(self, number):
        while True:
            try:
                await self.own(number, f"l{number % LOCKS}", self.chance.choice("abc"))
            except (OSError, asyncio.IncompleteReadError):
                pass
            await asyncio.sleep(self.chance.uniform(0, 0.5))

    async def count(self):
        while True:
            try:
                node = door(self.nodes.folder / self.chance.choice("abc") / "api.sock")
                await asyncio.to_thread(node, "POST", "transactions", {"then": [{"op": "add", "key": "n"}]}, timeout_ms=500)
            except OSError:
                await asyncio.sleep(0.01)

    async def watch(self):
        after = 0
        while True:
            lines = self.ask(self.chance.choice("abc"), f"GET /v1/values/n?watch=true&after={after}")
            try:
                async for _, line in lines:
                    if line["type"] == "reset":
                        self.changes.append(None)
                    if line["type"] == "put":
                        self.changes.append(int(line["value"]))
                    after = line.get("after", after)
                    if line["type"] == "put" and self.chance.random() < 0.1:
                        break
            except (OSError, asyncio.IncompleteReadError):
                await asyncio.sleep(0.01)
            await lines.aclose()

    async def until(self, what, condition):
        check(what, await asyncio.to_thread(eventually, condition))

    async def all_serve(self, what):
        grants = self.grants
        await self.until(what, lambda: self.grants > grants + 100 and len(self.holders) > LOCKS * 0.8 and set(self.holders.copy().values()) == set("abc"))

    async def taken_over(self, what, node):
        before = {f"l{c % LOCKS}": self.fences[f"l{c % LOCKS}"] for c, n in self.holders.items() if n == node}
        await self.until(what, lambda: sum(self.fences[lock] > fence for lock, fence in before.items()) > len(before) / 4)

    async def faults(self):
        nodes = self.nodes
        leader = await asyncio.to_thread(eventually, nodes.leader)
        nodes.kill(leader)
        await self.taken_over("others get those of a leader that is killed", leader)
        nodes.start(leader, *TTL)
        await self.all_serve("it serves again")
        frozen = next(n for n in "abc" if n != leader)
        nodes.signal(frozen, signal.SIGSTOP)
        await self.taken_over("others get those of a node that is frozen", frozen)
        nodes.signal(frozen, signal.SIGCONT)
        await self.all_serve("it serves again")
        check("a node that stops tells its holders", await asyncio.to_thread(nodes.stop, "c") == 0 and self.endings > 0, self.endings)

    async def run(self):
        tasks = [asyncio.create_task(t) for t in (self.count(), self.watch(), *map(self.client, range(CLIENTS)))]
        await self.all_serve("the locks go round")
        if TIMING:
            await self.faults()
        else:
            await self.until("the waiters get their turn", lambda: self.grants > CLIENTS and len(self.changes) > 50)
        ended = [t.exception() for t in tasks if t.done()]
        for t in tasks:
            t.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        check("all clients went on", ended == [], ended)


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with workspace() as folder:
        nodes = cluster(folder)
        try:
            for name in "abc":
                nodes.start(name, *TTL)
            nodes.wait(3)
            c = crowd(nodes)
            asyncio.run(c.run())
            check(f"never two owners, and fences rise, in {c.grants} grants", c.wrong == [], c.wrong[:5])
            jumps = [(x, y) for x, y in zip(c.changes, c.changes[1:]) if x and y and y != x + 1]
            check(f"the watch saw each of {len(c.changes)} changes once, or one of {c.changes.count(None)} resets",
                  len(c.changes) > 50 and not jumps, jumps[:5])
            a = door(nodes.folder / "a/api.sock")

            def left():
                return [x for x in a("GET", "locks", limit=1000).body.get("items", [{"idle": False}]) if not x["idle"]]
            check("no lock is left", eventually(lambda: not left()))
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
