"""What Python programs expect of a library: timedelta, context variables and portability."""

import asyncio
import contextvars
import inspect
import queue
import re
from datetime import timedelta
from unittest import mock

from pytest import raises

import coterie
from coterie import tasks
from coterie._core.transport import failover, retries
from support import CLIENT, PATIENCE, needs, python
from waiting import eventually

LONG = timedelta(seconds=PATIENCE)
owner = contextvars.ContextVar("owner", default="nobody")

WITHOUT_LINUX = """
import asyncio, os, select, selectors, signal, socket, sys, time, types
for module, names in (
        (os, "fork register_at_fork geteuid getuid killpg waitid"), (socket, "AF_UNIX"),
        (select, "poll epoll POLLIN POLLOUT"), (selectors, "PollSelector EpollSelector"),
        (signal, "pthread_sigmask SIGKILL SIGSTOP"), (socket, "TCP_NOTSENT_LOWAT"),
        (time, "clock_gettime CLOCK_BOOTTIME CLOCK_MONOTONIC")):
    for name in names.split():
        vars(module).pop(name, None)
selectors.DefaultSelector = selectors.SelectSelector
pair = socket.socketpair
socket.socketpair = lambda: pair(1)
from unittest import mock
sys.modules["pytest"] = mock.MagicMock()
import coterie, coterie.tasks._command, coterie.testing.pytest_plugin
with coterie.connect(sys.argv[1], token=sys.argv[2], ca=sys.argv[3], timeout=90) as cluster:
    with cluster.lock("portable"), coterie.tasks._signals.handling_stop_signals(print):
        cluster.values.put("portable", "yes")
        print(cluster.values.get("portable").text)
del os.environ["COTERIE_API"]
for nodes in (None, "./none.sock"):
    try:
        coterie.connect(nodes)
    except coterie.Error as error:
        print(error.code)
"""

GEVENT_WITHOUT_POLL = """
import gevent.monkey; gevent.monkey.patch_all()
import coterie, selectors
del selectors.PollSelector
with coterie.connect(timeout=90) as cluster:
    print(cluster.status().node)
"""

FROZEN = """
import coterie, coterie.tasks, freezegun
with coterie.connect(timeout=90, session_ttl=90) as cluster, freezegun.freeze_time("2020-01-01"):
    with cluster.lock("frozen"), cluster.values.watch("frozen/", after="now") as watch:
        try:
            cluster.lock("frozen", wait=0.1)
        except coterie.Busy:
            print(watch.take(0.1), cluster.lock_info("frozen").acquired.year > 2020)
    cluster.queue("frozen").add("")
    try:
        coterie.tasks.TaskWorker("frozen").wait_until_idle(0.1)
    except coterie.Timeout as error:
        print(error.code)
"""


def test_importing_and_tcp_need_nothing_that_is_specific_to_linux(nodes, cluster):
    token = cluster.admin.add_token("portable", "write")
    output = python("-c", WITHOUT_LINUX, nodes.url, token, nodes.pem, env=nodes.for_programs())
    assert output == "yes\nunavailable\nbad_argument\n"


@needs("gevent")
def test_gevent_needs_no_poll(nodes):
    assert python("-c", GEVENT_WITHOUT_POLL, env=nodes.for_programs()) == "a\n"


@needs("freezegun")
def test_timeouts_expire_while_a_test_has_frozen_the_time(nodes):
    assert python("-c", FROZEN, env=nodes.for_programs()) == "None True\ntimeout\n"


def test_no_public_parameter_takes_only_a_float():
    classes = [one for module in (coterie, coterie.aio, tasks) for one in vars(module).values()
               if inspect.isclass(one)]
    methods = [one for kind in classes for name, one in vars(kind).items()
               if inspect.isfunction(one) and not name.startswith("_")]
    for function in (coterie.connect, coterie.aio.connect, tasks.task, *methods):
        for name, hint in function.__annotations__.items():
            assert name == "return" or not re.search(r"\bfloat\b", hint), function


def test_every_duration_takes_a_timedelta(nodes, name):
    with nodes.connect(timeout=LONG, session_ttl=LONG) as cluster:
        cluster.values.put(name, "", ttl=LONG)
        cluster.values.transact(coterie.Touch(name, LONG))
        assert cluster.values.get(name, max_age=LONG)
        with cluster.lock(name, wait=LONG, delay=timedelta(0)) as held:
            raises(coterie.Busy, cluster.lock, name, wait=timedelta(0))
            assert not held.lost.wait(timedelta(0))
        work = cluster.queue(name)
        assert work.configure(coterie.QueueOptions(backoff=timedelta(hours=2))).backoff == 7200
        work.set_controls(result_ttl=LONG)
        [entry] = work.add_all([coterie.NewTask("", expires=10 * LONG)])
        with work.work() as worker:
            worker.take(LONG).retry(backoff=LONG)
        raises(coterie.Timeout, work.wait, entry, timedelta(0))
        cluster.channel(name).ask(wait=LONG)
        assert cluster.cached_reference(name, int, expire_after_write=LONG,
                                        max_staleness=timedelta(seconds=1)).get() == 0
        cluster.instance.passivate(LONG)


async def test_asyncio_handlers_run_in_the_context_of_their_registration(nodes):
    async def note(_):
        seen.add(owner.get())

    seen = set()
    async with nodes.connect_async() as cluster:
        owner.set("job")
        async with await cluster.jobs.schedule_local("job", note, cron="* * * * * ?"):
            owner.set("listener")
            await cluster.instance.on_state(note)
            await asyncio.to_thread(eventually, lambda: seen)
        await cluster.instance.passivate(0)
        await asyncio.to_thread(eventually, lambda: seen == {"job", "listener"})


def test_blocking_handlers_run_in_the_context_of_their_registration(cluster, name):
    def note(*_):
        seen.add(owner.get())

    seen = set()
    owner.set("job")
    with cluster.jobs.schedule_local("job", note, every=timedelta(seconds=0.1)):
        owner.set("listener")
        cluster.instance.on_state(note)
        eventually(lambda: seen)
    noting = tasks.task(name="note", queue=name, backoff=LONG, timeout=LONG)(note)
    owner.set("task")
    with coterie._shared.override(cluster), tasks.TaskWorker(name):
        owner.set("producer")
        noting.enqueue().get(LONG)
    cluster.instance.passivate(0)
    eventually(lambda: seen == {"job", "listener", "task"})


def test_an_application_can_start_while_the_cluster_is_down(nodes, folder, name, monkeypatch):
    def on_error(error):
        raises(coterie.BadArgument, cluster.lock, "x", wait=-1)  # This call needs the event loop.
        errors.put((owner.get(), str(error)))

    monkeypatch.setattr(retries, "RECURRING", 0)
    monkeypatch.setattr(failover, "ATTEMPT_TIME", 2)  # The worker waits this long for a node.
    link, errors, runs = folder / "late.sock", queue.Queue(), queue.Queue()
    double = tasks.task(name="double", queue=name)(lambda number: 2 * number)
    owner.set("connect")
    cluster = coterie.connect(link, start_offline=True, on_error=on_error, **CLIENT)
    owner.set("later")
    with cluster, coterie._shared.override(cluster):
        with mock.patch.object(cluster._inner._client.sessions, "start_timeout", return_value=0):
            cluster.instance.register()
            cluster.jobs.schedule_local("job", runs.put, every=0.1)
        with tasks.TaskWorker(name):
            context, error = errors.get(timeout=PATIENCE)
            assert context == "connect" and "late.sock" in error
            link.symlink_to(nodes.folder / "a" / "api.sock")
            assert double.enqueue(4).get(PATIENCE) == 8 and runs.get(timeout=PATIENCE)
