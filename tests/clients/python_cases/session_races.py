"""The races of the session protocol, against a node that responds in a chosen order."""

import asyncio
import os
from datetime import datetime
from unittest import mock

import coterie
from coterie._core.services.local_jobs import local_jobs
from coterie._core.session import lifecycle
from coterie._core.transport import retries

from .session_mock import VALID, SessionNode, entries
from .support import PATIENCE, beside, equal, raises, take, until


def outcomes(exchange):
    return [(result["ticket"], result["what"]) for result in exchange.json["results"]]


def case_validity_counts_from_sending_and_a_late_renewal_revives_nothing(folder):
    with SessionNode(folder) as node:
        held = node.lock()
        slow = node.next("POST session/renew")
        node.skipped = VALID / 2
        slow.state(10, {1: "7"})
        late = node.next("POST session/renew")
        assert 0 < held.valid_for <= VALID / 2
        node.skipped = VALID
        assert held.lost.is_set()
        late.state(10, {1: "7"})
        equal(node.next("POST session/close").respond().json, {"started": []})
        raises(coterie.LockLost, held.release)
        equal((held.valid_for, node.count("DELETE session/locks")), (0, 0))


def case_validity_counts_from_the_first_attempt_to_open(folder):
    with SessionNode(folder) as node:
        locking = beside(node.cluster.lock, "x")
        first = node.next("POST sessions")
        node.skipped = VALID / 4
        equal(first.drop().json, node.open().json)
        node.next("POST session/locks").respond(committed=10, fence="7")
        assert 0 < locking.result(PATIENCE).valid_for <= VALID * 3 / 4


def case_a_state_overrides_a_response_that_arrives_after_it(folder):
    with SessionNode(folder) as node:
        locking = beside(node.cluster.lock, "x")
        node.open()
        broken = node.next("POST session/locks")
        node.next("POST session/renew").state(11)
        renewal = node.next("POST session/renew")
        broken.respond(committed=10, fence="7")
        granted = node.next("POST session/locks")
        renewal.state(13, {2: "9"})
        node.next("POST session/renew")
        granted.respond(committed=12, fence=None)
        equal(locking.result(PATIENCE).fence, 9)


def case_only_a_newer_state_breaks_a_lock(folder):
    with SessionNode(folder) as node:
        held = node.lock()
        for index, locks in ((9, {}), (12, {1: "7"}), (11, {})):
            node.next("POST session/poll").state(index, locks)
        equal((node.next("POST session/poll").json["after"], held.lost.is_set()), (12, False))
        node.next("POST session/renew").state(13)
        assert held.lost.wait(PATIENCE)


def case_an_ambiguous_write_is_retried_until_its_outcome_is_committed(folder):
    with SessionNode(folder) as node:
        writing = beside(node.cluster.values.put, "k", "v", if_revision=1)
        node.open()
        attempts = [node.next("PUT values").drop(), node.next("PUT values").intercept(502),
                    node.next("PUT values").respond(503, code="no_quorum", repeat="safe"),
                    node.next("PUT values").respond(412, committed=5, code="other_revision")]
        raises(coterie.OtherRevision, writing.result, PATIENCE)
        equal({attempt.sequence for attempt in attempts}, {"1 0 0"})

        adding = beside(node.cluster.queue("q").add, "m")
        equal(node.next("POST queues").drop().sequence, "2 1 0 automatic")
        key = node.next("POST queues").respond(403, code="not_allowed").headers["Idempotency-Key"]
        equal(raises(coterie.Indeterminate, adding.result, PATIENCE).key, key)
        beside(node.cluster.queue("q").add, "m", key=key)
        equal(node.next("POST queues").sequence, "3 2 2")


def case_only_unsent_writes_continue_in_the_next_session(folder):
    with SessionNode(folder) as node:
        sent = beside(node.cluster.values.put, "sent", "")
        first_key = node.open(window=1).json["key"]
        attempt = node.next("PUT values")
        unsent = beside(node.cluster.values.put, "unsent", "")
        until(lambda: node.cluster._inner._client.sessions.latest.window.waiters)
        attempt.respond(410, code="session_ended")
        raises(coterie.Indeterminate, sent.result, PATIENCE)
        equal(node.next("POST session/close").respond().sequence, "0 1 1")
        assert node.open().json["key"] != first_key
        attempt = node.next("PUT values").respond(committed=5, revision=5)
        equal((attempt.query["name"], attempt.handle, attempt.sequence, unsent.result(PATIENCE)),
              ("unsent", "h2", "1 0 0", 5))


def case_a_keyed_write_is_resent_with_the_index_from_before_its_first_attempt(folder):
    def resend_of(first):
        first.respond(410, code="session_ended")
        node.next("POST session/close").respond()
        node.open()
        resend = node.next(first.route)
        equal((resend.headers["Idempotency-Key"], resend.sequence),
              (first.headers["Idempotency-Key"], "1 0 0"))
        return resend

    with SessionNode(folder) as node:
        adding = beside(node.cluster.queue("q").add_all, ["m"])
        node.open()
        first = node.next("POST queues")
        node.next("POST session/renew").state(4)
        node.next("POST session/renew")
        resend = resend_of(resend_of(first)).respond(committed=5, ids=[3])
        equal((first.query.get("resent_after"), resend.query["resent_after"]), (None, "1"))
        equal(adding.result(PATIENCE), [3])

        appending = beside(node.cluster.journal("j").append, "m", key="k")
        resend = resend_of(node.next("POST journals")).respond(400, code="bad_argument")
        error = raises(coterie.Indeterminate, appending.result, PATIENCE)
        equal((resend.query["resent_after"], error.key), ("5", "k"))

        appending = beside(node.cluster.journal("j").append, "m")
        resend_of(node.next("POST journals")).respond(504, committed=9, code="indeterminate")
        error = raises(coterie.Indeterminate, appending.result, PATIENCE)
        equal((error.key, node.count("POST journals")), (None, 4))


def case_a_write_is_resent_only_after_its_session_is_closed(folder):
    with SessionNode(folder) as node:
        appending = beside(node.cluster.journal("j").append, "m")
        node.open()
        node.next("POST journals").respond(410, code="session_ended")
        node.open()
        for _ in range(3):
            equal(node.next("POST session/close").drop().handle, "h1")
        closing = node.next("POST session/close")
        equal(node.count("POST journals"), 1)
        closing.respond(410, code="session_ended")
        node.next("POST journals").respond(committed=5, ids=[3])
        equal(appending.result(PATIENCE), 3)


def case_a_named_instance_runs_no_local_job_before_it_knows_its_state(folder):
    runs = []
    with SessionNode(folder, instance="one") as node:
        transport = node.cluster._inner._client.transport
        transport.attempt_time = 0  # An unnamed instance would not wait at all.
        with mock.patch.object(retries.Tries, "begin_attempt", return_value=PATIENCE):
            starting = beside(node.cluster.jobs.schedule_local, "job", runs.append,
                              at=datetime.fromisoformat("2020-01-01T00:00:00+00:00"))
            starting.result(PATIENCE)
            transport.attempt_time = PATIENCE
            node.open(active=False)
            until(lambda: not node.cluster._inner._client.part(local_jobs))
        equal(runs, [])


def case_a_held_lock_gets_the_whole_drain_time(folder):
    with SessionNode(folder) as node, mock.patch.object(lifecycle, "GRACE", 0):
        held = node.lock()
        passivating = beside(node.cluster.instance.passivate, VALID)
        node.next("PATCH session").respond(committed=11)
        node.next("POST session/poll").state(11, {1: "7"}, active=False)
        assert held.ending.wait(PATIENCE)
        node.next("POST session/poll").state(12, {1: "7"}, active=False)
        node.next("POST session/poll")
        assert not held.lost.is_set() and not passivating.done()
        beside(held.release)
        node.next("DELETE session/locks").respond(committed=13, released=True)
        passivating.result(PATIENCE)


def case_a_grant_that_arrives_after_a_passivation_is_released(folder):
    with SessionNode(folder) as node:
        locking = beside(node.cluster.lock, "x")
        node.open()
        grant = node.next("POST session/locks")
        node.next("POST session/renew").state(11, {1: "7"}, active=False)
        node.next("POST session/renew")
        grant.respond(committed=10, fence="7")
        release = node.next("DELETE session/locks").respond(committed=12, released=True)
        equal(release.query["request"], "1")
        node.next("POST session/locks").respond(503, committed=13, code="passive", repeat="safe")
        equal(raises(coterie.Unavailable, locking.result, PATIENCE).code, "passive")


def case_a_permanently_refused_release_ends_the_session(folder):
    with SessionNode(folder) as node:
        releasing = beside(node.lock().release)
        node.next("DELETE session/locks").respond(403)
        equal(node.next("POST session/close").respond().handle, "h1")
        releasing.result(PATIENCE)


def case_a_permanently_refused_result_ends_the_session(folder):
    with SessionNode(folder) as node:
        worker = node.worker(1)
        node.next("POST session/poll").state(11, work=entries("a"))
        reporting = beside(take(worker).done)
        for what in ("done", "lost"):
            equal(outcomes(node.next("POST session/entries").respond(403)), [("a", what)])
        equal(node.next("POST session/close").respond().json, {"started": ["a"]})
        raises(coterie.NotAllowed, reporting.result, PATIENCE)


def case_an_abandoned_acquire_is_voided_until_that_is_confirmed(folder):
    async def main(node):
        async with coterie.aio.connect(node.path, timeout=PATIENCE, session_ttl=VALID) as cluster:
            locking = asyncio.ensure_future(cluster.lock("x"))
            await asyncio.to_thread(lambda: node.open() and node.next("POST session/locks"))
            locking.cancel()
            for _ in range(2):
                voiding = (await asyncio.to_thread(node.next, "DELETE session/locks")).drop()
                equal((voiding.query["request"], voiding.sequence), ("1", "2 1 1"))
            node.is_ending = True

    with SessionNode(folder) as node:
        asyncio.run(main(node))


def case_a_waiter_continues_in_the_next_session_and_a_release_does_not(folder):
    with SessionNode(folder) as node:
        held = node.lock()
        waiting = beside(node.cluster.lock, "x")
        node.next("POST session/locks").respond(committed=11, fence=None)
        releasing = beside(held.release)
        release = node.next("DELETE session/locks")
        equal(held.valid_for, 0)
        release.respond(410, code="session_ended")
        releasing.result(PATIENCE)
        node.open()
        node.next("POST session/locks").respond(committed=20, fence="8")
        equal((waiting.result(PATIENCE).fence, node.count("DELETE session/locks")), (8, 1))


def case_a_release_reports_a_break_that_it_crossed(folder):
    with SessionNode(folder) as node:
        releasing = beside(node.lock().release)
        node.next("DELETE session/locks").respond(committed=12, released=False)
        raises(coterie.LockLost, releasing.result, PATIENCE)


def case_pending_results_are_batched_and_an_invalid_one_fails_alone(folder):
    with SessionNode(folder) as node:
        worker = node.worker(3)
        node.next("POST session/poll").state(11, work=entries(*"abc"))
        equal(node.next("POST session/poll").json["known"], list("abc"))
        beside(take(worker).done)
        first, reports = node.next("POST session/entries"), []
        for outcome in ("done", "retry"):
            task = take(worker)
            reports.append(beside(getattr(task, outcome)))
            until(lambda: task._piece.is_settled)
        first.respond(committed=12)
        equal([outcomes(node.next("POST session/entries").respond(status, index))
               for status, index in ((400, None), (200, 13), (400, None), (200, 14))],
              [[("b", "done"), ("c", "retry")], [("b", "done")], [("c", "retry")], [("c", "lost")]])
        reports[0].result(PATIENCE)
        raises(coterie.BadArgument, reports[1].result, PATIENCE)


def case_a_lapse_stops_handlers_and_registers_the_worker_again(folder):
    with SessionNode(folder) as node:
        worker = node.worker(2)
        node.next("POST session/poll").state(11, work=entries("started", "waiting"))
        task = take(worker)
        node.skipped = VALID
        equal((task.stop.is_set(), worker.take(0)), (True, None))
        raises(coterie.LockLost, task.done)
        node.next("POST session/renew").state(11)
        equal(node.next("POST session/close").respond().json, {"started": ["started"]})
        node.open()
        again = node.next("PUT session/queues").respond(committed=20)
        equal((again.handle, again.query["concurrency"], node.count("POST session/entries")),
              ("h2", "2", 0))


def case_a_delivery_after_its_stop_request_or_its_worker_is_requeued(folder):
    with SessionNode(folder) as node:
        worker = node.worker(2)
        node.next("POST session/renew").state(12, stop=["stopped"])
        node.next("POST session/renew")
        node.next("POST session/poll").state(11, work=entries("stopped"))
        equal(outcomes(node.next("POST session/entries").respond(committed=13)),
              [("stopped", "requeue")])
        closing = beside(worker.close)
        equal(node.next("PUT session/queues").respond(committed=20).query["concurrency"], "0")
        closing.result(PATIENCE)
        node.next("POST session/poll").state(14)
        node.next("POST session/poll").state(20, work=entries("late"))
        equal(outcomes(node.next("POST session/entries")), [("late", "requeue")])


def case_a_release_is_retried_when_a_proxy_refuses_it(folder):
    with SessionNode(folder) as node:
        releasing = beside(node.lock().release)
        for status in (429, 404, 408, 403, 400, 302, 200):
            equal(node.next("DELETE session/locks").intercept(status).sequence, "2 1 0")
        node.next("DELETE session/locks").respond(committed=11, released=True)
        releasing.result(PATIENCE)


def case_a_registration_is_retried_when_its_success_has_no_log_index(folder):
    with SessionNode(folder) as node:
        starting = beside(node.cluster.queue("q").work)
        node.open()
        node.next("PUT session/queues").intercept(204)
        equal(node.next("PUT session/queues").respond(committed=10).sequence, "1 0 0")
        starting.result(PATIENCE)


def case_only_an_exit_with_a_failure_counts_against_an_entry(folder):
    def exit_in_handler(status):
        with take(worker):
            raise SystemExit(status)

    with SessionNode(folder) as node:
        worker = node.worker(3)
        node.next("POST session/poll").state(11, work=entries(*"abc"))
        for ticket, status, what in (("a", None, "requeue"), ("b", 0, "requeue"), ("c", 1, "lost")):
            exiting = beside(raises, SystemExit, exit_in_handler, status)
            result = node.next("POST session/entries").respond(committed=12)
            equal(outcomes(result), [(ticket, what)])
            exiting.result(PATIENCE)


def case_a_concurrency_of_none_means_one(folder):
    with SessionNode(folder) as node:
        node.worker(None)
        equal([one.query["concurrency"] for one in node.all if "concurrency" in one.query], ["1"])


def case_an_unnamed_instance_keeps_its_name_and_stays_passive_after_a_lapse(folder):
    with SessionNode(folder) as node:
        passivating = beside(node.cluster.instance.passivate)
        node.open()
        node.next("PATCH session").respond(committed=10)
        node.next("POST session/poll").state(10, active=False)
        passivating.result(PATIENCE)
        node.next("POST session/poll").respond(410, code="session_ended")
        opened = node.open(active=False).json
        equal((opened["instance"], opened["named"], opened["paused"]),
              (node.cluster.instance.name, False, True))
        equal(node.next("PATCH session").json, {"passive": True})


def case_a_cursor_passes_a_gap_only_after_the_application_has_seen_it(folder):
    with SessionNode(folder, instance="one") as node:
        starting = beside(node.cluster.journal("j").process, "index")
        node.open()
        node.next("POST session/cursors").respond(committed=10, position=2, trimmed=2)
        while "watch" in (read := node.next("GET journals")).query:
            pass
        read.respond(items=[], gap=True, after=5)
        node.next("GET session/cursors").respond(position=2, trimmed=5)
        worker = starting.result(PATIENCE)
        until(lambda: worker._feed._items)
        equal((node.count("PUT session/cursors"), take(worker)), (0, coterie.Gap(3, 5)))
        equal(node.next("PUT session/cursors").query["position"], "5")


def case_session_options_are_checked_and_read_from_the_environment(folder):
    for options in ({"session_ttl": 1}, {"application": "a/b"}, {"tags": {"a": 1}},
                    {"job_concurrency": 0}, {"sessions": False, "follow_node": True}):
        raises(coterie.BadArgument, coterie.connect, folder, **options)
    raises(TypeError, coterie.connect, folder, ttl=5)
    with mock.patch.dict(os.environ, COTERIE_APP="shop", COTERIE_INSTANCE="web-1",
                         COTERIE_SESSIONS="false"), coterie.connect(folder) as cluster:
        equal((cluster.instance.application, cluster.instance.name), ("shop", "web-1"))
        raises(coterie.BadArgument, cluster.instance.register)
        os.environ["COTERIE_SESSIONS"] = "perhaps"
        raises(coterie.BadArgument, coterie.connect, folder)
