"""The settings that give the worker, Django and the fixtures a managed node."""

import asyncio
import os

import pytest

import coterie
from coterie import _shared, tasks
from shop.tasks import read_line
from support import PATIENCE, read_until


@pytest.fixture
def node_env(tmp_path):
    return {**os.environ, "COTERIE_NODE_DATA": str(tmp_path / "data"), "COTERIE_NODE_BOOTSTRAP": "single", "COTERIE_NODE_BIND": "127.0.0.1:0"}


def test_a_worker_and_a_producer_share_a_node(python, node_env, monkeypatch):
    worker = python("-m", "coterie.tasks", "--start", "shop.tasks", env=node_env)
    read_until(worker, "ready for tasks")
    monkeypatch.setattr(_shared, "_overrides", [])
    for name in ("_configured", "_connected"):
        monkeypatch.setattr(_shared, name, None)
    tasks.configure(start="yes")
    with pytest.raises(coterie.BadArgument, match="invalid option start"):
        tasks.cluster()
    tasks.configure(timeout=PATIENCE, start=dict(data=node_env["COTERIE_NODE_DATA"], bootstrap="single", bind="127.0.0.1:0", wait_for_stop=True))
    with tasks.cluster():
        print("managed", file=worker.stdin, flush=True)
        assert read_line.enqueue().get(PATIENCE) == "managed"
        worker.terminate()
        assert worker.wait(PATIENCE) == 0


def test_only_a_django_server_starts_its_node_before_the_first_use(django_project, python, node_env, tmp_path):
    (tmp_path / "managed.py").write_text("from shop.settings import *\nCOTERIE = {'start': {'wait_for_stop': True}}")
    for arguments, starts in ((["-m", "django", "check"], False), (["-c", "import django; django.setup()"], False),
                              (["-c", "from django.core.asgi import *; django.setup(); get_asgi_application()"], True)):
        process = python(*arguments, cwd=tmp_path, env={**node_env, "DJANGO_SETTINGS_MODULE": "managed"})
        output = process.communicate(timeout=PATIENCE)[0]
        assert (process.returncode, (tmp_path / "data").exists()) == (0, starts), output


@pytest.mark.parametrize("runner", [["-m", "django", "test", "--noinput", "cases"], ["own_runner.py"]])
def test_the_tests_of_a_django_project_use_a_temporary_node(django_project, python, tmp_path, runner):
    (tmp_path / "managed.py").write_text("""if True:
        from shop.settings import *
        COTERIE = {"start": {"data": "data", "bootstrap": "single", "bind": "127.0.0.1:0", "wait_for_stop": True}}
        INSTALLED_APPS = [*INSTALLED_APPS, "early"]""")
    (tmp_path / "early.py").write_text("import sys, coterie.django\nif 'test' in sys.argv: coterie.django.cluster()")
    (tmp_path / "own_runner.py").write_text("import django, django.core.management as m; django.setup(); m.call_command('test', 'cases')")
    (tmp_path / "cases.py").write_text("""if True:
        import coterie.django, django.test
        class Case(django.test.SimpleTestCase):
            def test(self):
                print("cluster", coterie.django.cluster().status().cluster)""")
    process = python(*runner, cwd=tmp_path, env={**os.environ, "DJANGO_SETTINGS_MODULE": "managed"})
    output = process.communicate(timeout=PATIENCE)[0]
    assert process.returncode == 0 and "cluster test-" in output and "Traceback" not in output and not (tmp_path / "data").exists(), output


@pytest.mark.coterie(timeout=PATIENCE)
def test_the_fixtures_replace_the_settings_of_start(coterie_client, python, tmp_path):
    async def write():
        async with coterie.aio.start(**settings) as started, tasks.lifespan() as shared:
            await started.values.put("aio", "")
            await shared.values.put("lifespan", "")

    settings = dict(data=str(tmp_path / "data"), bootstrap="single", bind="127.0.0.1:0", wait_for_stop=True)
    asyncio.run(write())
    assert python("-c", f"from coterie.tasks import *; configure(start={settings}); cluster().values.put('child', '')").wait(PATIENCE) == 0
    assert list(coterie_client.values.keys()) == ["aio", "child", "lifespan"] and not (tmp_path / "data").exists()


def test_a_local_cluster_does_not_replace_the_settings_of_start(local, tmp_path):
    with local.as_default(), coterie.start(data=str(tmp_path / "data"), bootstrap="single", bind="127.0.0.1:0", wait_for_stop=True):
        assert (tmp_path / "data").exists()


@pytest.mark.coterie(managed=True, timeout=PATIENCE)
def test_start_uses_the_cluster_of_the_fixture(coterie_client):
    with coterie.start() as started:
        started.values.put("key", "value")
    assert coterie_client.values.get("key").text == "value"
