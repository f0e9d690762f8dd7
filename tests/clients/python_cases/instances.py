"""Sessions and instances on a live cluster."""

import asyncio
import contextlib
import signal
from datetime import datetime, timedelta, timezone
from queue import Queue

import coterie

from .processes import program
from .support import PATIENCE, beside, equal, raises, take, until


def case_instances_are_listed_and_watched_and_take_their_ephemeral_keys_along(nodes):
    with nodes.connect("b") as other, other.watch_instances("shop") as watch:
        equal(take(watch), [])
        with nodes.connect(application="shop", instance="web-1", tags={"zone": "z"},
                           advertise="web-1:80") as cluster:
            cluster.instance.register()
            equal([(one.instance, one.address, one.tags, one.state) for one in take(watch)],
                  [("web-1", "web-1:80", {"zone": "z"}, "active")])
            cluster.values.put("alive", "yes", ephemeral=True)
            with cluster.lock("listed"):
                equal([one.locks for one in other.instances("shop")], [["listed"]])
            equal(other.values.get("alive").text, "yes")
        equal(other.values.get("alive"), None)
        until(lambda: take(watch) == [])


def case_a_revoked_instance_loses_its_lock_and_registers_again(nodes):
    with nodes.connect(application="revoked") as cluster:
        cluster.instance.register()
        held = cluster.lock("revoked")
        cluster.admin.revoke_session(cluster.instances("revoked")[0].session)
        assert held.lost.wait(PATIENCE)
        until(lambda: "active" in [one.state for one in cluster.instances("revoked")])


def case_passivation_drains_an_instance_and_activation_clears_its_caches(nodes):
    with nodes.connect() as cluster, nodes.connect("b") as other:
        states, queue = [], cluster.queue("drained")
        cluster.instance.on_state(lambda state: cluster.status() and states.append(state))
        reference = cluster.cached_reference("drained", object)
        held, delayed = cluster.lock("drained"), cluster.lock("drained.delay", delay=60)
        worker = queue.work()
        queue.add_all("12")
        with take(worker) as task:
            passivating = beside(cluster.instance.passivate, PATIENCE)
            seen = held.ending.wait(PATIENCE), held.lost.is_set(), task.stop.is_set()
        passivating.result(PATIENCE)
        equal(seen, (True, False, False))
        assert held.lost.is_set() and delayed.lost.is_set() and not cluster.instance.active
        equal(raises(coterie.Unavailable, cluster.lock, "any").code, "passive")
        other.lock("drained", wait=0).release()
        raises(coterie.Busy, other.lock, "drained.delay", wait=0)
        equal((queue.info().due, worker.take(0)), (1, None))
        until(lambda: reference.get() is reference.peek())
        cluster.instance.activate()
        equal((reference.peek(), take(worker).message), (None, "2"))
        until(lambda: states == ["passivating", "passive", "activating", "active"])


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


def case_an_instance_pauses_with_its_only_node_or_the_node_that_it_follows(nodes):
    with nodes.connect("ba", follow_node=True) as follower, nodes.connect("b") as single, \
            nodes.connect("ba") as mobile, mobile.lock("mobile"):
        follower.instance.register()
        single.instance.register()
        single.admin.passivate_node()
        try:
            until(lambda: not follower.instance.active and not single.instance.active)
            worker = single.queue("standby").work()
            with mobile.lock("elsewhere"):
                mobile.queue("standby").add("later")
        finally:
            single.admin.activate_node()
        until(lambda: follower.instance.active and single.instance.active)
        equal(take(worker).message, "later")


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


def case_a_listener_excludes_only_its_own_client(nodes):
    with nodes.connect() as one, nodes.connect() as other:
        with one.channel("own").listen(remote=True) as heard:
            for sender, text in ((other, "1"), (one, "own"), (other, "2")):
                sender.channel("own").publish(text)
            equal([take(heard).text for _ in range(2)], ["1", "2"])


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
        feed = cluster._inner._client.local_jobs["sweep"]
        until(lambda: feed._after > first.scheduled + timedelta(seconds=2))
        assert first.stop.is_set() and runs.empty()
        cluster.instance.activate()
        second = runs.get(timeout=PATIENCE)
        equal((second.job, (second.scheduled - first.scheduled).microseconds), ("sweep", 0))
        with cluster.jobs.schedule_local("sweep", runs.put, at=past):
            second.stop.set()
            equal(runs.get(timeout=PATIENCE).scheduled, past)
            until(lambda: not cluster._inner._client.local_jobs)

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


def case_a_frozen_program_loses_its_lock_and_knows_it(nodes):
    with nodes.connect("b") as other, program(nodes, """
held = coterie.connect(timeout=90, session_ttl=4).lock("asleep")
print("holds")
sys.stdin.readline()
print(held.lost.is_set(), held.valid_for)
""") as holder:
        until(lambda: holder.stdout.readline() == "holds\n")
        holder.send_signal(signal.SIGSTOP)
        print(file=holder.stdin, flush=True)
        other.lock("asleep", wait=PATIENCE).release()
        holder.send_signal(signal.SIGCONT)
        assert "True 0.0" in holder.communicate(timeout=PATIENCE)[0]


def case_a_session_survives_a_frozen_and_a_killed_node(nodes):
    def count():
        return [cluster.values.transact(coterie.Add("survivor")).result for _ in range(20)]

    with nodes.connect("cab") as cluster, cluster.lock("survivor") as held:
        queue, results = cluster.queue("survivor"), []
        queue.add("long")
        task = take(queue.work())
        for fail, recover in (
                (lambda: nodes.signal("c", signal.SIGSTOP),
                 lambda: nodes.signal("c", signal.SIGCONT)),
                (lambda: nodes.kill("c"), lambda: nodes.launch("c", "3s"))):
            counters = [beside(count) for _ in range(4)]
            fail()
            try:
                results += [n for counter in counters for n in counter.result(PATIENCE)]
                cluster.values.put("survivor.fenced", "", guard=held.guard)
            finally:
                recover()
            assert nodes.is_ready()
            until(lambda: cluster.status().node == "c")
        equal((sorted(results), task.stop.is_set()), (list(range(1, 161)), False))
        task.done()
        until(lambda: queue.info().totals == {"added": 1, "done": 1, "failed": 0, "expired": 0})
