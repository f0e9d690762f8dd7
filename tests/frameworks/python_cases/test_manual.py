"""Runs the Python files of the guides for Python and Django, and the retries of the Celery guide."""

import pathlib
import re
import runpy
from unittest import mock

import pytest

from coterie import Task
from coterie.tasks import TaskWorker, running_task, task
from support import PATIENCE, read_until
from waiting import eventually


@pytest.fixture
def project(tmp_path):
    page = pathlib.Path("python-applications.md").read_text() + pathlib.Path("django.md").read_text()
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


def test_the_recommended_cache_keeps_a_daily_rate_limit_for_a_day(django_project, client, project):
    from coterie.django.cache import CoterieCache

    settings = runpy.run_path(str(project / "settings.py"))["CACHES"]["default"]
    with mock.patch.object(client.values, "put") as put:
        CoterieCache(settings["LOCATION"], settings).set("requests", 1, 86400)
    assert put.call_args.kwargs["ttl"] == 86400


@pytest.mark.parametrize("row, delays", [("autoretry_for=(OSError,)", [180] * 3), ("retry_backoff=True", [1, 2, 4]), ("self.retry(countdown=60)", [60] * 3)])
def test_a_ported_retry_runs_as_often_as_in_celery(client, queue, caplog, monkeypatch, row, delays):
    """The delays are those of Celery 5.6 without jitter."""
    page = pathlib.Path("moving-from-redis-and-celery.md").read_text()
    options, *statement = re.findall("`(.*?)`", page.partition(f"{row}` | ")[2].partition("\n")[0])

    @task(queue=queue, **eval(f"dict({options})"))
    def call(is_temporary):
        if is_temporary and statement:
            return eval(statement[0].removeprefix("return "), {"running_task": running_task})
        raise OSError if is_temporary else ValueError

    def retry_at_once(delivery, *args, backoff=None, original=Task.retry, **options):
        requested[delivery.attempt] = backoff
        original(delivery, *args, backoff=0, **options)

    requested = {}
    monkeypatch.setattr(Task, "retry", retry_at_once)
    with TaskWorker(queue):
        results = [call.enqueue(True), call.enqueue(False)]
        eventually(lambda: all(result.status().state == "dead" for result in results))
    assert [len(result.status().history) for result in results] == [4, 1]
    assert [requested[attempt] for attempt in (1, 2, 3)] == pytest.approx(delays, rel=0.2)
    assert [one.levelname for one in caplog.records if "is dead-lettered" in one.getMessage()] == ["ERROR"] * 2
