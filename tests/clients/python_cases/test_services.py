"""The public methods, aliases and `with` blocks that the conformance driver does not use."""

import enum
import functools
from datetime import date, datetime, timedelta, timezone
from unittest import mock
from zoneinfo import ZoneInfo

import pytest
from pytest import raises

import coterie
from support import PATIENCE, beside, take
from waiting import eventually

both_modes = pytest.mark.usefixtures("both_modes")
NEVER = "0 0 0 1 1 ? 2099"


def test_values(cluster, name):
    values, keys = cluster.values, [f"{name}/{number:03}" for number in range(250)]
    revision = values.put(name.encode(), b"\xff")
    assert values.get(name.encode(), stale=True) == coterie.Value(name, b"\xff", revision)
    error = raises(coterie.OtherRevision, values.put, name, "", if_revision=0).value
    assert (error.key, error.revision) == (name, revision)
    raises(coterie.Limit, values.put, name, bytes(3 << 20))
    values.transact(coterie.Remove(name), *(coterie.Put(key, b"\xff") for key in keys))
    assert [(one.key, one.value) for one in values.items(name)] == [(key, b"\xff") for key in keys]
    assert values.transact(coterie.RemovePrefix(name)).result == len(keys)
    with values.watch_key(name, after="now") as watch:
        values.put(f"{name}.longer", "")
        values.put(name, "brief", ttl=0.01)
        assert (take(watch).text, take(watch).ended, watch.take(0)) == ("brief", True, None)


@both_modes
def test_locks(cluster, other, name):
    with cluster.lock(name, label="ä ?&", delay=60) as first:
        raises(RuntimeError, first.__enter__)
        raises(coterie.Busy, other.lock, name, wait=0.05)
        waiter = beside(other.lock, name)
        assert [one.holders[0].label for one in cluster.locks() if one.name == name] == ["ä ?&"]
    first.release()
    raises(RuntimeError, first.__enter__)
    second = waiter.result(PATIENCE)
    assert second.fence > first.fence and not first.lost.is_set()
    raises(coterie.LockLost, cluster.journal(name).append, "m", guard=first.guard)
    cluster.admin.break_lock(name, second.fence)
    assert second.lost.wait(PATIENCE)
    raises(coterie.LockLost, second.__exit__, None, None, None)


@both_modes
def test_shared_locks_semaphores_and_elections(cluster, other, name):
    shared, semaphore = f"{name}.shared", f"{name}.semaphore"
    with cluster.lock(shared, shared=True), other.lock(shared, shared=True):
        raises(coterie.Busy, cluster.lock, shared, wait=0)
    with cluster.lock(semaphore, permits=2), other.lock(semaphore, permits=2):
        raises(coterie.Busy, cluster.lock, semaphore, permits=2, wait=0)
    with cluster.watch_leader(name) as watch:
        assert take(watch).node is None
        with cluster.campaign(name, label="me") as term:
            leader = take(watch)
            assert (leader.node, leader.label, leader.fence) == ("a", "me", term.fence)
        assert take(watch).node is None


def test_outcomes(cluster, name):
    queue = cluster.queue(name)
    queue.configure(coterie.QueueOptions(attempts=5, backoff=86_400))
    assert queue.info().options.max_backoff == 86_400
    entry = queue.add("entry", idempotency_key="schlüssel")
    with queue.work(concurrency=3) as worker:
        eventually(lambda: queue.info().places == 3)
        take(worker).retry("not yet", backoff=0.01)
        take(worker).requeue()
        task = take(worker)
        assert (task.attempt, task.error) == (2, "not yet")
        task.reject("never")
        raises(coterie.LockLost, task.done)
        eventually(lambda: [one.error for one in queue.dead_letters()] == ["never"])
    assert queue.retry(entry) and queue.remove(entry)
    assert [one.length for one in cluster.queues() if one.name == name] == [0]
    queue.drop()
    raises(coterie.NotFound, queue.info)


@both_modes
def test_closing_a_worker_finishes_what_has_begun_and_requeues_the_rest(cluster, name):
    queue = cluster.queue(name)
    queue.add_all("12345")
    worker = queue.work(3)
    with take(worker) as begun:
        taken, closed = take(worker), beside(worker.close)
        seen = taken.stop.wait(PATIENCE), closed.done(), begun.stop.is_set()
    closed.result(PATIENCE)
    assert seen == (True, False, False)
    raises(coterie.LockLost, taken.__enter__)
    eventually(queue.info, lambda one: one.ready == 4 and one.active == 0)
    assert "ready=4, blocked=0, delayed=0, active=0, dead=" in repr(queue.info())
    assert queue.info().totals == {"added": 5, "done": 1, "failed": 0, "expired": 0}


@both_modes
@pytest.mark.timing
def test_a_handler_can_close_its_worker_or_its_client(cluster, name, caplog):
    queue = cluster.queue(name)
    queue.add_all("12")
    worker, transport = queue.work(), cluster._inner._client.transport
    eventually(lambda: queue.info().places == 1)
    with take(worker), mock.patch.multiple(transport, timeout=0, patience=2):
        worker.close()
        eventually(lambda: caplog.records)  # The handler has outlasted the timeout.
    worker.close()
    eventually(lambda: queue.info().totals["done"] == 1)
    with take(queue.work()):
        transport.timeout = transport.patience = 0.05
        cluster.close()
    raises(coterie.Closed, cluster.status)


@pytest.mark.parametrize("options", [{}, {"instance": "named"}, {"sessions": False}], ids=str)
def test_journals(nodes, name, options):
    with nodes.connect(**options) as cluster:
        journal, entries = cluster.journal(name), ["0", coterie.NewEntry("1", "t"), "2" * 5000]
        journal.set_retention(3600)
        journal.set_max_message_length(5000)
        ids, page = journal.append_all(entries, idempotency_key="k"), journal.read(limit=2)
        assert ([entry.id for entry in page.entries], page.more) == (ids[:2], True)
        with journal.process("index") as worker:
            take(worker).retry(backoff=0)
            batch = take(worker)
            raises(coterie.BadArgument, batch.failed_at, ids[2] + 1)
            batch.failed_at(ids[1], backoff=3600)
        eventually(lambda: journal.count("index") == 2)
        if "instance" not in options:
            assert journal.consumers() == [coterie.Consumer("index", ids[0], 2)]
            journal.remove_consumer("index")
            assert journal.consumers() == []
        with journal.follow("now") as news:
            appended = {journal.append("3", idempotency_key=key) for key in (17, "17")}
            assert appended == {take(news).id}


def test_job_definitions(cluster, name):
    jobs, size = cluster.jobs, enum.IntEnum("Size", "small")
    params = {"ends": [-2**63, 2**63 - 1], "float": 0.1, "whole": 1.0, "on": True, "text": "ä"}
    jobs.put(name, runner=name, cron=NEVER, zone=ZoneInfo("Europe/Berlin"),
             params={**params, "sizes": (size.small,)}, except_dates=[date(2098, 12, 24), "12-31"])
    job = jobs.get(name)
    assert job.params == {**params, "sizes": [1]} and type(job.params["whole"]) is float
    assert (job.zone, sorted(job.except_dates)) == ("Europe/Berlin", ["12-31", "2098-12-24"])
    jobs.put(name, runner=name, cron=NEVER, zone=timezone.utc)
    for change, is_paused in ((jobs.pause, True), (jobs.resume, False)):
        change(name)
        assert [(job.zone, job.paused) for job in jobs.all(runner=name)] == [("UTC", is_paused)]
    at = datetime.now(timezone.utc).replace(microsecond=0) + timedelta(1)
    assert jobs.put(name, runner=name, at=at).next == at
    with cluster.watch_events() as events:
        jobs.remove(name)
        removed = next(event for event in events if event.kind == "job.removed")
    assert removed.fields["job"] == name and removed in cluster.events() and not jobs.get(name)


def test_a_definition_can_be_read_and_put_again(cluster, name):
    jobs, begin = cluster.jobs, datetime(2100, 1, 1, 0, 0, 0, 1000, timezone.utc)
    options = {"runner": name, "params": {"whole": 1.0, "big": 2**63 - 1}, "tags": {"disk": "big"},
               "on_misfire": "fire_all", "catch_up": 0.007, "on_overlap": "allow", "jitter": 1.001,
               "rerun_if_lost": True, "retries": 3, "retry_backoff": 7, "keep": 60,
               "on_failure": "alarm"}
    bounds = {"begin": begin, "end": begin + timedelta(900), "except_dates": ["12-24"]}
    cron = {"cron": "0 0 3 * * ?", "zone": "Asia/Tokyo", "dst_gap": "skip", "dst_overlap": "both"}
    for schedule in ({**cron, **bounds}, {"every": 90, **bounds}, {"at": begin}, {"after": "first"},
                     {"immediately": True}):
        assert jobs.put(name, **options, **schedule).changed
        definition = jobs.get(name).definition
        assert definition == {**options, **schedule}
        assert not jobs.put(name, **definition).changed
    jobs.remove(name)


def test_an_immediate_job_runs_again_only_if_it_is_replaced(cluster, name):
    put = functools.partial(cluster.jobs.put, name, runner=name, immediately=True)
    with cluster.jobs.runner(name) as runner:
        put(params={"v": 1})
        take(runner).done()
        eventually(lambda: cluster.jobs.history(name)[0].outcome)
        updated = put(params={"v": 2})
        assert (updated.changed, updated.next, len(cluster.jobs.history(name))) == (True, None, 1)
        put(params={"v": 3}, replace=True)
        with take(runner) as run:
            assert run.params == {"v": 3}


@both_modes
def test_a_run_has_an_output_and_is_lost_if_the_program_exits(cluster, name):
    jobs = cluster.jobs
    jobs.put(name, runner=name, cron=NEVER)
    with raises(SystemExit), jobs.runner(name) as runner:
        jobs.run(name)
        take(runner).done("note")
        eventually(lambda: jobs.history(name, stale=True)[0].outcome)
        assert jobs.output(name).run.message == "note"
        jobs.run(name)
        with take(runner):
            raise SystemExit
    eventually(lambda: {run.outcome for run in jobs.history(name)} == {"success", "lost"})


def start_jobs(cluster, runner: str, count: int) -> None:
    for number in range(count):
        cluster.jobs.put(f"{runner}.{number}", runner=runner, cron=NEVER)
        cluster.jobs.run(f"{runner}.{number}")


def test_a_dispatcher_gets_a_slot_for_each_run_that_it_holds(cluster, name):
    with cluster.jobs.runner(name) as runner:
        start_jobs(cluster, name, 4)
        for run in [take(runner) for _ in range(4)]:
            run.done()


def test_runs_wait_in_a_runner_if_no_other_has_a_free_slot(cluster, name):
    with cluster.jobs.runner(name) as runner:
        start_jobs(cluster, name, 3)
        eventually(lambda: len(runner._feed._items) == 3)
        for _ in range(3):
            runner.take(0).done()


def test_a_runner_in_a_session_receives_the_local_jobs_of_its_node(nodes, cluster, name):
    with cluster.jobs.runner(name) as runner:
        nodes.must("a", "job", "add", name, "--local", "--every", "1s", "--runner", name)
        with take(runner) as run:
            pass
        cluster.jobs.remove(run.job)


def test_a_node_accepts_only_one_runner_of_a_name_without_a_session(nodes, name):
    with nodes.connect("ab", sessions=False) as cluster:
        with cluster.jobs.runner(name), cluster.jobs.runner(name):
            raises(coterie.Exists, cluster.jobs.runner, name)


@both_modes
def test_binary_messages_and_requests(cluster, other, name):
    with cluster.channel(name).listen() as heard, cluster.channel(name).questions() as questions:
        other.channel(name).publish(b"\xff")
        asked = beside(other.channel(name).ask, take(heard).body, node="a", wait=PATIENCE)
        question = take(questions)
        question.done(question.body * 2)
        assert asked.result(PATIENCE) == [coterie.Answer("a", "answered", b"\xff\xff")]


def test_invalidations(cluster, other, name):
    cache, remote = (one.loading_cache(name, hex) for one in (cluster, other))
    for invalidate, *key in ((remote.invalidate, 17), (remote.invalidate_all,)):
        eventually(lambda: cache.get(17) == cache.peek(17) == "0x11")
        invalidate(*key, wait=True)
        assert cache.peek(17) is None
    with cluster.cache(name).watch() as watch:
        for option in ("key", "tag"):
            cluster.cache(name).invalidate(**{option: option})
            eventually(lambda: take(watch) == coterie.Invalidated(**{option: option}))


def test_administration(other):
    with other.watch_members() as members:
        assert [member.name for member in take(members).members] == ["a", "b", "c"]
        changes = (one.member for one in members if getattr(one, "kind", "") == "tags_changed")
        for rack in ("6", None):
            other.admin.set_node_tags({"rack": rack})
            assert next(changes).tags.get("rack") == rack
    assert other.admin.hold_level(False).node == "b"
    raises(coterie.NotFound, other.admin.remove_member, "nobody")


@pytest.mark.timing
def test_a_transfer_of_leadership(other):
    other.admin.transfer_leadership("a")
    eventually(lambda: other.status().leader == "a")
