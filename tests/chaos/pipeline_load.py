"""A pipeline that moves money through three queues: from the payer to escrow, on to clearing less a fee, and to the payee.

Each stage is one transaction that changes balances, appends to the stage's journal, adds to the next queue and completes its delivery. The handlers
are not idempotent, and they ignore timeouts, stop requests and lost connections. Only the delivery's fencing token prevents a second payment."""

import asyncio
import itertools
import json
import random
from collections.abc import Callable
from typing import Any

from async_http import call, insist, items, request
from service_checks import ACCOUNTS, FEE, STAGES

Json = dict[str, Any]

HANDLER_TIMEOUT = 1.0
STOP_GRACE = 5.0  # After this many more seconds, the cluster retries an entry whose handler is still running.


def effects_of(stage: str, payment: Json) -> Json:
    """Returns the stage's transaction without its delivery."""
    gross, net = payment["amount"], payment["amount"] - FEE
    moves = {"withdraw": {payment["payer"]: -gross, "escrow": gross},
             "clear": {"escrow": -gross, "fees": FEE, "clearing": net},
             "deposit": {"clearing": -net, payment["payee"]: net}}[stage]
    return {"then": [{"op": "add", "key": f"money/{account}", "amount": amount} for account, amount in moves.items()],
            "append": [{"journal": stage, "message": payment["id"]}],
            "enqueue": [entry_for(following, payment) for one, following in itertools.pairwise(STAGES) if one == stage]}


def entry_for(stage: str, payment: Json) -> Json:
    return {"queue": stage, "message": json.dumps(payment), "group": payment["payer"]}


class Pipeline:
    def __init__(self, sockets: list[str], seed: str, tasks: asyncio.TaskGroup, note: Callable[..., None]) -> None:
        self.sockets, self.tasks, self.note = sockets, tasks, note
        self.random = random.Random(f"{seed}/pipeline")
        self.numbers = itertools.count()
        self.handlers: set[asyncio.Task[None]] = set()

    async def configure(self) -> None:
        for stage in STAGES:
            await insist(self.sockets[0], f"PUT queues/{stage}", {"attempts": 1000, "pause_ms": 10, "longest_pause_ms": 100})
            await insist(self.sockets[0], f"PATCH queues/{stage}", {"handler_timeout_ms": int(HANDLER_TIMEOUT * 1000)})

    async def pay(self, socket: str) -> None:
        """Starts a payment. Every fifth one times out in one stage, and every twentieth also outlasts the grace period."""
        number = next(self.numbers)
        payer, payee = map(str, self.random.sample(range(ACCOUNTS), 2))
        delay = 0 if number % 5 else HANDLER_TIMEOUT + 0.5 + (0 if number % 20 else STOP_GRACE)
        payment = {"id": str(number), "payer": payer, "payee": payee, "amount": self.random.randint(FEE + 1, 999),
                   "delays": {STAGES[number % len(STAGES)]: delay}}
        outcome, _ = await call(socket, "POST transactions", {"then": [{"op": "put", "key": f"payment/{number}", "value": ""}],
                                                              "enqueue": [entry_for(STAGES[0], payment)]})
        self.note("payment", outcome=outcome, **payment)

    async def work(self, socket: str, stage: str) -> None:
        async with request(socket, f"POST work/queues/{stage}?at_a_time=2") as stream:
            while line := await stream.line():
                if line["type"] == "work":
                    handler = self.tasks.create_task(self.handle(socket, line, stream.reader))
                    self.handlers.add(handler)
                    handler.add_done_callback(self.handlers.discard)

    async def handle(self, socket: str, line: Json, connection: asyncio.StreamReader) -> None:
        """Commits at any node, so that the handler of a partitioned or killed node can still reach the majority."""
        entry = line["entry"]
        stage, payment = entry["queue"], json.loads(entry["message"])
        await asyncio.sleep(payment["delays"].get(stage, 0) if entry["attempt"] == 1 else 0)
        delivery = {"queue": stage, "id": entry["id"], "fence": entry["fence"], "complete": True}
        outcome, answer = await call(self.random.choice(self.sockets), "POST transactions", {**effects_of(stage, payment), "delivery": delivery})
        if outcome == "refused" and answer["code"] == "lock_lost":
            self.note("fenced", id=payment["id"], stage=stage)
        if (await call(socket, "POST results", {"ticket": line["ticket"], "what": "done" if outcome == "done" else "retry"}))[0] != "done":
            connection.set_exception(EOFError())  # Without an outcome, only closing the stream frees the handler's slot.

    async def finish(self) -> None:
        """Notes the final state, once the queues are drained and the late handlers have tried to commit."""
        socket = self.sockets[0]
        await asyncio.gather(*self.handlers)
        queues = {stage: await insist(socket, f"GET queues/{stage}") for stage in STAGES}
        self.note("settled",
                  payments=[value["key"].removeprefix("payment/") for value in await items(socket, "values?prefix=payment/")],
                  balances={value["key"].removeprefix("money/"): int(value["value"]) for value in await items(socket, "values?prefix=money/")},
                  journals={stage: [entry["message"] for entry in await items(socket, f"journals/?name={stage}")] for stage in STAGES},
                  totals={stage: {**queue["totals"], "timed_out": queue["timed_out"]} for stage, queue in queues.items()})
