"""Each service, on a cluster that is well."""

import asyncio
import contextlib
import functools
import logging
import threading
from datetime import date, datetime, timedelta, timezone
from unittest import mock

import coterie

from .support import PATIENCE, beside, equal, raises, take, until


def case_names_with_any_characters(nodes):
    with nodes.connect() as cluster:
        for name in ("..", "a//b/../c/", "?x=1&name=y#z", "100% +%2F", " grüße 🦊 "):
            cluster.values.put(name, name)
            equal(cluster.values.get(name).text, name)
            assert name in list(cluster.values.keys(name))
            with cluster.lock(name, label=name) as held:
                equal((held.name, cluster.lock_info(name).holders[0].label), (name, name))
        raises(coterie.BadArgument, cluster.values.get, "")


def case_values(nodes):
    with nodes.connect() as cluster:
        values, data = cluster.values, bytes(range(256)) * 2000
        revision = values.put("v/bytes", data, if_revision=0)
        equal(values.get("v/bytes", stale=True), coterie.Value("v/bytes", data, revision))
        error = raises(coterie.OtherRevision, values.put, "v/bytes", "", if_revision=0)
        equal((error.key, error.revision), ("v/bytes", revision))
        equal([one.value for one in values.items("v/")], [data])
        equal([values.remove("v/bytes"), values.remove("v/bytes"), values.get("v/bytes")],
              [True, False, None])
        raises(coterie.Limit, values.put, "v/large", bytes(3 << 20))

        values.transact(*(coterie.Put(f"v/{n:03}", b"\xff") for n in range(250)))
        equal([one.key for one in values.items("v/")], [f"v/{n:03}" for n in range(250)])
        equal(values.transact(coterie.Add("sum", 5), coterie.Touch("sum", 600),
                              coterie.RemovePrefix("v/"), if_revisions={"sum": 0}).result, 250)
        raises(coterie.OtherRevision, values.transact, coterie.Remove("sum"),
               if_revisions={"sum": 0})
        with values.watch_key("brief", after="now") as watch:
            values.put("briefer", "no")
            values.put("brief", "", ttl=0.01)
            equal((take(watch).value, take(watch).ended, watch.take(0)), (b"", True, None))


def case_locks(nodes):
    with nodes.connect("a") as one, nodes.connect("b") as other:
        with one.lock("turn") as first:
            raises(coterie.Busy, other.lock, "turn", wait=0)
            raises(coterie.Busy, other.lock, "turn", wait=0.05)
            waiter = beside(other.lock, "turn")
            assert "turn" in [info.name for info in one.locks()]
        with waiter.result(PATIENCE) as second:
            assert second.fence > first.fence and not first.lost.is_set()
            raises(coterie.LockLost, one.values.put, "k", "v", guard=first.guard)
            raises(coterie.LockLost, one.journal("j").append, "m", guard=first.guard)
        first.release()
        with one.lock("turn", shared=True), other.lock("turn", shared=True):
            raises(coterie.Busy, one.lock, "turn", wait=0)
        with one.lock("two", permits=2), other.lock("two", permits=2):
            raises(coterie.Busy, one.lock, "two", permits=2, wait=0)
        for _ in range(3):
            one.lock("delayed", delay=60, wait=0).release()

        held = one.lock("broken")
        equal(nodes.run("b", "lock", "break", "broken", str(held.fence))[0], 0)
        assert held.lost.wait(PATIENCE)
        raises(coterie.LockLost, held.__exit__, None, None, None)


def case_elections(nodes):
    with nodes.connect() as cluster, cluster.watch_leader("chief") as watch:
        equal(take(watch).node, None)
        with cluster.lead("chief", label="me") as term:
            seen = take(watch)
            equal((seen.node, seen.label, seen.fence), ("a", "me", term.fence))
            raises(coterie.Busy, cluster.lead, "chief", wait=0)
        equal((take(watch).node, cluster.leader("chief").node), (None, None))


def case_queues(nodes):
    with nodes.connect() as cluster:
        queue = cluster.queue("tasks")
        equal(queue.configure(coterie.QueueOptions(attempts=5, pause=0.01)).pause, 0.01)
        first = queue.add("grüße", type="t", key="schlüssel", group="g", priority=9)
        equal(queue.add("twice", key="schlüssel"), first)
        with queue.work() as worker:
            with take(worker) as task:
                raise KeyError("boom")
            equal((task.id, task.message, task.group, task.attempt), (first, "grüße", "g", 1))
            take(worker).back()
            with take(worker) as task:
                task.failed("for good")
            equal((task.attempt, task.error), (2, "KeyError: 'boom'"))
            raises(coterie.LockLost, task.done)
            until(lambda: [entry.error for entry in queue.aside()] == ["for good"])
            assert queue.retry(first)
            take(worker).done()
        queue = cluster.queue("idle")
        ids = queue.add_all(["now", coterie.NewTask("later", delay=3600)])
        assert queue.remove(ids[0])
        equal([(one.later, one.length) for one in cluster.queues() if one.name == "idle"], [(1, 1)])
        queue.drop()
        raises(coterie.NotFound, queue.info)


def case_standard_names_of_outcomes_and_their_aliases(nodes):
    with nodes.connect() as cluster:
        for retry, reject, requeue, backoff, concurrency in (
                ("retry", "reject", "requeue", "backoff", "concurrency"),
                ("again", "failed", "back", "pause", "at_a_time")):
            queue = cluster.queue("names." + retry)
            queue.configure(coterie.QueueOptions(attempts=5, pause=3600))
            queue.add("entry")
            with queue.work(**{concurrency: 3}) as worker:
                until(lambda: queue.info().places == 3)
                getattr(take(worker), retry)("not yet", **{backoff: 0.01})
                getattr(take(worker), requeue)()
                task = take(worker)
                equal((task.attempt, task.error), (2, "not yet"))
                getattr(task, reject)("never")
                until(lambda: [entry.error for entry in queue.dead_letters()] == ["never"])


def case_standard_names_of_elections_and_cache_tags(nodes):
    with nodes.connect() as cluster:
        with cluster.campaign("names", label="me"):
            equal(cluster.leader("names").label, "me")
            raises(coterie.Busy, cluster.lead, "names", wait=0)
        with cluster.cache("names").watch() as watch:
            for option in ("tag", "mark"):
                cluster.cache("names").invalidate(**{option: option})
                until(lambda: take(watch) == coterie.Invalidated(mark=option))


def case_closing_a_worker_finishes_what_has_begun_and_hands_back_the_rest(nodes):
    with nodes.connect() as cluster:
        queue = cluster.queue("closing")
        queue.add_all(map(str, range(5)))
        worker = queue.work(3)
        with take(worker) as begun:
            taken = take(worker)
            closed = beside(worker.close)
            seen = taken.stop.wait(PATIENCE), closed.done(), begun.stop.is_set()
        closed.result(PATIENCE)
        equal(seen, (True, False, False))
        raises(coterie.LockLost, taken.__enter__)
        until(lambda: (info := queue.info()).due == 4 and info.taken == 0)
        equal(queue.info().totals, {"added": 5, "done": 1, "failed": 0, "expired": 0})


def case_closing_a_worker_waits_for_a_handler_that_outlasts_the_timeout(nodes):
    with nodes.connect() as cluster:
        queue = cluster.queue("slow")
        queue.add("one")
        worker = queue.work()
        task = take(worker)
        client = worker._feed.transport
        with task, mock.patch.object(logging.getLogger("coterie"), "warning") as warning:
            with mock.patch.object(client, "timeout", 0), mock.patch.object(client, "patience", 2):
                worker.close()  # does not wait for its caller
                until(lambda: warning.called)
        worker.close()
        until(lambda: queue.info().totals["done"] == 1)


def case_a_handler_can_close_its_own_client(nodes):
    with nodes.connect() as cluster:
        cluster.queue("own").add("one")
        worker = cluster.queue("own").work()
        with take(worker):
            worker._feed.transport.timeout = worker._feed.transport.patience = 0.05
            cluster.close()
        raises(coterie.Closed, cluster.status)


def case_a_run_that_the_program_interrupts_is_lost(nodes):
    with nodes.connect() as cluster:
        cluster.jobs.put("deploy", runner="deploy", cron="0 0 0 1 1 ? 2099")
        with contextlib.suppress(SystemExit), cluster.jobs.runner("deploy") as runner:
            cluster.jobs.run("deploy")
            with take(runner):
                raise SystemExit
        until(lambda: [run.outcome for run in cluster.jobs.history("deploy")] == ["lost"])


def case_each_with_has_its_own_hold(nodes):
    with nodes.connect() as cluster:
        for acquire in (cluster.lock, cluster.lead):
            with acquire("reused." + acquire.__name__) as held:
                raises(RuntimeError, held.__enter__)
            raises(RuntimeError, held.__enter__)

    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
            shared = cluster.lock("reused", permits=2)
            entered, left = asyncio.Event(), asyncio.Event()

            async def second():
                async with shared as held:
                    entered.set()
                    await left.wait()
                    async with shared as third:
                        holders = (await cluster.lock_info("reused")).holders
                        equal({holder.fence for holder in holders}, {held.fence, third.fence})

            async with shared:
                other = asyncio.create_task(second())
                await entered.wait()
            left.set()
            await other
    asyncio.run(main())


def case_journals(nodes):
    with nodes.connect() as cluster:
        journal = cluster.journal("log")
        ids = journal.append_all(["0", coterie.NewEntry("1", "t"), "2"], key="k")
        equal(journal.append_all(["0", coterie.NewEntry("1", "t"), "2"], key="k"), ids)
        page = journal.read(limit=2)
        equal(([e.id for e in page.entries], page.more, page.gap), (ids[:2], True, False))
        equal([e.message for e in journal.read(page.after).entries], ["2"])
        with journal.process("index") as worker:
            take(worker).done_upto(ids[0])
            take(worker).again(pause=0)
            with take(worker) as batch:
                pass
            equal([entry.id for entry in batch.entries], ids[1:])
        with journal.follow("now") as news:
            equal(journal.append("3"), take(news).id)


def case_journal_cursors(nodes):
    for instance in (None, "named"):
        with nodes.connect(instance=instance) as cluster:
            journal = cluster.journal(f"cursors.{instance}".lower())
            journal.set_retention(3600)
            journal.set_max_message_length(5000)
            ids = journal.append_all(["0", "1", "2" * 5000])
            with journal.process("index") as worker:
                batch = take(worker)
                raises(coterie.BadArgument, batch.failed_at, ids[2] + 1)
                batch.failed_at(ids[1], backoff=3600)
            until(lambda: journal.count("index") == 2)
            equal([entry.id for entry in journal.peek("index", limit=1)], [ids[1]])
            if not instance:
                equal(journal.consumers(), [coterie.Consumer("index", ids[0], 2)])
                journal.remove_consumer("index")
                equal(journal.consumers(), [])
            journal.reset("index")
            equal((journal.count("index"), journal.peek("index")), (0, []))


def case_bytes_as_keys(nodes):
    with nodes.connect() as cluster:
        revision = cluster.values.put(b"bytes", "v")
        equal([cluster.values.get(key) for key in ("bytes", b"bytes")],
              [coterie.Value("bytes", b"v", revision)] * 2)


def case_another_client_invalidates_a_loading_cache(nodes):
    with nodes.connect("a") as one, nodes.connect("b") as other:
        cache, remote = (cluster.loading_cache("users", hex) for cluster in (one, other))
        for invalidate in (functools.partial(remote.invalidate, 17), remote.invalidate_all):
            until(lambda: cache.get(17) == cache.peek(17) == "0x11")
            invalidate(wait=True)
            equal(cache.peek(17), None)


def case_job_output_excluded_dates_and_events(nodes):
    with nodes.connect() as cluster, cluster.jobs.runner("output") as runner:
        cluster.jobs.put("output", runner="output", cron="0 0 0 1 1 ? 2099",
                         except_dates=[date(2098, 12, 24), "12-31"])
        equal(sorted(cluster.jobs.get("output").except_dates), ["12-31", "2098-12-24"])
        cluster.jobs.run("output")
        take(runner).done("note")
        until(lambda: cluster.jobs.history("output", stale=True)[0].outcome)
        equal(cluster.jobs.output("output").run.message, "note")
        with cluster.watch_events() as events:
            cluster.jobs.remove("output")
            removed = next(event for event in events if event.kind == "job.removed")
        assert removed.fields["job"] == "output" and removed in cluster.events()


def case_administration(nodes):
    with nodes.connect("b") as cluster, nodes.connect("a") as other:
        admin, held = cluster.admin, other.lock("administered")
        admin.break_lock(held.name, held.fence)
        assert held.lost.wait(PATIENCE)
        assert admin.add_token("ops", "read", prefixes=["ops."]).startswith("cot_ops_")
        equal(list(admin.tokens()), [coterie.Token("ops", "read", ["ops."], None)])
        admin.remove_token("ops")
        with cluster.watch_members() as members:
            equal([member.name for member in take(members).members], ["a", "b", "c"])
            admin.set_node_tags({"rack": "6"})
            changed = next(e.member for e in members if getattr(e, "kind", "") == "tags_changed")
            equal((changed.name, changed.tags["rack"]), ("b", "6"))
        for rack in ("7", None):
            admin.set_node_tags({"rack": rack})
            until(lambda: {m.name: m.tags.get("rack") for m in cluster.members()}["b"] == rack)
        equal(admin.hold_level(False).node, "b")
        admin.transfer_leadership("a")
        until(lambda: cluster.status().leader == "a")
        raises(coterie.NotFound, admin.remove_member, "nobody")


def case_jobs(nodes):
    with nodes.connect("ab") as cluster:
        jobs, at = cluster.jobs, datetime.now(timezone.utc).replace(microsecond=0) + timedelta(1)
        equal(jobs.put("j/1", runner="r", at=at, params={"n": [1, "x"]}).next, at)
        raises(coterie.BadArgument, jobs.put, "j/2", runner="r", cron="no")
        raises(coterie.BadArgument, jobs.put, "j/2", runner="r", at=datetime.now())
        jobs.pause("j/1")
        equal([(job.id, job.paused) for job in jobs.all(runner="r")], [("j/1", True)])
        jobs.resume("j/1")
        with jobs.runner("r") as runner:
            jobs.run("j/1")
            with take(runner) as run:
                seen = run.params, jobs.cancel("j/1"), run.stop.wait(PATIENCE)
            equal(seen, ({"n": [1, "x"]}, 1, True))
            until(lambda: [run.outcome for run in jobs.history("j/1")] == ["aborted"])
        with nodes.connect("ab", sessions=False) as bound, bound.jobs.runner("bound"):
            with bound.jobs.runner("bound"):  # at b
                raises(coterie.Exists, bound.jobs.runner, "bound")
        jobs.remove("j/1")
        equal(jobs.get("j/1"), None)


def case_messages_questions_and_caches(nodes):
    with nodes.connect("a") as one, nodes.connect("b") as other:
        with one.channel("c").listen(remote=True) as heard:
            one.channel("c").publish("own")
            other.channel("c").publish(b"\xff")
            message = take(heard)
            equal((message.sender, message.body), ("b", b"\xff"))
        with one.channel("c").questions() as questions:
            asked = beside(other.channel("c").ask, b"\xfe", node="a", wait=PATIENCE)
            question = take(questions)
            question.done(question.body * 2)
            equal(asked.result(PATIENCE), [coterie.Answer("a", "answered", b"\xfe\xfe")])
        with one.cache("c").watch() as news:
            until(lambda: take(news) == coterie.Reset())
            for options in ({"key": "a b"}, {"mark": "m"}):
                one.cache("c").invalidate(**options)
                until(lambda: take(news) == coterie.Invalidated(**options))
        equal((other.status().node, sorted(m.name for m in one.members())), ("b", list("abc")))


def case_threads_share_a_client(nodes):
    def count():
        for _ in range(10):
            with cluster.lock("counter") as held:
                n = int(cluster.values.get("counter").text)
                cluster.values.put("counter", str(n + 1), guard=held.guard)

    with nodes.connect() as cluster:
        cluster.values.put("counter", "0")
        for thread in [beside(count) for _ in range(5)]:
            thread.result(PATIENCE)
        equal(cluster.values.get("counter").text, "50")


def case_asyncio_cancels_bodies_and_waits(nodes):
    async def main():
        threads = threading.active_count()
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
            try:
                async with cluster.lock("aio") as held:
                    nodes.run("b", "lock", "break", "aio", str(held.fence))
                    await asyncio.sleep(PATIENCE)
                    raise AssertionError("the body goes on")
            except coterie.LockLost:
                assert held.lost.is_set()
            else:
                raise AssertionError("no LockLost")

            async def hold(entered):
                async with cluster.lock("aio"):
                    entered.set()
                    await asyncio.sleep(PATIENCE)

            entered = asyncio.Event()
            tasks = [asyncio.create_task(hold(entered)) for _ in range(3)]
            await entered.wait()
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            assert all(task.cancelled() for task in tasks)
            await (await cluster.lock("aio", wait=PATIENCE)).release()

            await cluster.jobs.put("aio", runner="aio", cron="0 0 0 1 1 ? 2099")
            async with cluster.jobs.runner("aio") as runner:
                await cluster.jobs.run("aio")
                async for run in runner:
                    async with run:
                        await cluster.jobs.cancel("aio")
                        await asyncio.sleep(PATIENCE)
                    runner.finish()
            assert threading.active_count() <= threads
    asyncio.run(main())
    with nodes.connect() as blocking:
        until(lambda: [run.outcome for run in blocking.jobs.history("aio")] == ["aborted"])


def case_asyncio_cancels_the_handler_of_a_cancelled_entry(nodes):
    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
            queue = cluster.queue("aio.cancel")
            await queue.set_controls(result_ttl=3600)
            cancelled, completed = await queue.add_all(["slow", b"\xff"])
            ran_to_end = False
            async with queue.work() as worker:
                async with await worker.take(PATIENCE) as task:
                    task.progress("started")
                    await asyncio.to_thread(cancel_after_progress, task)
                    await asyncio.sleep(PATIENCE)
                    ran_to_end = True
                async with await worker.take(PATIENCE) as task:
                    await task.done(task.body)
            equal(((await queue.wait(cancelled, PATIENCE)).state, ran_to_end), ("cancelled", False))
            equal((await queue.wait(completed, PATIENCE)).result, b"\xff")

    def cancel_after_progress(task):
        with nodes.connect() as operator:
            until(lambda: operator.queue(task.queue).entry(task.id).progress == "started")
            operator.queue(task.queue).cancel(task.id)

    asyncio.run(main())


def case_tls_with_a_token(nodes):
    token = nodes.run("a", "token", "add", "web", "--role", "write", "--names", "web.")[1].strip()
    with coterie.connect(nodes.url, token=token, ca=nodes.pem, timeout=PATIENCE) as cluster:
        with cluster.lock("web.lock") as held:
            cluster.values.put("web.key", bytes(900_000), guard=held.guard)
        equal(len(cluster.values.get("web.key").value), 900_000)
        errors = [raises(coterie.NotAllowed, cluster.values.get, "other")]
        with coterie.connect(nodes.url, token=token, timeout=PATIENCE) as wary:
            errors.append(raises(coterie.Unavailable, wary.status))
            assert "certificate" in str(errors[-1])
        with coterie.connect(nodes.url, token=token + "x", ca=nodes.pem) as stranger:
            errors.append(raises(coterie.NotAllowed, stranger.status))
        held, watch = cluster.lock("web.lock"), cluster.values.watch("web.", after="now")
        equal(nodes.run("a", "token", "remove", "web")[0], 0)
        errors += [raises(coterie.NotAllowed, take, watch)]
        assert held.lost.wait(PATIENCE)
        errors += [raises(coterie.LockLost, held.release)]
        assert token[-20:] not in repr([(error, vars(error)) for error in errors])
