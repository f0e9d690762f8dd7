"""Generator-based middleware, and the failures that handlers report."""

import contextvars
import dataclasses
import random
import threading

from pytest import raises

import coterie
from coterie._core.common.middleware import Hooks
from coterie._core.services.failures import MAX_BYTES, failure_json, failure_of
from support import PATIENCE, beside, take

current = contextvars.ContextVar("current", default="caller")


class Recorder(list):
    """Records each outcome, and checks that it runs in the thread that has created it."""

    def __init__(self):
        self.thread = threading.current_thread()

    def add(self, queue, entry):
        yield from self.handle(None, dataclasses.replace(entry, message=current.get()))

    def handle(self, delivery, value=None):
        token = current.set("middleware")
        try:
            self.append((yield value))
        except Exception as error:
            self.append(type(error))
            raise
        finally:
            current.reset(token)
            assert threading.current_thread() is self.thread


def fetch():
    try:
        raise ConnectionRefusedError("refused")
    except OSError as error:
        raise RuntimeError("fetch failed \ud800") from error


def result_of_fetching(node, task):
    def handle():
        with task:
            fetch()

    handling, [result] = beside(handle), node.results()
    handling.result(PATIENCE)
    return result


def test_middleware_runs_in_the_thread_of_the_caller_and_sees_each_outcome(nodes, name):
    with nodes.connect(middleware=[seen := Recorder()]) as cluster:
        queue = cluster.queue(name)
        ids = [queue.add(""), *queue.add_all([""])]
        with raises(coterie.OtherRevision):
            cluster.values.transact(coterie.Enqueue(name, ""), if_exists=name)
        with queue.work() as worker:
            with take(worker) as task:
                task.done(f"{task.message}/{current.get()}")
            with take(worker) as task:
                task.postpone(600, "busy")
    assert seen == [*ids, coterie.OtherRevision, coterie.Handled("done", b"caller/middleware"),
                    coterie.Handled("postpone", "busy")]


async def test_asyncio_middleware_runs_in_the_task_of_the_caller(nodes, name):
    async with nodes.connect_async(middleware=[seen := Recorder()]) as cluster:
        queue = cluster.queue(name)
        ids = [await queue.add(""), *await queue.add_all([""]),
               *(await cluster.values.transact(coterie.Enqueue(name, ""))).enqueued]
        async with queue.work() as worker:
            for _ in ids:
                async with await worker.take(PATIENCE) as task:
                    await task.done(f"{task.message}/{current.get()}")
    assert seen == ids + [coterie.Handled("done", b"caller/middleware")] * 3


def test_middleware_can_fail_or_rescue_a_delivery(node):
    class Guard:
        def handle(self, delivery):
            if delivery.fence == 1:
                raise PermissionError("unsigned")
            with raises(RuntimeError):
                yield

    raises(coterie.BadArgument, node.connect, middleware=[Guard])
    node.connect(middleware=[Guard()])
    unsigned, rescued = node.deliver(2)
    entering, [result] = beside(unsigned.__enter__), node.results()
    assert (result["what"], result["message"]) == ("retry", "PermissionError: unsigned")
    raises(PermissionError, entering.result, PATIENCE)
    assert result_of_fetching(node, rescued)["what"] == "done"


def test_a_hook_passes_on_a_stop_iteration():
    hooks, error = Hooks(), StopIteration()
    hooks.enter(value for value in [None])
    assert hooks.leave(None, error) is error


def test_an_exception_is_logged_and_sent_with_its_type_and_without_surrogates(node, caplog):
    result = result_of_fetching(node, *node.deliver(1))
    assert result["message"] == "RuntimeError: fetch failed ?"
    assert result["failure"]["type"] == "builtins.RuntimeError"
    assert result["failure"]["message"] == "fetch failed \\ud800"
    [record] = (record for record in caplog.records if record.exc_info)
    assert "entry 1 of queue q (type 'mail', attempt 1)" in record.getMessage()


def test_a_failure_is_bounded_and_keeps_the_innermost_call():
    def text():
        return dice.choice("é😀\ud800\0x") * dice.choice((0, 1, 299, 5000))

    dice = random.Random(1)
    for _ in range(200):
        causes = [coterie.FailureCause(text(), text(), text() + "end")
                  for _ in range(dice.randrange(12))]
        failure = failure_of(coterie.Failure(text(), text(), text() + "end", causes))
        parts = [failure, *failure.causes]
        assert sum(len((one.type + one.message + one.stack).encode()) for one in parts) <= MAX_BYTES
        assert len(parts) == min(len(causes), 8) + 1
        assert all(one.stack.endswith("end") for one in parts)

    cyclic = type("Unprintable", (Exception,), {"__str__": None})()
    cyclic.__cause__ = cyclic
    assert not failure_json(cyclic)["causes"]
