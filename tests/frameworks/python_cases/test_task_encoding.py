"""Arguments and results keep UUIDs, datetimes, dates and decimals, and plain JSON keeps its text."""

import json
import random
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from unittest import mock
from uuid import UUID

import pytest

from coterie.tasks import TaskFailed, TaskResult, TaskWorker, _definition, _encoding, task
from shop.versioned_tasks import describe
from support import PATIENCE

TYPED = [UUID(int=17), datetime(2030, 1, 31), datetime(2030, 1, 31, 1, 2, 3, 4, timezone(timedelta(hours=-5))), date(2030, 1, 31), Decimal("9.90"),
         Decimal("-Infinity")]
LOOKALIKES = [{"$uuid": str(TYPED[0])}, {"$$date": "2030-01-31", "$": 1}, 'typed:{"$decimal":"1"}']


@task
def identity(value):
    return value


@pytest.mark.parametrize("value", [TYPED[0], {"nested": [TYPED, {"$date": TYPED[3]}], "é\ud800": LOOKALIKES}, *LOOKALIKES], ids=ascii)
def test_arguments_and_results_keep_their_types(queue, value):
    with TaskWorker(queue):
        assert describe.using(queue=queue).enqueue(value).get(PATIENCE) == repr(value)
        assert repr(identity.using(queue=queue).enqueue(value=value).get(PATIENCE)) == repr(value)


def test_the_stored_text(queue):
    assert identity.entry(({"$uuid": "é", 1: None},)).message == '{"args":[[{"$uuid":"é","1":null}]],"kwargs":{}}'
    assert identity.entry({"$x": TYPED[3], 1: TYPED[4]}).message == 'typed:{"args":[{"$$x":{"$date":"2030-01-31"},"1":{"$decimal":"9.90"}}],"kwargs":{}}'
    with TaskWorker(queue):
        (result := identity.using(queue=queue).enqueue(LOOKALIKES)).get(PATIENCE)
    assert json.loads(result.status().result) == LOOKALIKES


def test_random_values_survive():
    def value(depth):
        kind, count = generator.randrange(3 if depth else 1), generator.randrange(3)
        if kind == 0:
            return generator.choice([*TYPED, *LOOKALIKES, None, 1.5, "2030-01-31"])
        if kind == 1:
            return [value(depth - 1) for _ in range(count)]
        return {"$" * generator.randrange(3) + generator.choice(["", "date", "uuid"]): value(depth - 1) for _ in range(count)}

    generator = random.Random(1)
    for one in (value(4) for _ in range(2000)):
        assert repr(_encoding.decode(_encoding.encode(one).encode())) == repr(one)


def test_values_that_cannot_be_encoded():
    (cycle := [TYPED[0]]).append(cycle)
    for error, value in [(TypeError, {TYPED[0]: 1}), (TypeError, [TYPED[0], {1}]), (ValueError, [TYPED[0], float("nan")]), (ValueError, cycle)]:
        with pytest.raises(error):
            identity.entry(value)


@pytest.mark.parametrize("value, key", [({2: "a", 1: "b", "1": "c"}, "1"), ([{"x": {None: 1, "null": TYPED[0]}}], "null"),
                                        ({True: 1, "true": 2}, "true"), ({False: 1, "false": 2}, "false")])
def test_keys_that_collide_as_strings_are_refused(queue, value, key):
    with pytest.raises(ValueError, match=f"become the string '{key}'"):
        identity.using(queue=queue).enqueue(value)
    with TaskWorker(queue), pytest.raises(TaskFailed, match=f"become the string '{key}'"):
        task(queue=queue, name=queue)(lambda: value).enqueue().get(PATIENCE)


@pytest.mark.parametrize("argument", ['{"$uuid":5}', '{"$decimal":"x"}', '{"$date":"x"}', '{"$time":"12:00"}', '{"$decimal":"1","a":1}'])
def test_a_malformed_argument_is_dead_lettered(client, queue, argument):
    entry = client.queue(queue).add(f'typed:{{"args":[{argument}]}}', type=identity.name)
    with TaskWorker(queue), pytest.raises(TaskFailed, match="the message is not a task"):
        TaskResult(f"{queue}:{entry}").get(PATIENCE)


@mock.patch.dict(_definition.registry)
def test_a_failure_hook_receives_the_types(queue):
    calls = []
    hook = task(queue=queue, name=f"{queue}.hook")(lambda failed, value: calls.append(value))
    failing = task(queue=queue, name=queue, on_failure=hook)(lambda value: 1 / 0)
    with TaskWorker(queue) as worker:
        failing.enqueue(TYPED)
        worker.wait_until_idle(PATIENCE)
    assert calls == [TYPED]
