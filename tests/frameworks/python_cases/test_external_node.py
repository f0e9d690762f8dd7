"""COTERIE_EXTERNAL_NODE, with the recipe for macOS and Windows in docs/how-to/install.md."""

import contextlib
import os
import pathlib
import re
import subprocess
import sys

import pytest

import coterie
from coterie.testing import LocalCluster
from coterie.testing._ports import reserve_port
from support import PATIENCE, read_until

PRODUCTION = dict(data="data", bind="production.invalid", key_file="missing.key", client=dict(nodes="missing.sock", token="cot_other", ca="missing.pem"))


@pytest.fixture(scope="module")
def variables(tmp_path_factory):
    """Runs the recipe's commands without the container, and returns the variables that it exports."""
    page, folder = pathlib.Path("install.md").read_text(), tmp_path_factory.mktemp("node")
    recipe = re.search(r"## Develop on macOS or Windows\n.*?```sh\n(.*?)```", page, re.S)[1].replace("\\\n", "")
    with contextlib.ExitStack() as stack:
        recipe = recipe.replace("7420", str(port := reserve_port(stack))).replace("/var/lib/coterie", str(folder / "data"))
        run, *rest = recipe.replace("docker exec coterie coterie", '"$COTERIE_BIN"').splitlines()
        assert re.findall(r" -p (\S+)", run) == [f"127.0.0.1:{port}:{port}"]
        env = {"COTERIE_BIN": os.environ["COTERIE_BIN"], "RUNTIME_DIRECTORY": str(folder), "COTERIE_NODE": str(folder / "data"), "PATH": os.environ["PATH"]}
        node = stack.enter_context(subprocess.Popen([env["COTERIE_BIN"], *run[run.rindex(" run "):].split(), "--bind", "127.0.0.1:0"], env=env))
        stack.callback(node.kill)
        output = subprocess.run(["sh", "-ec", "\n".join([*rest, "env"])], env=env, stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE).stdout
        yield {**dict(re.findall(r"(?m)^(COTERIE_TOKEN|COTERIE_EXTERNAL_NODE)=(.*)", output)), "COTERIE_BIN": str(folder / "missing")}


@pytest.fixture
def external(variables, monkeypatch):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with coterie.connect(variables["COTERIE_EXTERNAL_NODE"], timeout=PATIENCE) as client:
        yield client


@pytest.fixture
def on_macos(python, tmp_path):
    return lambda *args: python("-m", "elsewhere", "darwin", *args, cwd=tmp_path)


def output_of(process):
    output = process.communicate(timeout=PATIENCE)[0]
    assert process.returncode == 0 and "Traceback" not in output, output
    return output


@pytest.mark.parametrize("platform, name", [("darwin", "macOS"), ("win32", "Windows"), ("freebsd14", "freebsd14")])
def test_other_systems_are_told_the_way(monkeypatch, platform, name):
    monkeypatch.setattr(sys, "platform", platform)
    for error, call in ((coterie.StartFailed, coterie.start), (FileNotFoundError, LocalCluster)):
        with pytest.raises(error, match=f"on {name}: .*only on Linux.*container.*COTERIE_EXTERNAL_NODE.*Develop on macOS or Windows.*install.md") as raised:
            call()
        assert "coterie-bin" not in str(raised.value)


def test_start_ignores_the_settings_of_production(client, external, on_macos, tmp_path):
    (tmp_path / "program.py").write_text(f"""if True:
        import asyncio, coterie
        with coterie.start(**{PRODUCTION}) as cluster, cluster.lock("lock"):
            cluster.values.put("start/blocking", "")
            assert cluster.values.get("start/blocking")
        async def main():
            async with coterie.aio.start(**{PRODUCTION}) as cluster:
                await cluster.values.put("start/aio", "")
        asyncio.run(main())""")
    output_of(on_macos("program"))
    assert list(external.values.keys("start/")) == ["start/aio", "start/blocking"] and not (tmp_path / "data").exists()


def test_the_guides_worker_and_tests(client, external, on_macos, tmp_path):
    for name, source in re.findall(r"```python\n# (\w+\.py)\n([^`]*)```", pathlib.Path("python-applications.md").read_text()):
        (tmp_path / name).write_text(source)
    (tmp_path / "producer.py").write_text(f"import mail; print(mail.send_welcome.enqueue('ada').get({PATIENCE}))")
    worker = on_macos("coterie.tasks", "mail")
    assert output_of(on_macos("producer")) == "sent to ada\n"
    worker.terminate()
    output_of(worker)
    output_of(on_macos("check_mail"))
    output = on_macos("pytest", "test_mail.py", "--capture=sys", "--basetemp=tmp").communicate(timeout=PATIENCE)[0]
    assert "1 passed" in output and "1 error" in output and "cannot start several nodes" in output, output
    assert external.queue("default").info().totals["done"] == 3


def test_django(django_project, client, external, on_macos, tmp_path, monkeypatch):
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "managed")
    (tmp_path / "managed.py").write_text("from shop.settings import *\nCOTERIE = {'start': True}")
    (tmp_path / "cases.py").write_text("""if True:
        import coterie.django, django.test
        class Case(django.test.SimpleTestCase):
            def test(self):
                coterie.django.cluster().values.put("django", "tested")""")
    output_of(on_macos("django", "test", "--noinput", "cases"))
    assert external.values.get("django").text == "tested"
    read_until(on_macos("django", "coterie_worker", "--queue=django"), "ready for tasks")
    assert external.queue("django").info().controls.result_ttl


def test_a_cluster_neither_controls_nor_empties_the_node(external):
    with LocalCluster(timeout=PATIENCE) as local, local.as_default():
        with coterie.connect() as default, coterie.start() as started:
            for name, client in {"a": local.connect(), "b": default, "c": started}.items():
                client.values.put(f"kept/{name}", "")
        node = local.leader()
        for call in (node.kill, node.restart, node.freeze, node.thaw, node.log):
            with pytest.raises(RuntimeError, match="without COTERIE_EXTERNAL_NODE"):
                call()
    assert list(external.values.keys("kept/")) == ["kept/a", "kept/b", "kept/c"]
    for options in ({"nodes": 3}, {"args": ["--passive"]}):
        with pytest.raises(coterie.BadArgument, match="while COTERIE_EXTERNAL_NODE is set"):
            LocalCluster(**options)


def test_wrong_variables(external, monkeypatch):
    monkeypatch.setenv("COTERIE_TOKEN", os.environ["COTERIE_TOKEN"] + "x")
    with pytest.raises(coterie.NotAllowed):
        LocalCluster(timeout=PATIENCE)
    with contextlib.ExitStack() as stack, pytest.raises(coterie.Unavailable, match="cannot reach the node in COTERIE_EXTERNAL_NODE.*127.0.0.1"):
        monkeypatch.setenv("COTERIE_EXTERNAL_NODE", f"http://127.0.0.1:{reserve_port(stack)}")
        LocalCluster(timeout=0.2)
    monkeypatch.setenv("COTERIE_EXTERNAL_NODE", "127.0.0.1:7420")
    for call in (coterie.start, LocalCluster):
        with pytest.raises(coterie.BadArgument, match="invalid COTERIE_EXTERNAL_NODE.*http://HOST:PORT"):
            call()
