"""Tasks that both the released client and today's can import."""

from coterie.tasks import running_task, task


@task(retries=11, backoff=0)
def succeed_in(attempt):
    if running_task().attempt < attempt:
        raise OSError(f"attempt {running_task().attempt}")
    return running_task().attempt


@task(retries=3, backoff=0)
def describe(value):
    return repr(value)
