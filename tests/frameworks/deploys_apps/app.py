"""The application for gunicorn. Each request increments a counter under a lock, and reports when it held the lock."""

import json
import os
import pathlib
import time
from collections.abc import Callable

import coterie

RELEASE = pathlib.Path(__file__).resolve().parent

os.environ["COTERIE_BIN"] = str(RELEASE / "bin/coterie")
cluster = coterie.start(**json.loads((RELEASE / "settings.json").read_text()))


def application(environ: dict[str, object], start_response: Callable[..., object]) -> list[bytes]:
    with cluster.lock("counter", wait=60) as held:
        acquired = time.monotonic()
        stored = cluster.values.get("count")
        count = int(stored.text) + 1 if stored else 1
        cluster.values.put("count", str(count), guard=held.guard)
        released = time.monotonic()
    start_response("200 OK", [])
    return [json.dumps({"release": RELEASE.name, "pid": os.getpid(), "count": count, "acquired": acquired, "released": released}).encode()]
