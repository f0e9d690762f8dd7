"""Tasks for workers with a process pool, most of which misbehave."""

import asyncio
import ctypes
import logging
import os
import resource
import subprocess
import sys
import threading

import coterie
from coterie.tasks import cluster, running_task, task
from support import time_out

leaked = []


@task
def process_id(leak=0):
    leaked.append(b"x" * leak)
    return os.getpid()


@task
def locking(name):
    with cluster().lock(name):
        return running_task().attempt


@task(timeout=1)
def hang():
    threading.Event().wait()


@task(timeout=1)
async def hang_in_coroutine():
    await asyncio.Event().wait()


@task
def time_out_and_hang():
    time_out()
    threading.Event().wait()


@task
async def time_out_in_coroutine():
    time_out()
    await asyncio.Event().wait()


@task
async def hang_in_thread_pool():
    await asyncio.to_thread(time_out_and_hang)


@task(timeout=1)
def spin():
    sum(range(10**15))  # This call never releases the GIL.


@task
def spin_with_subprocess():
    sleeper = subprocess.Popen([sys.executable, "-c", "import signal; signal.pause()"])
    print("spinning", os.getppid(), os.getpid(), sleeper.pid, flush=True)
    sum(range(10**15))


@task
def leak():
    leaked.extend(b"x" * (10 << 20) for _ in range(30))
    threading.Event().wait()


@task
def crash():
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    ctypes.string_at(0)


@task(retries=1, backoff=0, retry_on=OSError)
def exit_abruptly():
    os._exit(3)


@task
def use_the_context(key):
    context = running_task()
    logging.getLogger("shop").warning("logged by process %d", os.getpid())
    cluster().values.transact(coterie.IfCurrent(context.delivery), coterie.Put(key, str(context.delivery.fence)))
    context.delivery.progress(process_id.using(queue=context.delivery.queue).enqueue().id)
    context.delivery.stop.wait()
    cluster().values.put(key, "stopped")
    raise InterruptedError


@task
def postpone_once():
    delivery = running_task().delivery
    if delivery.postponements == 0:
        delivery.postpone(0, "not yet")
    return [running_task().attempt, delivery.postponements]


@task
def exit_after_completing():
    running_task().delivery.done("17")
    os._exit(3)


@task(retries=2, backoff=0)
def fail_twice():
    assert running_task().attempt == 3
