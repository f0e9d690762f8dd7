"""Runs the Python files of docs/how-to/python-applications.md."""

import pathlib
import re

import pytest

from support import PATIENCE, read_until
from waiting import eventually


@pytest.fixture
def project(tmp_path):
    page = pathlib.Path("python-applications.md").read_text()
    files = re.findall(r"```python\n# (\w+\.py)\n([^`]*)```", page)
    assert len(files) == page.count("```python")
    for name, source in files:
        (tmp_path / name).write_text(source)
    return tmp_path


@pytest.mark.parametrize("command", [["-m", "pytest", "test_mail.py"], ["check_mail.py"]])
def test_the_testing_examples(python, project, command):
    process = python(*command, cwd=project)
    output = process.communicate(timeout=2 * PATIENCE)[0]
    assert process.returncode == 0, output


@pytest.mark.coterie(timeout=PATIENCE)
def test_the_fastapi_example(coterie_client, python, project):
    pytest.importorskip("fastapi", reason="apt-get install python3-fastapi python3-httpx")
    process = python("-c", """if True:
        from fastapi.testclient import TestClient
        import web
        web.app.router.lifespan_context = web.lifespan  # Debian 12's FastAPI ignores the argument.
        with TestClient(web.app) as client:
            print("enqueued", client.post("/users?address=ada").json())""", cwd=project)
    assert read_until(process, "enqueued") == "enqueued default:1\n" and coterie_client.values.get("users/ada")


@pytest.mark.coterie(timeout=PATIENCE)
def test_the_chain_and_the_failure_hook(coterie_client, python, project):
    process = python("-c", """if True:
        import coterie.tasks, orders, steps
        with coterie.tasks.TaskWorker() as worker:
            steps.register_all(["ada", "bob"])
            orders.ship.enqueue(17)
            worker.wait_until_idle()""", cwd=project)
    output = process.communicate(timeout=PATIENCE)[0]
    assert output.count("sending to") == 2 and coterie_client.values.get("orders/17").text == "not shipped: failed", output


@pytest.mark.coterie(managed=True, timeout=PATIENCE)
def test_the_settings_and_the_schedule(django_project, coterie_client, python, project):
    read_until(python("-m", "django", "coterie_worker", "reports", "--settings=settings", cwd=project), "ready for tasks")
    coterie_client.jobs.run("default/reports.nightly")
    reports = coterie_client.queue("reports")
    entry = eventually(lambda: next(reports.entries(), None))
    reports.retry_now(entry.id)
    assert reports.wait(entry.id, PATIENCE).state == "completed"
