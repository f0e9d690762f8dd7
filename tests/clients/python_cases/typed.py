"""Only for mypy, which reports an `ignore` that is not needed: blocking calls keep their types."""

import asyncio
from datetime import timedelta

import coterie
from coterie import tasks


@tasks.task
def count(text: str) -> int:
    tasks.running_task().delivery.progress(text)
    return len(text)


@tasks.task(retries=1)
async def count_later(text: str) -> int:
    return len(text)


async def results() -> int:
    count.enqueue(1)  # type: ignore[arg-type]
    count.using(idempotency_key=17).enqueue("").get().upper()  # type: ignore[attr-defined]
    (await count_later.enqueue("")).upper()  # type: ignore[attr-defined]
    return await (await count_later.aenqueue("")).aget(1)


async def with_options(cluster: coterie.Cluster) -> object:
    await asyncio.to_thread(cluster.queue("name").add, "", idempotency_key="key")
    coterie.NewTask("", key="key")  # type: ignore[call-arg]
    coterie.QueueOptions(pause=1)  # type: ignore[call-arg]
    return coterie.QueueOptions(backoff=timedelta(seconds=1)).backoff


def wrong(cluster: coterie.Cluster) -> None:
    cluster.values.put("key", 1)  # type: ignore[arg-type]
    cluster.lock("name", patience=1)  # type: ignore[call-arg]
    cluster.lock("name").fence.upper()  # type: ignore[attr-defined]
    cluster.config("name", 1).set("text")  # type: ignore[arg-type]
    cluster.values.get("key").text  # type: ignore[union-attr]
    for task in cluster.queue("name").work():
        task.params  # type: ignore[attr-defined]
    for entry in cluster.journal("name").follow():
        entry.message  # type: ignore[union-attr]
    cluster.loading_cache("name", chr).get("key")  # type: ignore[arg-type]
    cluster.cached_reference("name", lambda: 1).get().upper()  # type: ignore[attr-defined]
