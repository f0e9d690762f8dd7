"""The cases share one node, and keep apart by using their own queues and keys."""

import subprocess
import sys
import uuid

import pytest

from coterie import tasks
from coterie.testing import LocalCluster
from support import PATIENCE


@pytest.fixture(scope="session")
def local():
    with LocalCluster(timeout=PATIENCE) as cluster:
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
