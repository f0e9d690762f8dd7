"""Runs one child task for each file, and then one report (fan-out and fan-in, or a Celery chord).

    export COTERIE_DEVELOPMENT=1
    coterie-worker python_fan_in &
    python3 python_fan_in.py FILE...

The worker prints the report. Each child has one key for its outcome, and a counter has the number
of children without an outcome, so each child needs a constant number of requests.

A cancellation runs no failure hook, so call `record` for each child that you cancel. Otherwise, its
batch never ends.
"""

from __future__ import annotations

import contextlib
import hashlib
import sys
import uuid
from pathlib import Path

from coterie import Add, Complete, Enqueue, OtherRevision, Put, Remove, RemovePrefix
from coterie.tasks import FailedTask, cluster, configure, running_task, task

configure(start=True)


def start(paths: list[str]) -> None:
    """Enqueues all children atomically. One call of `add_all` takes up to 10,000 entries."""
    batch = f"checksums/{uuid.uuid4()}"
    if not paths:
        report.enqueue(batch)
        return
    cluster().values.put(f"{batch}/pending", str(len(paths)))
    cluster().queue(checksum.queue).add_all(
        checksum.entry(batch, index, path) for index, path in enumerate(paths))


def record(batch: str, index: int, outcome: str) -> None:
    """Counts a child's first outcome, and enqueues the report after the last child.

    Both transactions are conditional, so repeating a call has no effect, except that it finishes
    the work of a call that has crashed between them.
    """
    values, counter, key = cluster().values, f"{batch}/pending", f"{batch}/outcomes/{index:05}"
    with contextlib.suppress(OtherRevision):  # The child was counted, or the batch has ended.
        values.transact(Put(key, outcome), Add(counter, -1),
                        if_revisions={key: 0}, if_exists=counter)
    pending = values.get(counter)
    if pending and pending.text == "0":
        with contextlib.suppress(OtherRevision):  # Another child has enqueued the report.
            values.transact(Remove(counter), Enqueue(report.queue, report.entry(batch)),
                            if_revisions={counter: pending.revision})


@task(queue="checksums", retries=10)
def record_failure(failed: FailedTask, batch: str, index: int, path: str) -> None:
    record(batch, index, f"{path}: no checksum ({failed.cause})")


@task(queue="checksums", timeout=10, on_failure=record_failure)
def checksum(batch: str, index: int, path: str) -> None:
    record(batch, index, f"{path}: {hashlib.sha256(Path(path).read_bytes()).hexdigest()}")


@task(queue="checksums", retries=10)
def report(batch: str) -> None:
    values = cluster().values
    outcomes = [value.text for value in values.items(f"{batch}/outcomes/")]
    print(f"report of {len(outcomes)} files:", *outcomes, sep="\n", flush=True)
    values.transact(RemovePrefix(f"{batch}/"), Complete(running_task().delivery))


if __name__ == "__main__":
    start([str(Path(name).absolute()) for name in sys.argv[1:]] or sys.exit(__doc__))
