"""What Python programs expect of a library: timedelta, context variables and portability."""

import asyncio
import contextvars
import inspect
import queue
import re
import subprocess
import sys
from datetime import timedelta
from unittest import mock

import coterie
from coterie import tasks
from coterie._core.transport import retries

from .servers import python_with
from .support import PATIENCE, equal, raises, take, until

LONG = timedelta(seconds=PATIENCE)

WITHOUT_LINUX = """
import asyncio, os, select, selectors, signal, socket, sys, time, types
for module, names in (
        (os, "fork register_at_fork geteuid getuid killpg waitid"), (socket, "AF_UNIX"),
        (select, "poll epoll POLLIN POLLOUT"), (selectors, "PollSelector EpollSelector"),
        (signal, "pthread_sigmask SIGKILL SIGSTOP"), (socket, "TCP_NOTSENT_LOWAT"),
        (time, "clock_gettime CLOCK_BOOTTIME CLOCK_MONOTONIC")):
    for name in names.split():
        delattr(module, name)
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


def case_timeouts_expire_while_a_test_has_frozen_the_time(nodes):
    done = subprocess.run([python_with("freezegun"), "-c", FROZEN], env=nodes.for_programs("a"),
                          capture_output=True, text=True, timeout=PATIENCE)
    equal((done.stdout, done.stderr), ("None True\ntimeout\n", ""))


def case_a_number_is_an_idempotency_key_of_a_journal(nodes):
    with nodes.connect() as cluster:
        journal = cluster.journal("numbered")
        equal(journal.append("once", key=17), journal.append("once", key="17"))


def case_every_duration_takes_a_timedelta(nodes):
    classes = [one for module in (coterie, coterie.aio, tasks) for one in vars(module).values()
               if inspect.isclass(one)]
    functions = [coterie.connect, coterie.aio.connect, tasks.task, *(
        one for kind in classes for name, one in vars(kind).items()
        if inspect.isfunction(one) and not name.startswith("_"))]
    equal([(one.__qualname__, name) for one in functions for name, hint in
           one.__annotations__.items() if name != "return" and re.search(r"\bfloat\b", hint)], [])

    with coterie.connect(nodes.paths("a"), timeout=LONG, session_ttl=LONG) as cluster:
        cluster.values.put("timedelta", "", ttl=LONG)
        cluster.values.transact(coterie.Touch("timedelta", LONG))
        assert cluster.values.get("timedelta", max_age=LONG)
        with cluster.lock("timedelta", wait=LONG, delay=timedelta(0)) as held:
            raises(coterie.Busy, cluster.lock, "timedelta", wait=timedelta(0))
            assert not held.lost.wait(timedelta(0))
        work = cluster.queue("timedelta")
        equal(work.configure(coterie.QueueOptions(pause=timedelta(hours=2))).pause, 7200)
        work.set_controls(result_ttl=LONG)
        id, = work.add_all([coterie.NewTask("", expires=10 * LONG)])
        with work.work() as worker:
            worker.take(LONG).retry(backoff=LONG)
        raises(coterie.Timeout, work.wait, id, timedelta(0))
        raises(coterie.BadArgument, work.add, "", delay=-LONG)
        cluster.channel("timedelta").ask(wait=LONG)
        equal(cluster.cached_reference("timedelta", int, expire_after_write=LONG,
                                       max_staleness=timedelta(seconds=1)).get(), 0)
        cluster.instance.passivate(LONG)


def case_handlers_run_in_the_context_of_their_own_registration(nodes):
    def note(*_):
        seen.add(owner.get())

    async def note_run(_):
        note()

    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
            owner.set("job")
            async with await cluster.jobs.schedule_local("job", note_run, every=0.1):
                owner.set("listener")
                await cluster.instance.on_state(note)
                await asyncio.to_thread(until, lambda: "job" in seen)
            await cluster.instance.passivate(0)
            await asyncio.to_thread(until, lambda: "listener" in seen)

    owner, seen = contextvars.ContextVar("owner", default="nobody"), set()
    asyncio.run(main())
    equal(seen, {"job", "listener"})
    seen.clear()
    with nodes.connect() as cluster, coterie._shared.override(cluster):
        owner.set("job")
        with cluster.jobs.schedule_local("job", note, every=timedelta(seconds=0.1)):
            owner.set("listener")
            cluster.instance.on_state(note)
            until(lambda: "job" in seen)
        noting = tasks.task(name="note", queue="context", backoff=LONG, timeout=LONG)(note)
        owner.set("task")
        with tasks.TaskWorker("context"):
            owner.set("producer")
            noting.enqueue().get(LONG)
        cluster.instance.passivate(0)
        until(lambda: "listener" in seen)
    equal(seen, {"job", "listener", "task"})


def case_an_application_can_start_while_the_cluster_is_down(nodes):
    def on_error(error):
        raises(coterie.BadArgument, cluster.lock, "x", wait=-1)  # This call needs the event loop.
        errors.put((owner.get(), error))

    link, errors, runs = nodes.folder / "late.sock", queue.Queue(), queue.Queue()
    owner = contextvars.ContextVar("owner")
    owner.set("connect")
    double = tasks.task(name="double", queue="offline.tasks")(lambda number: 2 * number)
    with coterie.connect(link, timeout=PATIENCE, session_ttl=PATIENCE, application="offline",
                         start_offline=True, on_error=on_error) as cluster, \
            coterie._shared.override(cluster), mock.patch.object(retries, "RECURRING", 0):
        owner.set("later")
        with mock.patch.object(cluster._inner._client.sessions, "start_timeout", return_value=0):
            watch, worker = cluster.values.watch("offline/"), cluster.queue("offline").work()
            cluster.instance.register()
            cluster.jobs.schedule_local("job", runs.put, every=0.1)
        with tasks.TaskWorker("offline.tasks"):
            context, error = errors.get(timeout=PATIENCE)
            assert context == "connect" and "late.sock" in str(error), (context, error)
            link.symlink_to(nodes.folder / "a" / "api.sock")
            equal(double.enqueue(4).get(PATIENCE), 8)
        cluster.queue("offline").add("m")
        with take(worker) as entry:
            equal((entry.message, take(watch)), ("m", coterie.Reset()))
        assert runs.get(timeout=PATIENCE) and cluster.instances("offline")


def case_importing_and_tcp_need_nothing_that_is_specific_to_linux(nodes):
    with nodes.connect() as admin:
        token = admin.admin.add_token("portable", "write")
    done = subprocess.run([sys.executable, "-c", WITHOUT_LINUX, nodes.url, token, nodes.pem],
                          env=nodes.for_programs("a"), capture_output=True, text=True,
                          timeout=PATIENCE)
    equal((done.stdout, done.stderr), ("yes\nunavailable\nbad_argument\n", ""))
