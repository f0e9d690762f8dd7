#!/usr/bin/env python3
"""The rack's HTTP workload: transactions, watches, queues, elections, lock breaks, lock delays and pipeline_load.py at every node.

usage: service_load.py FOLDER NODES SEED PACE

It prints the notes that service_checks.py reads. When its input ends, it drains the queues and notes the final state."""

import asyncio
import contextlib
import itertools
import json
import random
import sys
from functools import partial
from time import monotonic_ns as now

from async_http import BROKEN, call, insist, items, request
from pipeline_load import Pipeline
from service_checks import ACCOUNTS, BREAK_NOTICE, DELAY, MS, STAGES


def note(what, **fields):
    print(json.dumps({"what": what, **fields}), flush=True)


class Validity:
    """The time until which a stream's hold is certain. It counts from the request, so a late line cannot extend it."""

    def __init__(self):
        self.asked, self.until = now(), 0

    async def read(self, stream):
        line = await stream.line()
        if "valid_ms" in line:
            self.until = self.asked + (line["at_ms"] + line["valid_ms"]) * MS
        return line

    async def keep(self, stream, seconds):
        """Holds on for this long or until the stream ends, and returns the last moment at which the hold was certain."""
        certain = now()
        try:
            async with asyncio.timeout(seconds):
                while True:
                    await self.read(stream)
                    certain = now()
        except asyncio.TimeoutError:
            certain = now()
        except BROKEN:
            pass
        return min(certain, self.until)


class Client:
    def __init__(self, node, sockets, seed):
        self.node, self.socket, self.sockets = node, sockets[node], sockets
        self.random = random.Random(f"{seed}/{node}")
        self.ids = (f"{node}-{i}" for i in itertools.count())
        self.watched = None  # the revision and the value that the watch delivered last

    async def transfer(self):
        asked = now()
        outcome, page = await call(self.socket, "GET values?prefix=bank/")
        if outcome != "done":
            return
        balances, revisions = ({v["key"]: int(v[field]) for v in page["items"]} for field in ("value", "revision"))
        note("balances", call=asked, revision=page["revision"], balances=balances)
        name, amount = next(self.ids), self.random.randint(1, 99)
        moves = dict(zip(self.random.sample([f"bank/{i}" for i in range(ACCOUNTS)], 2), (amount, -amount)))
        outcome, answer = await call(self.socket, "POST transactions", {
            "if": [{"key": key, "revision": revisions.get(key, 0)} for key in moves],
            "then": [*({"op": "put", "key": key, "value": str(balances.get(key, 0) + by)} for key, by in moves.items()),
                     {"op": "put", "key": f"receipt/{name}", "value": ""}, {"op": "add", "key": "transfers", "amount": 1}]})
        note("transfer", id=name, moves=moves, outcome=outcome, at=now(), revision=answer["revision"] if outcome == "done" else 0)

    async def watch(self):
        async with request(self.socket, "GET values/transfers?watch=true" + (f"&after={self.watched[0]}" if self.watched else "")) as stream:
            while line := await stream.line():
                if line["type"] == "reset":
                    self.watched = None
                elif "value" in line:
                    if self.watched:
                        note("watched", node=self.node, before=self.watched[1], value=int(line["value"]))
                    self.watched = line["revision"], int(line["value"])

    async def produce(self):
        """Some adds are repeated at another node with the same idempotency key."""
        name = next(self.ids)
        for socket in (self.socket, self.random.choice(list(self.sockets.values()))):
            outcome, _ = await call(socket, "POST queue-batches/work", {"entries": [{"message": name, "key": name, "group": self.node}]})
            note("add", id=name, outcome=outcome)
            if outcome != "unknown" and self.random.random() < 0.8:
                return

    async def work(self):
        validity = Validity()
        async with request(self.socket, "POST work/queues/work") as stream:
            while line := await validity.read(stream):
                if line["type"] == "work":
                    entry, began = line["entry"], now()
                    await asyncio.sleep(0.01)
                    note("delivery", id=entry["message"], entry=entry["id"], key=entry["group"], fence=int(entry["fence"]),
                         **{"from": began, "to": min(now(), validity.until)})
                    if (await call(self.socket, "POST results", {"ticket": line["ticket"], "what": "done"}))[0] != "done":
                        return

    async def hold(self, path, key, seconds, releases=True):
        validity = Validity()
        async with request(self.socket, f"POST {path}") as stream:
            fence, began = int((await validity.read(stream))["fence"]), now()
            ended = await validity.keep(stream, self.random.uniform(0, seconds))
            note("hold", node=self.node, key=key, fence=fence, released=releases, **{"from": began, "to": ended})
            if releases:
                await call(self.socket, f"DELETE locks/{key}?fence={fence}")

    async def lock(self):
        await self.hold("locks/plain", "plain", 0.2)

    async def lead(self):
        await self.hold("elections/lead", "lead", 0.5)

    async def lock_with_delay(self):
        await self.hold(f"locks/delayed?delay_ms={DELAY // MS}", "delayed", 2, releases=self.random.random() < 0.3)

    async def lock_and_break(self):
        validity = Validity()
        async with request(self.socket, "POST locks/broken") as stream:
            fence = (await validity.read(stream))["fence"]
            other = self.random.choice([s for s in self.sockets.values() if s != self.socket])
            if (await call(other, f"DELETE locks/broken?fence={fence}"))[0] == "done":
                broken = now()
                write, _ = await call(other, f"PUT values/fenced?lock=broken&fence={fence}")
                note("break", node=self.node, at=broken, write=write, to=await validity.keep(stream, BREAK_NOTICE / 1e9 + 1))
        await asyncio.sleep(1)

    async def repeat(self, action, pause, stop):
        while not stop.is_set():
            with contextlib.suppress(*BROKEN):
                await action()
            await asyncio.sleep(self.random.uniform(0, 2 * pause))

    async def drain(self, queue):
        while any(map((await insist(self.socket, f"GET queues/{queue}")).get, ("length", "taken", "aside"))):
            for entry in (await insist(self.socket, f"GET aside/{queue}"))["items"]:  # These were lost with five workers.
                await call(self.socket, f"POST aside/{queue}?id={entry['id']}")
            await asyncio.sleep(0.2)

    async def finish(self):
        note("final", receipts=[v["key"].removeprefix("receipt/") for v in await items(self.socket, "values?prefix=receipt/")],
             balances={v["key"]: int(v["value"]) for v in await items(self.socket, "values?prefix=bank/")})


async def main(folder, nodes, seed, pace):
    sockets = {n: f"{folder}/{n}/api.sock" for n in nodes}
    clients, stop, never = [Client(n, sockets, seed) for n in nodes], asyncio.Event(), asyncio.Event()
    async with asyncio.TaskGroup() as tasks:
        writers = [tasks.create_task(c.repeat(a, 0.2 * float(pace), stop)) for c in clients for a in (c.transfer, c.produce)]
        others = [tasks.create_task(c.repeat(a, 0.2, never)) for c in clients
                  for a in (c.watch, c.work, c.lock, c.lead, c.lock_with_delay, c.lock_and_break)]
        pipeline = Pipeline(list(sockets.values()), seed, tasks, note)
        await pipeline.configure()
        writers += [tasks.create_task(c.repeat(partial(pipeline.pay, c.socket), 1.5 * float(pace), stop)) for c in clients]
        others += [tasks.create_task(c.repeat(partial(pipeline.work, c.socket, stage), 0.2, never)) for c in clients for stage in STAGES]
        await asyncio.to_thread(sys.stdin.read)
        stop.set()
        await asyncio.gather(*writers)
        for queue in ("work", *STAGES):
            await clients[0].drain(queue)
        await clients[0].finish()
        await pipeline.finish()
        for task in others:
            task.cancel()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
