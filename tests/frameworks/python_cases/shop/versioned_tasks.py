"""Tasks that both the released client and today's can import."""

from coterie.tasks import current_task, task


@task(retries=11, backoff=0)
def succeed_in(attempt):
    if current_task().attempt < attempt:
        raise OSError(f"attempt {current_task().attempt}")
    return current_task().attempt


@task(retries=3, backoff=0)
def describe(value):
    print("describing", ascii(value))
    return repr(value)
