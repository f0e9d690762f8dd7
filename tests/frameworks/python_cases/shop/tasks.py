"""Tasks for workers in child processes."""

import multiprocessing
import time

from coterie.tasks import current_task, task


@task
def read_line():
    print("reading")
    return input()


@task
def terminate_child():
    def sleep():
        started.set()
        while True:
            time.sleep(0.1)

    context = multiprocessing.get_context("fork")
    started, child = context.Event(), context.Process(target=sleep)
    child.start()
    started.wait()
    child.terminate()
    child.join()


@task
def work_until_stopped():
    print("working")
    current_task().delivery.stop.wait()
    raise InterruptedError


@task
def has_fresh_connection():
    from django.db import connection
    was_closed = connection.connection is None
    connection.ensure_connection()
    return was_closed


@task
async def has_fresh_connection_in_coroutine():
    from asgiref.sync import sync_to_async
    assert current_task()
    return await sync_to_async(has_fresh_connection)()
