"""Sessions and instances on a live cluster."""

import asyncio
import contextlib
from datetime import datetime, timedelta, timezone
from queue import Queue

import coterie
from coterie._core.services.local_jobs import local_jobs

from .support import PATIENCE, beside, equal, raises, take, until


def case_passivation_drains_an_instance_and_activation_clears_its_caches(nodes):
    with nodes.connect() as cluster:
        states, queue = [], cluster.queue("drained")
        cluster.instance.on_state(lambda state: cluster.status() and states.append(state))
        reference = cluster.cached_reference("drained", object)
        held, worker = cluster.lock("drained"), queue.work()
        queue.add_all("12")
        with take(worker) as task:
            passivating = beside(cluster.instance.passivate, PATIENCE)
            seen = held.ending.wait(PATIENCE), held.lost.is_set(), task.stop.is_set()
        held.release()
        passivating.result(PATIENCE)
        equal((seen, cluster.instance.active), ((True, False, False), False))
        equal(raises(coterie.Unavailable, cluster.lock, "any").code, "passive")
        equal((queue.info().due, worker.take(0)), (1, None))
        until(lambda: reference.get() is reference.peek())
        cluster.instance.activate()
        equal((reference.peek(), take(worker).message), (None, "2"))
        until(lambda: states == ["passivating", "passive", "activating", "active"])


def case_locks_that_outlast_the_drain_are_lost_and_their_delays_apply(nodes):
    with nodes.connect() as cluster, nodes.connect("b") as other:
        held, delayed = cluster.lock("outlasting"), cluster.lock("outlasting.delay", delay=60)
        cluster.instance.passivate(0.1)
        assert held.lost.is_set() and delayed.lost.is_set()
        other.lock("outlasting", wait=0).release()
        raises(coterie.Busy, other.lock, "outlasting.delay", wait=0)


def case_a_named_instance_stays_passive_after_a_restart(nodes):
    async def main():
        states = asyncio.Queue()
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE, session_ttl=PATIENCE,
                                       instance="standby") as cluster:
            await cluster.instance.on_state(states.put)
            assert not cluster.instance.active
            await cluster.admin.activate_instance("default", "standby")
            equal([await asyncio.wait_for(states.get(), PATIENCE) for _ in range(4)],
                  ["passivating", "passive", "activating", "active"])

    with nodes.connect(instance="standby") as first:
        first.instance.register()
        first.admin.passivate_instance("default", "standby")
        until(lambda: not first.instance.active)
    asyncio.run(main())


def case_each_named_instance_processes_every_journal_entry(nodes):
    with nodes.connect(instance="one") as one, nodes.connect(instance="two") as two, \
            nodes.connect("b", instance="one") as sibling:
        ids = one.journal("index").append_all("012")
        with one.journal("index").process("search", limit=2) as worker:
            standby = sibling.journal("index").process("search")
            take(worker).done()
            raises(coterie.Busy, sibling.journal("index").reset, "search")
        batch = take(standby)
        equal([entry.id for entry in batch.entries], ids[2:])
        batch.done()
        ids.append(two.journal("index").append("3"))
        equal([entry.id for entry in take(standby).entries], ids[3:])
        equal([entry.id for entry in take(two.journal("index").process("search")).entries], ids)


def case_every_instance_at_a_node_is_asked(nodes):
    with nodes.connect(instance="one") as one, nodes.connect(instance="two") as two:
        workers = [cluster.channel("who").questions() for cluster in (one, two)]
        asking = beside(one.channel("who").ask_instances, wait=PATIENCE)
        for worker, reply in zip(workers, "12"):
            take(worker).done(reply)
        equal([(answer.instance, answer.text) for answer in asking.result(PATIENCE)],
              [("default/one", "1"), ("default/two", "2")])


def case_a_local_job_survives_failures_and_skips_the_times_of_a_passive_instance(nodes):
    def handler(run):
        runs.put(run)
        run.stop.wait(PATIENCE)
        raise KeyError("this does not end the job")

    runs, past = Queue(), datetime(2020, 1, 1, tzinfo=timezone.utc)
    with nodes.connect() as cluster:
        raises(coterie.BadArgument, cluster.jobs.schedule_local, "sweep", handler, cron="no")
        cluster.jobs.schedule_local("sweep", handler, every=1)
        first = runs.get(timeout=PATIENCE)
        cluster.instance.passivate(0)
        feed = cluster._inner._client.part(local_jobs)["sweep"]
        until(lambda: feed._after > first.scheduled + timedelta(seconds=2))
        assert first.stop.is_set() and runs.empty()
        cluster.instance.activate()
        second = runs.get(timeout=PATIENCE)
        equal((second.job, (second.scheduled - first.scheduled).microseconds), ("sweep", 0))
        with cluster.jobs.schedule_local("sweep", runs.put, at=past):
            second.stop.set()
            equal(runs.get(timeout=PATIENCE).scheduled, past)
            until(lambda: not cluster._inner._client.part(local_jobs))

    async def main():
        ticks = asyncio.Queue()
        async with coterie.aio.connect(nodes.paths("a"), sessions=False) as cluster:
            async with await cluster.jobs.schedule_local("tick", ticks.put, cron="* * * * * ?"):
                equal((await asyncio.wait_for(ticks.get(), PATIENCE)).scheduled.microsecond, 0)
            equal(await cluster.data_directory(), nodes.folder / "a")
    asyncio.run(main())


def case_directories_of_the_first_node(nodes):
    with nodes.connect("ba") as cluster:
        equal(cluster.data_directory("tmp"), nodes.folder / "b/tmp")
        assert (nodes.folder / "b/tmp").is_dir()
        raises(coterie.BadArgument, cluster.data_directory, "../a")
        equal(raises(coterie.NotFound, cluster.shared_directory).code, "no_shared_home")


def case_workers_of_one_client_share_a_registration(nodes):
    with nodes.connect() as cluster, nodes.connect() as other:
        queue = cluster.queue("send-email")
        with queue.work(1) as first:
            with queue.work(2) as second:
                queue.add_all("abc")
                tasks = [take(worker) for worker in (first, second, second)]
                equal((sorted(task.message for task in tasks), queue.info().places), ([*"abc"], 3))
            until(lambda: queue.info().places == 1)
        with cluster.jobs.runner("twice"), other.jobs.runner("twice"):
            equal(sum("twice" in one.runners for one in cluster.instances()), 2)


def case_a_runner_in_a_session_receives_the_local_jobs_of_its_node(nodes):
    with nodes.connect() as cluster, cluster.jobs.runner("local") as runner:
        equal(nodes.run("a", "job", "add", "local", "--local", "--every", "1s",
                        "--runner", "local")[0], 0)
        with take(runner) as run:
            pass
        equal(run.job, "local")
        cluster.jobs.remove("local")


def case_an_entry_whose_handler_exits_is_dead_lettered_eventually(nodes):
    def exit_in_handler():
        if task := worker.take(0):
            with contextlib.suppress(SystemExit), task:
                raise SystemExit(1)
        return list(queue.dead_letters())

    with nodes.connect() as cluster:
        queue = cluster.queue("exits")
        queue.configure(coterie.QueueOptions(attempts=2, pause=0.01))
        queue.add("poison")
        with queue.work() as worker:
            until(exit_in_handler)
