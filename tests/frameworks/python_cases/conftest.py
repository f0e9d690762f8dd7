"""The cases share one node, and keep apart by using their own queues and keys."""

import functools
import subprocess
import sys
import uuid
from unittest import mock

import pytest

from coterie import tasks
from coterie.testing import LocalCluster, LocalNode
from support import PATIENCE


@pytest.fixture(scope="session", autouse=True)
def kept_logs(tmp_path_factory):
    """A LocalCluster deletes its directory, so its nodes log to one that remains after a failure."""
    def start(node, original=LocalNode._start):
        node._log = logs / f"{node._directory.name}-{node.name}.log"
        print("the node logs to", node._log)
        original(node)

    logs = tmp_path_factory.mktemp("logs", numbered=False)
    with mock.patch.object(LocalNode, "_start", start):
        yield
    assert not [line for log in logs.iterdir() for line in log.read_text(errors="replace").splitlines() if "internal error" in line]


@pytest.fixture(scope="session")
def local():
    with LocalCluster(args=["--session-ttl", "60s", "--call-timeout", "60s"], timeout=PATIENCE) as cluster:
        cluster.connect = functools.partial(cluster.connect, timeout=PATIENCE, session_ttl=PATIENCE)
        yield cluster


@pytest.fixture(scope="module")
def client(local):
    with local.as_default():
        yield tasks.cluster()


@pytest.fixture
def queue(client):
    return f"queue-{uuid.uuid4().hex}"


@pytest.fixture(scope="session")
def django_project():
    django = pytest.importorskip("django", reason="apt-get install python3-django")
    from django.conf import settings
    from shop import settings as values
    settings.configure(**{name: value for name, value in vars(values).items() if name.isupper()})
    django.setup()


@pytest.fixture
def python(client):
    """Starts Python processes that use the shared node, and kills them after the case."""
    processes = []

    def start(*args, **options):
        processes.append(subprocess.Popen([sys.executable, "-u", *args], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                          text=True, **options))
        return processes[-1]

    yield start
    for process in processes:
        with process:
            process.kill()
