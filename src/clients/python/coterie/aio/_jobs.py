"""Jobs: what is to run when, and the runners that do it."""

from __future__ import annotations

from datetime import datetime
from typing import Any, AsyncIterator, Literal, Mapping

from .._core.client import Client
from .._core.http import Request
from .._core.shapes import encoded, ms, parse, rfc3339
from .._core.work import WorkFeed
from ..errors import NotFound
from ..records import Job, PastRun, Scheduled
from ._streams import Worker
from ._work import Run


class Jobs:
    def __init__(self, client: Client) -> None:
        self._client = client

    async def put(
        self, id: str, *, runner: str, cron: str | None = None, every: float | None = None,
        at: datetime | None = None, after: str | None = None, zone: str | None = None,
        begin: datetime | None = None, end: datetime | None = None,
        params: Mapping[str, Any] | None = None, tags: Mapping[str, str] | None = None,
        dst_gap: Literal["shift", "skip", "at_transition"] | None = None,
        dst_overlap: Literal["automatic", "first", "both"] | None = None,
        on_misfire: Literal["fire_once", "skip", "fire_all"] | None = None,
        on_overlap: Literal["skip", "allow", "queue_one", "cancel_running"] | None = None,
        catch_up: float | None = None, jitter: float | None = None, retries: int | None = None,
        retry_pause: float | None = None, keep: float | None = None, rerun_if_lost: bool = False,
        on_failure: str | None = None, replace: bool = True,
    ) -> Scheduled:
        """Adds a job, or replaces it. It has one of `cron`, `every` and `at`, or only `after`."""
        body = encoded({
            "runner": runner, "cron": cron, "every_ms": ms(every), "at": rfc3339(at),
            "after": after, "zone": zone, "begin": rfc3339(begin), "end": rfc3339(end),
            "params": dict(params or {}), "tags": dict(tags or {}), "dst_gap": dst_gap,
            "dst_overlap": dst_overlap, "on_misfire": on_misfire, "on_overlap": on_overlap,
            "catch_up_ms": ms(catch_up), "jitter_ms": ms(jitter), "retries": retries,
            "retry_pause_ms": ms(retry_pause), "keep_ms": ms(keep), "rerun_if_lost": rerun_if_lost,
            "on_failure": on_failure})
        headers = {} if replace else {"If-None-Match": "*"}
        request = Request("PUT", "jobs", id, body=body, headers=headers)
        return parse(Scheduled, await self._client.json(request))

    async def get(self, id: str) -> Job | None:
        try:
            return parse(Job, await self._client.json(Request("GET", "jobs", id)))
        except NotFound:
            return None

    def all(self, *, runner: str | None = None) -> AsyncIterator[Job]:
        return self._client.items(Job, Request("GET", "jobs", query={"runner": runner}))

    async def pause(self, id: str) -> None:
        await self._client.call(Request("PATCH", "jobs", id, body=encoded({"paused": True})))

    async def resume(self, id: str) -> None:
        await self._client.call(Request("PATCH", "jobs", id, body=encoded({"paused": False})))

    async def run(self, id: str) -> None:
        """Runs it now, and does not wait for that."""
        await self._client.call(Request("POST", "runs", id))

    async def cancel(self, id: str) -> int:
        """Asks its runs to stop, and gives their number."""
        return int((await self._client.json(Request("DELETE", "runs", id)))["count"])

    async def remove(self, id: str) -> None:
        """With its history."""
        await self._client.call(Request("DELETE", "jobs", id))

    async def history(self, id: str, *, limit: int = 100) -> list[PastRun]:
        """The newest runs first."""
        page = await self._client.json(Request("GET", "runs", id, {"limit": limit}))
        return [parse(PastRun, run) for run in page["items"]]

    def runner(self, name: str) -> Worker[Run]:
        """Is one node's runner. Raises Exists when each that the client knows has one."""
        return Worker(WorkFeed(self._client, Request("POST", "work/jobs", name)), Run)
