"""Middleware, structured failures and the other queue options of level 6, against a mock node."""

import asyncio
import contextvars
import dataclasses
import json
import logging
import random
import threading
from unittest import mock

import coterie
from coterie._core.common.middleware import Hooks
from coterie._core.services.failures import MAX_BYTES, failure_json, failure_of
from coterie.testing import LocalCluster

from .session_mock import SessionNode
from .support import PATIENCE, beside, equal, raises, take

current = contextvars.ContextVar("current", default="caller")


class Recorder:
    """Notes what it sees, and appends its name to each message."""

    def __init__(self, name, seen):
        self.name, self.seen = name, seen

    def add(self, queue, entry):
        message = f"{entry.message} {self.name}<{current.get()}"
        yield from self._observe(dataclasses.replace(entry, message=message))

    def handle(self, delivery):
        yield from self._observe(None)

    def _observe(self, value):
        token, thread = current.set(self.name), threading.current_thread()
        try:
            self.seen.append((self.name, (yield value)))
        except Exception as error:
            self.seen.append((self.name, type(error)))
            raise
        finally:
            current.reset(token)
            assert thread is threading.current_thread() and thread.name != "coterie"


def deliver(node, count, **fields):
    worker = node.worker(count)
    node.next("POST session/poll").state(11, work=[
        {"ticket": f"{id}.7", "entry": {"queue": "q", "id": id, "type": "mail", "attempt": 1,
                                        "fence": "7", **fields}} for id in range(1, count + 1)])
    return [take(worker) for _ in range(count)]


def result_of(node, task, body):
    """Runs `body` as the task's handler, and returns the result that the node receives."""
    def handle():
        with task:
            body(task)

    handling = beside(handle)
    result, = node.next("POST session/entries").respond(committed=12).json["results"]
    handling.result(PATIENCE)
    return result


def fetch(_):
    try:
        raise ConnectionRefusedError("refused")
    except OSError as error:
        raise RuntimeError("fetch failed \ud800") from error


def case_middleware_changes_each_entry_and_sees_its_id_or_error(folder):
    seen = []
    with SessionNode(folder, middleware=[Recorder("a", seen), Recorder("b", seen)]) as node:
        queue = node.cluster.queue("q")
        adding = beside(queue.add, "m", key=17)
        node.open()
        sent = node.next("POST queues").respond(committed=2, ids=[5])
        equal((adding.result(PATIENCE), sent.body, sent.headers["Idempotency-Key"]),
              (5, b"m a<caller b<a", "17"))

        adding = beside(queue.add_all, ["1", coterie.NewTask("2", attempts=3)])
        equal(node.next("POST queues").respond(committed=3, ids=[6, 7]).json["entries"],
              [{"message": "1 a<caller b<a"}, {"message": "2 a<caller b<a", "attempts": 3}])
        equal(adding.result(PATIENCE), [6, 7])

        adding = beside(node.cluster.values.transact, coterie.Enqueue("q", "t"), if_exists="key")
        sent = node.next("POST transactions").respond(403).json
        equal((sent["enqueue"], sent["if"]), ([{"queue": "q", "message": "t a<caller b<a"}],
                                              [{"key": "key", "exists": True}]))
        raises(coterie.NotAllowed, adding.result, PATIENCE)
    equal(seen, [(name, value) for value in (5, 6, 7, coterie.NotAllowed) for name in "ba"])


def case_middleware_encloses_the_handler_and_sees_its_outcome(folder):
    seen = []
    with SessionNode(folder, middleware=[Recorder("a", seen), Recorder("b", seen)]) as node:
        tasks = deliver(node, 3, postponements=0)
        results = [result_of(node, task, body) for task, body in zip(tasks, [
            lambda task: task.done(current.get()), lambda task: task.postpone(2, "busy"), fetch])]
    equal(results[1], {"ticket": "2.7", "what": "postpone", "message": "busy", "pause_ms": 2000})
    outcomes = coterie.Handled("done", b"b"), coterie.Handled("postpone", "busy"), RuntimeError
    equal(seen, [(name, value) for value in outcomes for name in "ba"])


def case_middleware_can_fail_or_rescue_a_delivery(folder):
    class Guard:
        def handle(self, delivery):
            if delivery.id == 1:
                raise PermissionError("unsigned")
            try:
                yield
            except RuntimeError:
                pass

    with SessionNode(folder, middleware=[Guard()]) as node:
        unsigned, rescued = deliver(node, 2)
        entering = beside(unsigned.__enter__)
        result, = node.next("POST session/entries").respond(committed=12).json["results"]
        equal((result["what"], result["message"]), ("retry", "PermissionError: unsigned"))
        raises(PermissionError, entering.result, PATIENCE)
        equal(result_of(node, rescued, fetch)["what"], "done")
    for invalid in (Guard(), [Guard], [object()], [mock.Mock(spec=["add"], add=print)]):
        raises(coterie.BadArgument, coterie.connect, folder, middleware=invalid)


def case_asyncio_middleware_runs_in_the_task_of_the_caller(folder):
    async def main():
        layers = [Recorder("a", seen)]
        async with coterie.aio.connect(local.addresses, middleware=layers) as cluster:
            queue = cluster.queue("q")
            ids = [await queue.add("1"), *await queue.add_all(["2"]),
                   *(await cluster.values.transact(coterie.Enqueue("q", "3"))).enqueued]
            async with queue.work() as worker:
                for number in "123":
                    async with await worker.take(PATIENCE) as task:
                        await task.done(f"{task.message}/{current.get()}")
            return ids

    seen = []
    with LocalCluster(timeout=PATIENCE) as local:
        ids = asyncio.run(main())
    results = [coterie.Handled("done", b"%d a<caller/a" % number) for number in (1, 2, 3)]
    equal(seen, [("a", value) for value in ids + results])


def case_an_exception_is_sent_and_logged_with_its_stack_and_causes(folder):
    logger = logging.getLogger("coterie")
    with SessionNode(folder) as node, mock.patch.object(logger, "handle") as log:
        result = result_of(node, *deliver(node, 1, postponements=0), fetch)
    failure, (cause,) = result["failure"], result["failure"]["causes"]
    equal((result["message"], cause["message"]), ("RuntimeError: fetch failed ?", "refused"))
    equal((failure["type"], failure["message"]), ("builtins.RuntimeError", "fetch failed \\ud800"))
    assert "in fetch" in failure["stack"] and "in fetch" in cause["stack"]
    record, = (call.args[0] for call in log.call_args_list if call.args[0].exc_info)
    assert "entry 1 of queue q (type 'mail', attempt 1)" in record.getMessage()


def case_below_level_6_results_have_no_additions_and_new_options_fail(folder):
    with SessionNode(folder) as node:
        failing, waiting = deliver(node, 2)
        assert "failure" not in result_of(node, failing, fetch)
        equal(result_of(node, waiting, lambda task: task.postpone(2)),
              {"ticket": "2.7", "what": "retry", "pause_ms": 2000})
        queue, transact = node.cluster.queue("q"), node.cluster.values.transact
        for route, call in (("queues", lambda: queue.add("m", attempts=2)),
                            ("queues", lambda: queue.add_all([coterie.NewTask("m", attempts=2)])),
                            ("transactions", lambda: transact(if_exists=["key"]))):
            for status, detail in ((404, "level"), (400, "unknown parameter or field 'x'")):
                calling = beside(call)
                node.next(f"POST {route}").respond(status, detail=detail)
                assert "0.5.0" in str(raises(coterie.Unavailable, calling.result, PATIENCE))


def case_a_hook_passes_on_a_stop_iteration(folder):
    def hook():
        yield

    hooks, error = Hooks(), StopIteration()
    hooks.enter(hook())
    assert hooks.leave(None, error) is error


def case_a_failure_is_bounded_and_keeps_the_innermost_call(folder):
    generator = random.Random(1)

    def text():
        return generator.choice("é😀\ud800\0x") * generator.choice((0, 1, 299, 5000))

    for _ in range(200):
        causes = [coterie.FailureCause(text(), text(), text() + "end")
                  for _ in range(generator.randrange(12))]
        failure = failure_of(coterie.Failure(text(), text(), text() + "end", causes))
        parts = [failure, *failure.causes]
        assert sum(len((one.type + one.message + one.stack).encode()) for one in parts) <= MAX_BYTES
        assert len(parts) == min(len(causes), 8) + 1
        assert all(one.stack.endswith("end") for one in parts)

    class Unprintable(Exception):
        __str__ = None

    cyclic = Unprintable()
    cyclic.__cause__ = cyclic
    equal(json.loads(json.dumps(failure_json(cyclic)))["causes"], [])
