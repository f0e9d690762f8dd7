"""Queue behaviour that the conformance scenarios cannot provoke, against a mock node."""

import coterie

from .session_mock import SessionNode
from .support import PATIENCE, beside, equal, raises, take


def deliver(node, *fences):
    """Delivers entry 1 once for each fencing token, and returns the tasks."""
    worker = node.worker(len(fences))
    node.next("POST session/poll").state(11, work=[
        {"ticket": f"1.{fence}", "entry": {"queue": "q", "id": 1, "fence": str(fence)}}
        for fence in fences])
    return [take(worker) for _ in fences]


def case_progress_does_not_block_and_sends_only_the_latest_text(folder):
    with SessionNode(folder) as node:
        task, = deliver(node, 7)
        task.progress("first")
        first = node.next("PUT progress")
        for number in range(1000):
            task.progress(f"step {number}")
        equal((first.body, first.query["fence"], node.count("PUT progress")), (b"first", "7", 1))
        first.respond()
        equal(node.next("PUT progress").drop().body, b"step 999")
        equal(node.next("PUT progress").respond().body, b"step 999")


def case_an_unencodable_result_still_completes_its_entry(folder):
    with SessionNode(folder) as node:
        for task, result in zip(deliver(node, 7, 8), ("\ud800", {"not": "bytes"})):
            reporting = beside(task.done, result)
            equal(node.next("POST session/entries").respond(committed=12).json["results"],
                  [{"ticket": f"1.{task.fence}", "what": "done"}])
            reporting.result(PATIENCE)


def case_a_refused_result_still_completes_its_entry(folder):
    with SessionNode(folder) as node:
        task, = deliver(node, 7)
        reporting = beside(task.done, "result")
        node.next("POST session/entries").respond(400, code="bad_argument")
        equal(node.next("POST session/entries").respond(committed=12).json["results"],
              [{"ticket": "1.7", "what": "done"}])
        raises(coterie.BadArgument, reporting.result, PATIENCE)


def case_a_missing_filter_value_does_not_select_the_whole_queue(folder):
    with SessionNode(folder) as node:
        queue = node.cluster.queue("q")
        for change in (queue.purge, queue.cancel_all, queue.retry_all):
            for name in ("states", "failed", "group", "type", "search"):
                raises(coterie.BadArgument, change, coterie.EntryFilter(**{name: None}))
        equal(node.count("POST entries"), 0)


def case_a_transaction_depends_on_one_delivery(folder):
    with SessionNode(folder) as node:
        old, new = deliver(node, 7, 8)
        transact = node.cluster.values.transact
        raises(coterie.BadArgument, transact, coterie.IfCurrent(old), coterie.Complete(new))
        beside(transact, coterie.Complete(new, b"\xff"), coterie.IfCurrent(new),
               coterie.Enqueue("next", coterie.NewTask(b"\xfe", traceparent="invalid")))
        equal(node.next("POST transactions").respond(committed=12, revision=1, result=0).json, {
            "if": [], "then": [], "enqueue": [{"queue": "next", "message": "fe", "binary": True}],
            "delivery": {"queue": "q", "id": 1, "fence": "8", "complete": True,
                         "result_hex": "ff"}})


def case_waiting_for_an_entry_survives_a_lost_connection(folder):
    with SessionNode(folder) as node:
        waiting = beside(node.cluster.queue("q").wait, 1)
        equal(node.next("GET entry").respond(state="active").query["wait_ms"], "5000")
        node.next("GET entry").drop()
        node.next("GET entry").refuse_without_quorum()
        node.next("GET entry").respond(state="completed", result_hex="ff")
        equal(waiting.result(PATIENCE).result, b"\xff")


def case_a_long_backoff_raises_only_the_default_maximum(folder):
    with SessionNode(folder) as node:
        for pause, longest, sent in ((86_400, None, 86_400_000), (60, None, None), (7200, 1, 1000)):
            beside(node.cluster.queue("q").configure, coterie.QueueOptions(None, pause, longest))
            if not node.sessions:
                node.open()
            equal(node.next("PUT queues").respond(committed=2).json.get("longest_pause_ms"), sent)


def case_a_bulk_change_continues_after_an_empty_page(folder):
    with SessionNode(folder) as node:
        retrying = beside(node.cluster.queue("q").retry_all, coterie.EntryFilter(type="mail"))
        for after, count, cursor in ((None, 2, "3-9"), ("3-9", 0, "6-9"), ("6-9", 1, None)):
            query = node.next("POST entries").respond(count=count, next=cursor).query
            equal((query.get("after"), query["state"], query["type"]), (after, "dead", "mail"))
        equal(retrying.result(PATIENCE), 3)


def case_a_missing_route_is_not_a_missing_entry(folder):
    with SessionNode(folder) as node:
        lookup = beside(node.cluster.queue("q").entry, 1)
        node.next("GET entry").respond(404, code="not_found",
                                       detail="there is no such route: /v1/openapi.json has all")
        assert "upgrade" in str(raises(coterie.Unavailable, lookup.result, PATIENCE))
