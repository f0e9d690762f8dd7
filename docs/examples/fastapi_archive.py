"""A FastAPI application whose tasks compress documents and upload them to ARCHIVE_URL.

    export COTERIE_DEVELOPMENT=1
    uvicorn fastapi_archive:app
    coterie-worker fastapi_archive
"""

import asyncio
import os
import subprocess
from contextlib import asynccontextmanager
from types import SimpleNamespace
from typing import AsyncIterator
from uuid import UUID

import httpx
from coterie import tasks
from fastapi import Body, FastAPI, HTTPException

# The web server and the worker share these settings. In production, name the node's settings with
# start={"config": "/etc/archive/coterie.toml"}.
tasks.configure(start=True, application="archive")

shared = SimpleNamespace()  # The tasks of a process share these connections.


@tasks.on_process_start
async def open_storage() -> None:
    shared.storage = httpx.AsyncClient(base_url=os.environ["ARCHIVE_URL"], timeout=60)


@tasks.on_process_stop
async def close_storage() -> None:
    await shared.storage.aclose()


@tasks.task(queue="archive", timeout=300, retries=5, retry_on=httpx.HTTPError)
async def archive(name: str, text: str) -> None:
    compressed = await asyncio.to_thread(subprocess.check_output, ["gzip"], input=text.encode())
    response = await shared.storage.put(f"/{name}.gz", content=compressed)
    response.raise_for_status()


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with tasks.lifespan() as app.state.cluster:
        yield


app = FastAPI()
app.router.lifespan_context = lifespan  # From FastAPI 0.93, write FastAPI(lifespan=lifespan).


@app.put("/documents/{name}", status_code=202)
async def submit(name: UUID, text: str = Body(embed=True)) -> None:
    # The key makes it safe to repeat the request.
    result = await archive.using(idempotency_key=name).aenqueue(str(name), text)
    await app.state.cluster.values.put(f"archive/{name}", result.id, ttl=24 * 3600)


@app.get("/documents/{name}")
async def state(name: UUID) -> str:
    task_id = await app.state.cluster.values.get(f"archive/{name}")
    status = task_id and await asyncio.to_thread(tasks.TaskResult(task_id.text).status)
    if not status:
        raise HTTPException(404)
    return str(status.state)
