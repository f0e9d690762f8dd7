"""The option `on_failure` of a task."""

import contextlib
import functools
import json
import logging
from unittest import mock

import pytest

import coterie
from coterie import _shared
from coterie.tasks import FailedTask, TaskResult, TaskWorker, _definition, _execution, _failures, running_task, task
from coterie.testing import LocalCluster
from coterie.testing._ports import reserve_port
from support import PATIENCE
from waiting import eventually


@pytest.fixture(autouse=True)
def registry():
    """A hook in the registry would affect the workers of all later cases."""
    with mock.patch.dict(_definition.registry, clear=True):
        yield _definition.registry


@pytest.fixture
def calls():
    return []


@pytest.fixture
def ship(queue, calls):
    @task(queue=queue)
    def give_up(failed, how, order=None):
        calls.append((failed, how, order))

    @task(queue=queue, retries=1, backoff=0, retry_on=OSError, timeout=PATIENCE, on_failure=give_up)
    def ship(how, order=None):
        if how == "hang":
            running_task().delivery.stop.wait(PATIENCE)
        elif how != "succeed":
            raise {"retry": OSError, "reject": ValueError}[how]("declined")

    return ship


def errors(caplog) -> str:
    return "\n".join(one.getMessage() for one in caplog.records if one.levelno == logging.ERROR)


def fail_unseen(client, function, *args) -> TaskResult:
    """Dead-letters a call while no task worker runs."""
    client.queue(function.queue).set_controls(on_failure=f"{function.queue}.task-failures")
    result = function.enqueue(*args)
    with client.queue(function.queue).work() as worker:
        worker.take(PATIENCE).reject("declined")
    return result


def test_the_hook_gets_the_cause_and_the_arguments_in_any_queue(client, queue, ship, calls):
    elsewhere, trace = ship.using(queue=f"{queue}-other"), f"00-{'1' * 32}-{'2' * 16}-01"
    expired = elsewhere.using(expires=0.001, traceparent=trace).enqueue("succeed", order=1)
    with TaskWorker([queue, elsewhere.queue]) as worker:
        retried, rejected = ship.enqueue("retry", 2), elsewhere.enqueue(how="reject", order=3)
        ship.enqueue("succeed")
        task(queue=queue)(lambda: 1 / 0).enqueue()
        eventually(lambda: len(calls) >= 3)  # The worker is idle during a backoff, even one of 0.
        worker.wait_until_idle(PATIENCE)
        assert sorted((order, how, one.id, one.name, one.cause, one.attempt, one.error.partition("\n")[0]) for one, how, order in calls) == [
            (1, "succeed", expired.id, ship.name, "expired", 1, mock.ANY),
            (2, "retry", retried.id, ship.name, "failed", 2, "builtins.OSError: declined"),
            (3, "reject", rejected.id, ship.name, "rejected", 1, "builtins.ValueError: declined")]
    assert retried.status().state == "dead" and trace in [one.traceparent for one in client.queue(queue).entries()]
    assert client.queue(f"{queue}.task-failures").info().dead == 0


def test_the_hook_runs_after_a_timeout_and_after_five_crashes(client, queue, ship, calls):
    ship._entry_options["handler_timeout"] = 0.2
    with TaskWorker(queue):
        ship.enqueue("hang")
        eventually(lambda: calls)
    ship._entry_options["handler_timeout"] = PATIENCE
    ship.enqueue("succeed")
    with client.queue(queue).work() as worker:
        for _ in range(5):
            with pytest.raises(SystemExit), worker.take(PATIENCE):
                raise SystemExit(1)
    with TaskWorker(queue):
        eventually(lambda: len(calls) == 2)
    assert [failed.cause for failed, _, _ in calls] == ["timed_out", "lost"]


@pytest.mark.parametrize("default", [False, (1, 2), object()])
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_the_hook_gets_the_tasks_defaults_for_the_arguments_that_it_requires(queue, calls, default, is_wrapped):
    @task(queue=queue)
    def give_up(failed, order, count, /, express, note="the hook's", *, carrier, **others):
        calls.append((order, count, express, note, carrier, others))

    def send(order, size=1, /, express=default, note="the task's", *, carrier="post", insured=True):
        raise OSError

    ship = task(queue=queue, on_failure=give_up)(functools.wraps(send)(lambda *args, **kwargs: send(*args, **kwargs)) if is_wrapped else send)
    with TaskWorker(queue) as worker:
        ship.enqueue(1)
        ship.enqueue(2, 5, True, carrier="ship")
        worker.wait_until_idle(PATIENCE)
    assert sorted(calls) == [(1, 1, default, "the hook's", "post", {}), (2, 5, True, "the hook's", "ship", {})]


def test_a_default_reaches_a_worker_that_knows_only_the_hook(queue, calls, registry):
    hook = task(queue=f"{queue}-hooks", name="hook")(lambda failed, express: calls.append(express))
    task(queue=queue, name="ship", on_failure=hook)(lambda express=False: 1 / 0).enqueue()
    for name in (queue, hook.queue):
        with TaskWorker(name) as worker:
            worker.wait_until_idle(PATIENCE)
        registry.pop("ship", None)
    assert calls == [False]


def test_a_replaced_hook_does_not_run_the_function_that_took_its_name(client, queue, calls, caplog):
    hook = task(queue=queue)(lambda failed: None)
    task(queue=queue)(lambda failed: calls.append(failed))
    task(queue=queue, name="ship", on_failure=hook)(lambda: 1 / 0).enqueue()
    with TaskWorker(queue) as worker:
        worker.wait_until_idle(PATIENCE)
    assert not calls and "same default name" in errors(caplog) and client.queue(f"{queue}.task-failures").info().dead == 1


def test_invalid_hooks_are_refused_at_import(ship):
    for hook in (print, ship):
        with pytest.raises(coterie.BadArgument, match="invalid on_failure"):
            task(on_failure=hook)(lambda: None)
    for hook in (lambda order, *, note: None, lambda failed, id, *, note: None, lambda failed, order, other, *, note: None):
        with pytest.raises(TypeError, match="must take a FailedTask"):
            task(on_failure=task(hook))(lambda order, *, note: None)
    task(on_failure=task(lambda failed, *args, **kwargs: None))(lambda order, /, size, *more, note: None)


def test_a_failed_hook_calls_no_hook_even_if_newer_code_has_one(queue, ship, calls):
    @task(queue=queue, on_failure=task(queue=queue)(lambda *args, **kwargs: calls.append(args)))
    def give_up(failed, how, order=None):
        raise OSError

    ship._on_failure = give_up
    with TaskWorker(queue) as worker:
        ship.enqueue("reject")
        worker.wait_until_idle(PATIENCE)
    assert not calls and _shared.cluster().queue(queue).info().dead == 2


def test_the_target_of_an_operator_is_kept_until_it_is_cleared(client, queue, ship, calls, caplog, monkeypatch):
    monkeypatch.setattr(_failures, "CHECK_INTERVAL", 0.05)
    client.queue(queue).set_controls(on_failure=f"{queue}.failures")
    with TaskWorker(queue) as worker:
        ship.enqueue("reject", 1)
        worker.wait_until_idle(PATIENCE)
        assert client.queue(f"{queue}.failures").info().length == 1 and not calls
        client.queue(queue).set_controls(on_failure="")
        eventually(lambda: client.queue(queue).info().controls.on_failure)
        ship.enqueue("reject", 2)
        assert eventually(lambda: calls)[0][2] == 2
    assert errors(caplog).count(f"on_failure hooks do not run for queue {queue}: its failure notices go to the queue {queue}.failures") == 1


def test_a_worker_without_hooks_requests_no_notices_but_discards_its_own(client, queue):
    plain = task(queue=queue)(lambda: None)
    with TaskWorker(queue):
        assert client.queue(queue).info().controls.on_failure == ""
    fail_unseen(client, plain)
    with TaskWorker(queue) as worker:
        worker.wait_until_idle(PATIENCE)
    assert client.queue(f"{queue}.task-failures").info().totals["done"] == 1


def test_a_notice_waits_for_a_worker_that_knows_the_task(client, queue, ship, calls, registry, caplog, monkeypatch):
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENT_DELAY", 0.01)
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENTS", 2)
    result, notices = fail_unseen(client, ship, "succeed"), client.queue(f"{queue}.task-failures")
    with mock.patch.dict(registry, clear=True), TaskWorker(queue):
        eventually(lambda: notices.info().dead)
    assert caplog.text.count("cannot look up the on_failure hook") == 3 and result.id in errors(caplog)
    notices.retry_all()
    with TaskWorker(queue):
        assert eventually(lambda: calls) == [(FailedTask(result.id, ship.name, "rejected", 1, "declined"), "succeed", None)]


def test_a_notice_waits_for_room_in_the_queue_of_the_hook(client, queue, ship, calls, monkeypatch):
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENT_DELAY", 0.01)
    (notices := client.queue(f"{queue}.task-failures")).configure(coterie.QueueOptions(attempts=1))
    fail_unseen(client, ship, "succeed")
    with mock.patch.object(coterie.Values, "transact", side_effect=coterie.Limit("the queue is full")) as transact, TaskWorker(queue):
        eventually(lambda: transact.call_count > 1)  # A queue that is really full would make each call wait for the client's timeout.
    notices.retry_all(coterie.EntryFilter(states="delayed"))
    with TaskWorker(queue):
        eventually(lambda: calls)


def test_a_notice_that_cannot_call_its_hook_is_logged(client, queue, ship, calls, caplog):
    removed, notices = fail_unseen(client, ship, "succeed"), client.queue(f"{queue}.task-failures")
    client.queue(queue).purge()
    large = fail_unseen(client, ship, "x" * ((1 << 20) - 30))
    notices.add("{}", type="other")
    client.queue(queue).add(json.dumps("not a call"), type=ship.name)
    with TaskWorker(queue) as worker:
        worker.wait_until_idle(PATIENCE)
    for text in (f"task {removed.id} has ended with the cause 'rejected', but no", f"({large.id}): its arguments and the error exceed", "not a failure notice"):
        assert text in errors(caplog)
    assert "no on_failure hook runs for" in caplog.text and not calls and notices.info().dead == 2


def test_a_worker_that_starts_offline_with_a_token_for_its_prefix():
    calls = []
    hook = task(name="hook")(lambda failed: calls.append(failed.cause)).using(queue="shop-hooks")
    failing = task(queue="shop", on_failure=hook)(lambda: 1 / 0)
    assert TaskWorker().queues == ["default", "shop", "shop-hooks"]
    with contextlib.ExitStack() as cleanup:
        address = f"127.0.0.1:{reserve_port(cleanup)}"
        local = cleanup.enter_context(LocalCluster(args=["--api", address], timeout=PATIENCE))
        token = local.connect().admin.add_token("shop", "write", prefixes=["shop"])
        local.nodes[0].kill()
        limited = cleanup.enter_context(coterie.connect(f"http://{address}", token=token, start_offline=True))
        with _shared.override(limited), TaskWorker(["shop", "shop-hooks"]):
            local.nodes[0].restart()
            with pytest.raises(coterie.NotAllowed):
                hook.using(queue="other").enqueue(None)
            failing.enqueue()
            assert eventually(lambda: calls) == ["failed"]
