"""Describes each workload once: its sizes, its data, and what counts as an item. The drivers contain only the calls."""

import dataclasses
import os
from collections.abc import Callable
from typing import NamedTuple

from drivers.api import Api
from waiting import eventually

BATCH = 1000
EVENTS = 50


@dataclasses.dataclass(frozen=True)
class Shape:
    """The parameters of a driver's operation at one size."""

    count: int = 1  # The number of keys, entries, slots, caches or listeners that the operation uses.
    length: int = 100  # The bytes of each value or message.
    tally: int = 1  # The number of correct results that the driver must report for each step.
    items: float | None = None  # The items of each step, if that is not the tally.


class Scene(NamedTuple):
    """A workload at one size in a running cluster. All its keys, queues and other objects are named after `name`."""

    api: Api  # The leader, which is the driver's own node only if there is no other.
    name: str
    size: int
    shape: Shape


def nothing(scene: Scene) -> None:
    pass


@dataclasses.dataclass(frozen=True)
class Workload:
    name: str
    operation: str  # The name of the operation in the drivers.
    item: str
    sizes: tuple[int, str]  # The smallest size, and what it counts.
    shape: Callable[[int], Shape]
    setup: Callable[[Scene], None] = nothing
    trigger: Callable[[Scene], None] | None = None  # If set, the driver only receives, and this causes one step's events.
    refill: Callable[[Scene], None] = nothing  # Runs before each trigger, and is not measured.
    finish: Callable[[Scene], None] = nothing  # Waits for the rest of a triggered step, and is measured.
    nodes: str = "a"  # The driver uses a. Several nodes have a cluster key, and b leads them.
    tls: bool = False


def batches(count: int) -> list[range]:
    return [range(first, min(first + BATCH, count)) for first in range(0, count, BATCH)]


def store_keys(scene: Scene) -> None:
    for batch in batches(scene.size):
        puts = [{"op": "put", "key": f"{scene.name}/{i}", "value": "v" * scene.shape.length} for i in batch]
        scene.api.json("POST /v1/transactions", {"then": puts})


def store_large_value(scene: Scene) -> None:
    scene.api.call(f"PUT /v1/values/{scene.name}/0", os.urandom(scene.size))


def change_keys(scene: Scene) -> None:
    for i in range(EVENTS):
        scene.api.call(f"PUT /v1/values/{scene.name}/{i}", b"v" * scene.shape.length)


def add_entries(scene: Scene, kind: str, count: int, **options: object) -> None:
    for batch in batches(count):
        scene.api.json(f"POST /v1/{kind}-batches/{scene.name}", {"entries": [{"message": "v" * scene.shape.length, **options}] * len(batch)})


def fill_journal(scene: Scene) -> None:
    add_entries(scene, "journal", scene.shape.tally)


def fill_queue(scene: Scene) -> None:
    add_entries(scene, "queue", scene.shape.tally)


def fill_with_delayed_entries(scene: Scene) -> None:
    add_entries(scene, "queue", scene.size, delay_ms=86_400_000)
    fill_queue(scene)


def pause_and_fill(scene: Scene) -> None:
    scene.api.json(f"PATCH /v1/queues/{scene.name}", {"paused": True})
    fill_queue(scene)


def pause_and_add_large_entries(scene: Scene) -> None:
    scene.api.json(f"PATCH /v1/queues/{scene.name}", {"paused": True})
    for _ in range(scene.shape.tally):
        scene.api.call(f"POST /v1/queues/{scene.name}?binary=true", os.urandom(scene.size))


def resume(scene: Scene) -> None:
    scene.api.json(f"PATCH /v1/queues/{scene.name}", {"paused": False})


def await_completions(scene: Scene) -> None:
    def is_drained() -> bool:
        totals: dict[str, int] = scene.api.json(f"GET /v1/queues/{scene.name}")["totals"]
        return totals["done"] == totals["added"]
    eventually(is_drained)


def publish(scene: Scene) -> None:
    for _ in range(EVENTS):
        scene.api.call(f"POST /v1/messages/{scene.name}", b"v" * scene.shape.length)


def schedule_jobs(scene: Scene) -> None:
    for i in range(scene.size):
        scene.api.json(f"PUT /v1/jobs/{scene.name}.{i}", {"runner": scene.name, "at": "2099-01-01T00:00:00Z", "on_overlap": "allow"})


def run_jobs(scene: Scene) -> None:
    for i in range(scene.size):
        scene.api.call(f"POST /v1/runs/{scene.name}.{i}")


def open_sessions(scene: Scene) -> None:
    for i in range(scene.size):
        scene.api.json("POST /v1/sessions", {"key": os.urandom(16).hex(), "application": scene.name, "instance": str(i), "named": True, "ttl_ms": 600_000})


def toggle_instance(scene: Scene) -> None:
    path = f"/v1/instances/{scene.name}/0"
    scene.api.json(f"PATCH {path}", {"passive": not scene.api.json(f"GET {path}")["passive"]})


def one_of(size: int) -> Shape:
    return Shape(count=size)


def all_of(size: int) -> Shape:
    return Shape(count=size, tally=size)


def events_for(size: int) -> Shape:
    return Shape(count=size, tally=size * EVENTS)


def kilobytes(size: int, tally: int = 1) -> Shape:
    return Shape(length=size, tally=tally, items=tally * size / 1000)


GET = Workload("get", "get", "call", (100, "stored keys"), one_of, store_keys)
PUT = Workload("put", "put", "call", (100, "stored keys"), one_of, store_keys)
LIST = Workload("list keys", "list", "key and value", (500, "keys"), all_of, store_keys)
WORK = Workload("work, backlog", "work", "entry", (50, "entries"), lambda size: Shape(count=8, tally=size),
                refill=pause_and_fill, trigger=resume, finish=await_completions)
replace = dataclasses.replace

WORKLOADS = [
    GET,
    PUT,
    Workload("get, large", "get", "kB", (10_000, "bytes"), kilobytes, store_large_value),
    Workload("put, large", "put", "kB", (10_000, "bytes"), kilobytes),
    Workload("get many", "get_many", "key", (30, "keys per call"), all_of, store_keys),
    Workload("put many", "put_many", "key", (30, "keys per call"), all_of),
    Workload("transaction", "transact", "put", (10, "puts"), all_of),
    LIST,
    Workload("watch keys", "watch", "change per watch", (1, "watches"), events_for, trigger=change_keys),
    Workload("journal append", "append", "entry", (10, "entries per call"), all_of),
    Workload("journal follow", "follow", "entry", (500, "entries"), all_of, fill_journal),
    Workload("journal consumer", "process", "appended entry", (100, "entries"), all_of, trigger=fill_journal),
    Workload("queue add", "add", "entry", (10, "entries per call"), all_of),
    Workload("queue add, large", "add_binary", "kB", (10_000, "bytes"), kilobytes),
    WORK,
    replace(WORK, name="work, slots", sizes=(10, "slots"), shape=lambda size: Shape(count=size, tally=1000)),
    replace(WORK, name="work, large", item="kB", sizes=(10_000, "bytes"), shape=lambda size: kilobytes(size, 5), refill=pause_and_add_large_entries),
    Workload("queue list", "list_ready", "entry", (200, "entries"), all_of, fill_queue),
    Workload("queue list, one ready", "list_ready", "call", (500, "delayed entries"), one_of, fill_with_delayed_entries),
    Workload("lock", "lock", "new lock", (5, "held locks"), one_of),
    Workload("semaphore", "semaphore", "turn", (10, "waiters"), all_of),
    Workload("cache hit", "hit", "call", (500, "entries"), one_of),
    Workload("cache miss", "miss", "call that evicts", (500, "entries"), one_of),
    Workload("cache tag", "invalidate_tag", "invalidation", (500, "entries"), one_of),
    Workload("cache invalidation", "invalidate", "awaited invalidation", (5, "open caches"), one_of),
    Workload("near-cache hit", "near_hit", "call", (100, "entries"), one_of),
    Workload("messages", "listen", "message per listener", (1, "listeners"), events_for, trigger=publish, nodes="abc"),
    Workload("request and reply", "ask", "request", (10, "bytes"), lambda size: Shape(length=size)),
    Workload("job runs", "run_jobs", "run", (5, "jobs"), all_of, schedule_jobs, run_jobs),
    Workload("job list", "list_jobs", "job", (10, "jobs"), all_of, schedule_jobs),
    Workload("watch instances", "watch_instances", "listed instance", (2, "watching instances"),
             lambda size: Shape(count=size, tally=size, items=size * size), open_sessions, toggle_instance),
    *(replace(workload, name=f"{workload.name}, three nodes", nodes="abc") for workload in (GET, PUT)),
    *(replace(workload, name=f"{workload.name}, TLS", tls=True) for workload in (GET, LIST)),
]
