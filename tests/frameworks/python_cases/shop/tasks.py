"""Tasks for workers in child processes."""

import multiprocessing

from coterie.tasks import running_task, task


@task
def read_line():
    print("reading")
    return input()


@task
def terminate_child(wait_for_start):
    def compute():
        started.set()
        sum(range(10**15))  # Python runs no signal handler during this call.

    context = multiprocessing.get_context("fork")
    started, child = context.Event(), context.Process(target=compute)
    child.start()
    if wait_for_start:
        started.wait()
    child.terminate()
    child.join(30)
    exit_code = child.exitcode
    child.kill()
    return exit_code


@task
def work_until_stopped():
    print("working")
    running_task().delivery.stop.wait()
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
    assert running_task()
    return await sync_to_async(has_fresh_connection)()
