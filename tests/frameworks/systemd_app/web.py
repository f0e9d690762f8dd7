"""The web application of systemd_deploys.py. The test appends `record` to the manual's tasks.py."""

import pathlib
from collections.abc import Callable

import tasks
from coterie.tasks import cluster

RELEASE = pathlib.Path(__file__).resolve().parent.name

cluster()


def app(environ: dict[str, str], start_response: Callable[..., object]) -> list[bytes]:
    key = environ["PATH_INFO"].removeprefix("/")
    cluster().values.put(f"web/{key}", RELEASE)
    tasks.record.enqueue(key)
    start_response("200 OK", [])
    return [RELEASE.encode()]
