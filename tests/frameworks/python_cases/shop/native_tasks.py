"""Tasks for django.tasks."""

from django.tasks import task


@task
async def add(left, right):
    return left + right


@task(takes_context=True)
def fail(context, times):
    if context.attempt <= times:
        raise KeyError(f"attempt {context.attempt}")
    return context.task_result.id
