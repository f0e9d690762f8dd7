"""The pytest fixtures. Installing the package registers them."""

from __future__ import annotations

import sys
from typing import Any, Iterator

import pytest

from .. import Cluster
from ..tasks import TaskWorker
from ..tasks._schedules import check_schedule, scheduled_tasks
from ._cluster import LocalCluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "coterie(nodes=1, args=(), timeout=60, managed='always'): configure the "
        "coterie_cluster fixture")


@pytest.fixture
def coterie_cluster(request: pytest.FixtureRequest) -> Iterator[LocalCluster]:
    """A new LocalCluster, which is the default cluster during the test.

    It has one node, unless the test has a marker such as `@pytest.mark.coterie(nodes=3)`. With
    COTERIE_EXTERNAL_NODE, all tests share that node and its data.
    """
    marker = request.node.get_closest_marker("coterie") or pytest.mark.coterie
    options: dict[str, Any] = {"managed": "always", **marker.kwargs}
    with LocalCluster(*marker.args, **options) as cluster, cluster.as_default():
        yield cluster


@pytest.fixture
def coterie_client(coterie_cluster: LocalCluster) -> Cluster:
    """A blocking client of `coterie_cluster`."""
    return coterie_cluster.connect()


@pytest.fixture
def coterie_worker(coterie_cluster: LocalCluster) -> Iterator[TaskWorker]:
    """A worker that runs the imported tasks in background threads, without their schedules.

    It raises BadArgument for an invalid schedule, which would keep a real worker from starting.
    """
    worker_class = TaskWorker
    if (django := sys.modules.get("django.apps")) and django.apps.ready:
        from ..django.worker import DjangoWorker
        worker_class = DjangoWorker
    with worker_class(schedules=False) as worker:
        for function in scheduled_tasks(worker.queues):
            check_schedule(function)
        yield worker
