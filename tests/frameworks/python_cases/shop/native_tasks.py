"""Tasks for django.tasks."""

import asyncio
from decimal import Decimal

from django.tasks import task

from coterie.tasks import running_task

calls = []


@task
async def add(left, right):
    return left + right


@task(takes_context=True)
def fail(context, times):
    if context.attempt <= times:
        raise KeyError(f"attempt {context.attempt}")
    return context.task_result.id


@task
def convert(kind):
    calls.append(kind)
    return {"decimal": Decimal("9.99"), "nan": float("nan")}[kind]


@task
async def wait_forever():
    calls.append("waiting")
    await asyncio.Event().wait()


@task
def wait_for_stop():
    running_task().delivery.stop.wait()
