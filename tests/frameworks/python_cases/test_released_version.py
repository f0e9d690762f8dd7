"""Tasks beside the client of the previous release, and on its node."""

import os
from decimal import Decimal
from unittest import mock

import pytest

from coterie.tasks import TaskFailed, TaskWorker
from coterie.testing import LocalCluster
from shop.versioned_tasks import describe, succeed_in
from support import PATIENCE, read_until

VERSION = os.environ.get("RELEASED_VERSION")


@pytest.fixture
def released_python(python, tmp_path):
    if not (path := os.environ.get("RELEASED_CLIENT")):
        pytest.skip(f"git does not have version {VERSION}")
    return lambda *args: python(*args, cwd=tmp_path, env={**os.environ, "PYTHONPATH": os.pathsep.join([path, os.getcwd()])})


def assert_retry_policy(queue):
    """The task has twelve attempts, which is more than a queue allows by default."""
    saved, doomed = (succeed_in.using(queue=queue).enqueue(attempt) for attempt in (12, 13))
    assert saved.get(PATIENCE) == 12
    with pytest.raises(TaskFailed, match="'dead': builtins.OSError: attempt 12\n"):
        doomed.get(PATIENCE)


def test_a_released_producer_with_a_new_worker(released_python, queue):
    with TaskWorker(queue):
        producer = released_python("-c", f"""if True:
            import coterie, coterie.tasks
            from shop.versioned_tasks import succeed_in
            saved, doomed = (succeed_in.using(queue={queue!r}).enqueue(attempt) for attempt in (12, 13))
            print(coterie.__version__, saved.get({PATIENCE}))
            doomed.get({PATIENCE})""")
        output = producer.communicate(timeout=PATIENCE)[0]
    assert output.startswith(f"{VERSION} 12\n") and "'dead': builtins.OSError: attempt 12\n" in output, output


def test_a_new_producer_with_a_released_worker_and_with_both(released_python, queue):
    worker = released_python("-c", f"""if True:
        import logging, coterie.tasks, shop.versioned_tasks
        logging.disable()
        with coterie.tasks.TaskWorker({queue!r}, concurrency=1):
            print(coterie.__version__)
            input()""")
    read_until(worker, VERSION)
    assert_retry_policy(queue)
    assert describe.using(queue=queue).enqueue([Decimal("9.90")]).get(PATIENCE) == "[Decimal('9.90')]"
    with TaskWorker(queue, concurrency=1):
        assert_retry_policy(queue)


def test_tasks_on_a_released_node(queue: str) -> None:
    if not (program := os.environ.get("RELEASED_NODE")):
        pytest.skip(f"COTERIE_RELEASED does not name version {VERSION}")
    with mock.patch.dict(os.environ, COTERIE_BIN=program), LocalCluster(timeout=PATIENCE) as local, local.as_default(), TaskWorker(queue):
        assert_retry_policy(queue)
