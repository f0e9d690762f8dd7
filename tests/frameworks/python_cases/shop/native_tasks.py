"""Tasks for django.tasks."""

import asyncio
from decimal import Decimal

from django.tasks import task

from support import time_out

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
    return {"decimal": Decimal("9.99"), "nan": float("nan"), "large": "x" * 70_000}[kind]


@task
async def wait_forever():
    calls.append("waiting")
    await asyncio.Event().wait()


@task
def return_late():
    time_out()
