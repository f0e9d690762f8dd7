"""The fallbacks for old nodes and for nodes without a quorum, and how each of them ends."""

import time
from datetime import datetime, timedelta, timezone
from unittest import mock

import coterie
from coterie._core.common import fallbacks, runtime
from coterie._core.transport import retries

from .scripted import HELD
from .caches import grant
from .session_mock import VALID, SessionNode, entries
from .support import PATIENCE, beside, equal, raises, take, until

NO_QUORUM = {"status": 503, "code": "no_quorum", "repeat": "safe"}


def start_without_sessions(node, route, function, *args):
    """Returns a worker and its request-bound stream."""
    starting = beside(function, *args)
    node.next("POST sessions").respond(404, code="not_found")
    stream = node.next(route).stream({"type": "ready", "ticket": "w.0"})
    return starting.result(PATIENCE), stream


def upgrade(node):
    """Lets the client find sessions, and expects it to stop the deliveries of its stream."""
    node.check_fallbacks(streams=1)
    node.open()
    equal(node.next("POST results").respond().json["ticket"], "w.0")


def finish(node, item, route, **response):
    """Completes a work item that has not been asked to stop, and returns its report."""
    assert not item.stop.is_set()
    reporting = beside(item.done)
    report = node.next(route).respond(**response)
    reporting.result(PATIENCE)
    return report


def entry_line(id):
    return {"type": "entry", "after": id, "entry": {"id": id}}


def case_an_old_node_is_asked_once_per_check_for_sessions_and_client_ids(folder):
    def publish(*statuses):
        publishing = beside(node.cluster.channel("c").publish, "m")
        sent = ["client" in node.next("POST messages").respond(one).query for one in statuses]
        publishing.result(PATIENCE)
        return sent

    with SessionNode(folder) as node:
        writing = beside(node.cluster.values.put, "k", "v")
        node.next("POST sessions").respond(404, code="not_found")
        equal((node.next("PUT values").respond(revision=1).handle, writing.result(PATIENCE)),
              (None, 1))
        raises(coterie.Unavailable, node.cluster.values.put, "k", "v", ephemeral=True)
        raises(coterie.Unavailable, node.cluster.instance.register)
        equal((publish(400, 400, 202), publish(202)), ([True, True, False], [False]))
        beside(node.cluster.channel("c").listen, remote=True)
        assert "client" in node.next("GET messages").query
        node.check_fallbacks().result(PATIENCE)
        equal((node.count("POST sessions"), publish(202)), (1, [True]))
        beside(node.cluster.instance.register)
        node.open()


def case_a_node_of_0_4_gets_no_senders_and_no_copies_and_newer_calls_say_why(folder):
    def refuse(route):
        return node.next(route).respond(400, detail="unknown parameter or field 'new'").query

    with SessionNode(folder, application="shop", instance="one") as node:
        publishing = beside(node.cluster.channel("c").publish, "m")
        equal(refuse("POST messages")["instance"], "shop/one")
        equal(node.next("POST messages").respond().query.keys() & {"client", "instance"},
              {"client"})
        publishing.result(PATIENCE)

        cache = node.cluster.loading_cache("c", str, by_copy=coterie.Codec())
        putting = beside(cache.put, "k", "v")
        grant(node.next("POST leases/caches"))
        node.next("PUT caches").respond(405, code="other_method")
        equal(node.next("DELETE caches").respond().query.keys() & {"key", "schema"}, {"key"})
        putting.result(PATIENCE)

        calls = [beside(list, node.cluster.values.snapshot()), beside(node.cluster.plugins)]
        refuse("GET values")
        node.next("GET plugins").respond(404, detail="there is no such route")
        for call in calls:
            assert "0.5.0" in str(raises(coterie.Unavailable, call.result, PATIENCE))


def case_the_timer_checks_until_the_cluster_has_sessions(folder):
    with SessionNode(folder) as node, mock.patch.object(fallbacks, "CHECK_INTERVAL", 0.05):
        beside(node.cluster.jobs.schedule_local, "job", print, cron="* * * * *")
        node.next("POST schedule").respond(times=["2100-01-01T00:00:00Z"])
        for _ in range(3):
            node.next("POST sessions").respond(404, code="not_found")
        node.open(active=False)
        until(lambda: not node.cluster.instance.active)


def case_a_client_that_had_a_session_never_falls_back(folder):
    with SessionNode(folder, instance="one") as node:
        counting = beside(node.cluster.journal("j").peek, "index")
        node.open()
        node.next("GET session/cursors").respond(410, code="session_ended")
        counting.exception(PATIENCE)
        beside(node.cluster.journal("j").peek, "index")
        node.next("POST sessions").respond(404, code="not_found")
        node.open()
        equal(node.next("GET session/cursors").handle, "h2")


def case_a_queue_worker_moves_to_a_session_slot_by_slot(folder):
    with SessionNode(folder) as node:
        worker, stream = start_without_sessions(node, "POST work/queues",
                                                node.cluster.queue("q").work, 3)
        stream.say({"type": "work", **entries("w.1")[0]})
        old = take(worker)
        upgrade(node)
        equal(node.next("PUT session/queues").respond(committed=10).query["concurrency"], "2")
        node.next("POST session/poll").state(11, work=entries("new"))
        finish(node, take(worker), "POST session/entries", committed=12)
        equal(finish(node, old, "POST results").json["what"], "done")
        equal(node.next("PUT session/queues").query["concurrency"], "3")


def case_a_runner_moves_to_a_session_while_its_run_continues(folder):
    with SessionNode(folder) as node:
        runner, stream = start_without_sessions(node, "POST work/jobs",
                                                node.cluster.jobs.runner, "r")
        stream.say({"type": "work", "ticket": "w.1", "run": {"job": "j"}})
        old = take(runner)
        upgrade(node)
        node.next("PUT session/runners").respond(committed=10)
        finish(node, old, "POST results")
        equal(node.count("POST work/jobs"), 1)
        stream.end()
        equal(node.next("POST work/jobs").query["local"], "true")


def case_a_consumer_moves_to_its_own_cursor_and_resumes_at_the_first_entry_that_it_missed(folder):
    def respond_with_page(*ids):
        while "watch" in (read := node.next("GET journals")).query:
            assert read.needs_quorum
        read.respond(items=[{"id": id} for id in ids], gap=False, after=ids[-1])

    def receive(id):
        stream.say({"type": "work", "ticket": f"w.{id}", "entries": [{"id": id}]})
        return take(worker)

    with SessionNode(folder, instance="one") as node:
        worker, stream = start_without_sessions(node, "POST work/journals",
                                                node.cluster.journal("j").process, "index")
        assert not stream.needs_quorum
        for id in (1, 5):
            finish(node, receive(id), "POST results")
        running = receive(9)
        upgrade(node)
        finish(node, running, "POST results")
        equal(node.count("POST session/cursors"), 0)
        stream.end()
        node.next("POST session/cursors").respond(committed=10, position=0, trimmed=0)
        respond_with_page(1, 5, 7, 9)
        node.next("GET session/cursors").respond(position=0, trimmed=0)
        skip = node.next("PUT session/cursors").respond(committed=11, position=5, trimmed=0)
        respond_with_page(7, 9)
        equal((skip.query["position"], [one.id for one in take(worker).entries]), ("5", [7, 9]))


def case_a_lock_waiter_moves_to_a_session_and_a_drain_covers_an_earlier_lock(folder):
    with SessionNode(folder) as node:
        locking = beside(node.cluster.lock, "x")
        node.next("POST sessions").respond(404, code="not_found")
        node.next("POST locks").stream(HELD)
        held, waiting = locking.result(PATIENCE), beside(node.cluster.lock, "y")
        request = node.next("POST locks").stream({"type": "waiting"})
        node.check_fallbacks(streams=1)
        node.open()
        node.next("POST session/locks").respond(committed=10, fence="7")
        equal((waiting.result(PATIENCE).fence, request.peer.recv(1)), (7, b""))
        assert not held.ending.is_set()
        beside(node.cluster.instance.passivate, 0)
        node.next("PATCH session").respond(committed=11)
        node.next("POST session/poll").state(11, {1: "7"}, active=False)
        assert held.lost.wait(PATIENCE)


def case_a_watch_follows_the_quorum_and_continues_locally_without_one(folder):
    with SessionNode(folder) as a, SessionNode(folder) as b, \
            coterie.connect([a.path, b.path], timeout=PATIENCE, session_ttl=VALID) as cluster, \
            mock.patch.object(runtime.log, "warning") as warning:
        starting = beside(cluster.journal("j").follow)
        a.next("GET journals").stream(entry_line(1)).end(error=NO_QUORUM)
        moved = b.next("GET journals").stream(entry_line(2))
        equal((moved.needs_quorum, moved.query["after"], warning.call_count), (True, "1", 0))
        moved.end(error=NO_QUORUM)
        for node in (a, b, a):
            node.next("GET journals").refuse_without_quorum()
        local = b.next("GET journals").stream(entry_line(3))
        equal((local.needs_quorum, local.query["after"], warning.call_count), (False, "2", 1))
        watch = starting.result(PATIENCE)
        equal([take(watch).id for _ in range(3)], [1, 2, 3])

        a.check_fallbacks(streams=1, cluster=cluster)
        b.next("GET status").refuse_without_quorum()
        while not (probe := a.next("GET status")).needs_quorum:
            pass  # The client also checks whether it can return to its first node.
        probe.respond()
        back = a.next("GET journals").stream(entry_line(4))
        equal((back.needs_quorum, back.query["after"], take(watch).id), (True, "3", 4))


def case_only_streams_of_replicated_state_require_a_quorum(folder):
    with SessionNode(folder) as node:
        cluster = node.cluster
        for route, expected, call in (
                ("GET values", True, lambda: cluster.values.watch_key("k")),
                ("GET elections", True, lambda: cluster.watch_leader("e")),
                ("GET instances", True, cluster.watch_instances),
                ("GET events", False, cluster.watch_events),
                ("GET messages", False, cluster.channel("c").listen),
                ("GET caches", False, cluster.cache("c").watch),
                ("DELETE caches", False, cluster.cache("c").invalidate)):
            beside(call)
            equal((route, node.next(route).needs_quorum), (route, expected))


def case_a_worker_without_a_session_starts_without_a_quorum_and_attaches_later(folder):
    with SessionNode(folder) as node, \
            coterie.connect(node.path, timeout=PATIENCE, sessions=False) as cluster:
        starting = beside(cluster.queue("q").work)
        node.next("POST work/queues").refuse_without_quorum()
        starting.result(PATIENCE)
        assert node.next("POST work/queues").needs_quorum


def case_a_waiting_invalidation_reports_the_missing_quorum_at_its_deadline(folder):
    with SessionNode(folder) as node:
        waiting = beside(node.cluster.cache("c").invalidate, "k", wait=True)
        node.next("DELETE caches").refuse_without_quorum()
        last = node.next("DELETE caches")
        with mock.patch.object(retries.Tries, "left", return_value=0):
            last.drop()
            equal(raises(coterie.Unavailable, waiting.result, PATIENCE).code, "no_quorum")


def case_a_start_time_becomes_a_delay_only_while_the_cluster_refuses_it(folder):
    start = datetime(2100, 1, 1, 1, tzinfo=timezone(timedelta(hours=1)))
    task = coterie.NewTask("m", not_before=start)
    with SessionNode(folder) as node:
        queue, transact = node.cluster.queue("q"), node.cluster.values.transact
        raises(coterie.BadArgument, queue.add, "m", not_before=start, delay=1)
        raises(coterie.BadArgument, queue.add_all, [coterie.NewTask("m", not_before=datetime.max)])
        for route, refusal, call, entry_in in (
                ("POST queues", 400, lambda: queue.add("m", not_before=start), lambda x: x.query),
                ("POST queues", 404, lambda: queue.add_all([task]), lambda x: x.json["entries"][0]),
                ("POST transactions", 400, lambda: transact(coterie.Enqueue("q", task)),
                 lambda x: x.json["enqueue"][0])):
            for statuses in ([refusal, 200], [200]):
                began, adding = time.time(), beside(call)
                if not node.sessions:
                    node.open()
                *refused, accepted = [
                    entry_in(node.next(route).respond(status, ids=[1], revision=1, result=0,
                                                      code="not_found")) for status in statuses]
                adding.result(PATIENCE)
                for entry in refused:
                    equal((entry["not_before"], entry.get("delay_ms")),
                          ("2100-01-01T00:00:00.000Z", None))
                sent = start.timestamp() - int(accepted["delay_ms"]) / 1000
                assert "not_before" not in accepted and began - 1 < sent < time.time() + 1
            node.check_fallbacks().result(PATIENCE)
