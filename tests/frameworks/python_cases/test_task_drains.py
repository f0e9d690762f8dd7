"""A task that a drain refuses a lock is interrupted, and uses no attempt."""

import pytest

from coterie.tasks import TaskFailed, TaskWorker, task
from shop import pool_tasks
from support import PATIENCE, read_until
from waiting import eventually


@pytest.mark.parametrize("pool", ["threads", "processes"])
def test_a_task_whose_lock_wait_a_drain_ends_is_requeued(client, python, queue, pool, monkeypatch):
    monkeypatch.setenv("COTERIE_APP", "drained")
    monkeypatch.setenv("COTERIE_INSTANCE", queue)
    worker = python("-m", "coterie.tasks", "shop.pool_tasks", f"--pool={pool}", f"--queue={queue}")
    with client.lock(queue):
        result = pool_tasks.locking.using(queue=queue).enqueue(queue)
        eventually(lambda: client.lock_info(queue).waiters)
        client.admin.passivate_instance("drained", queue)
        assert "was interrupted" in read_until(worker, f"({result.id})")
    with TaskWorker(queue):
        assert result.get(PATIENCE) == 1


def test_the_refusal_of_another_instance_is_a_failure(local, queue):
    with local.connect() as standby, TaskWorker(queue):
        standby.instance.passivate()
        with pytest.raises(TaskFailed, match="passive"):
            task(queue=queue, name=queue)(lambda: standby.lock(queue)).enqueue().get(PATIENCE)
