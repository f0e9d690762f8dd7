"""Only for mypy, which reports an `ignore` that is not needed: blocking calls keep their types."""

import coterie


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
