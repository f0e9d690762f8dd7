"""The asyncio client leaves the event loop's default executor to the application."""

import asyncio
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor

from pytest import raises

import coterie
from coterie import tasks
from coterie._core.common.blocking_calls import call_in_thread
from support import CLIENT, PATIENCE


def forbid_executor():
    executor = ThreadPoolExecutor()
    executor.shutdown()  # It now raises RuntimeError for every function.
    asyncio.get_running_loop().set_default_executor(executor)


async def test_the_lifespan_and_directories_need_no_executor(nodes, monkeypatch):
    forbid_executor()
    monkeypatch.setattr(coterie._shared, "_configured", {"nodes": nodes.folder / "a", **CLIENT})
    async with tasks.lifespan() as cluster:
        assert (await cluster.data_directory("tmp")).is_dir()


async def test_resolving_a_host_name_needs_no_executor(nodes, cluster):
    forbid_executor()
    token = cluster.admin.add_token("by-name", "read")
    trust = ssl.create_default_context(cafile=nodes.pem)
    trust.check_hostname = False
    async with coterie.aio.connect(nodes.url.replace("127.0.0.1", "localhost"), token=token,
                                   ca=trust, **CLIENT) as by_name:
        assert (await by_name.status()).node == "a"


async def test_retrying_a_call_that_hangs_adds_no_thread():
    def hang(name):
        calls.append(name)
        released.wait(PATIENCE)
        raise OSError(name)

    calls, released = [], threading.Event()
    abandoned, retried, other = (asyncio.create_task(call_in_thread(hang, name)) for name in "aab")
    await asyncio.sleep(0)
    abandoned.cancel()
    released.set()
    for name, call in (("a", retried), ("b", other), ("a", call_in_thread(hang, "a"))):
        with raises(OSError, match=name):
            await call
    assert sorted(calls) == ["a", "a", "b"]
