"""The fixtures. ../python.py installs the package and runs these tests."""

import asyncio
import inspect
import uuid

import pytest

from coterie._core.services import holds
from coterie._core.transport import failover, nodes as places
from mock_node import MockNode
from support import PATIENCE, LiveCluster

# Other clusters may run on this machine, so the tests search only their own directories.
places.other_directories = list
# No option extends these limits, which a pause of the machine would exceed.
failover.ATTEMPT_TIME = holds.ELECTION_TIME = PATIENCE


def pytest_itemcollected(item: pytest.Function) -> None:
    """Marks the cases that use asyncio, whether in their own code or in a program that they run."""
    if "async" in inspect.getsource(item.function) + item.name and "gevent" not in item.name:
        item.add_marker("asyncio")


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Runs a coroutine function in a new event loop."""
    if inspect.iscoroutinefunction(test := pyfuncitem.obj):
        asyncio.run(test(*map(pyfuncitem.funcargs.get, inspect.signature(test).parameters)))
        return True


@pytest.fixture
def folder(tmp_path_factory):
    """Unlike `tmp_path`, this directory has a name that is short enough for Unix sockets."""
    return tmp_path_factory.mktemp("f")


@pytest.fixture
def name():
    """All tests share the live cluster, so each has its own name for keys, locks and queues."""
    return f"test.{uuid.uuid4().hex}"


@pytest.fixture(params=["true", "false"], ids=["sessions", "no sessions"])
def both_modes(request, monkeypatch):
    monkeypatch.setenv("COTERIE_SESSIONS", request.param)


@pytest.fixture(scope="session")
def nodes(tmp_path_factory):
    live = LiveCluster(tmp_path_factory.mktemp("live"))
    try:
        live.repair()
        yield live
    finally:
        internal_errors = live.end()
    assert not internal_errors


@pytest.fixture
def cluster(nodes):
    with nodes.connect("a") as client:
        yield client


@pytest.fixture
def other(nodes):
    with nodes.connect("b") as client:
        yield client


@pytest.fixture
def node(folder, monkeypatch):
    with MockNode(folder, monkeypatch) as mock:
        yield mock
