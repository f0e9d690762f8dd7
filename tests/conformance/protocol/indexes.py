"""Index feeds, and the rewinding of cursors."""

import threading
import time

from expect import equal, equals
from rules import rule
from scenarios.indexes import reach_longest_backoff
from scripted_node import EPOCH, STATUS, ScriptedNode
from waiting import eventually
from wire import Request, hold, ok, refuse, when

STEP = "GET index-feeds"


@rule("Feed an index", "An index is not current on the word of another cluster")
def other_history(node: ScriptedNode) -> None:
    node.on(STEP, when(lambda request: request.wait_ms, hold, ok(items=[], after=5, behind=0, history=1)))
    node.on("GET cursors", ok(count=0, retained=0, cursor=0, last=3, history=1))
    feed = node.connect().index_feed(name="j", limit=10, position=5)
    assert feed.wait_current(timeout=600)
    node.on("GET cursors", ok(count=0, retained=0, cursor=0, last=3, history=2))
    assert not feed.wait_current(timeout=1)


@rule("Feed an index", "A replay returns negative positions unchanged")
def negative_position(node: ScriptedNode) -> None:
    node.on(STEP, when(lambda request: request.after == "5", ok(items=[], after=-8, behind=1, history=1), hold))
    feed = node.connect().index_feed(name="j", limit=10, position=5)
    node.wait(STEP, after="-8")
    equal(feed.index_progress()["position"], 7)


@rule("Feed an index", "A replay continues after an error of the index")
def error_in_replay(node: ScriptedNode) -> None:
    entry = {"id": 9, "journal": "j", "created": EPOCH, "type": "t", "message": "m"}
    replies = when(lambda request: request.after == "-8", ok(items=[entry], after=-10, behind=1, history=1), hold)
    node.on(STEP, when(lambda request: request.after == "5", ok(items=[], after=-8, behind=1, history=1), replies))
    feed = node.connect(on_error=True).index_feed(name="j", limit=10, position=5)
    feed.take().finish(outcome="throw", reason="the disk is full")
    node.wait(STEP, after="-6")


@rule("Feed an index", "An idle feed is current for one poll in five seconds, but not while its node is silent", slow=True, timing=True)
def silent_node(node: ScriptedNode) -> None:
    def after_wait(request: Request) -> None:
        threading.Timer(int(request.wait_ms or 0) / 1000, respond, [request]).start()

    def respond(request: Request) -> None:
        responses.append(time.monotonic())
        empty(request)

    def answer_two_polls(request: Request) -> None:
        """A client that was slow to start may read once more without waiting, which is no poll."""
        if request.wait_ms:
            polls.append((request, responses[-1]))
        (hold if len(polls) > 2 else after_wait)(request)

    def is_outdated_by_third_poll() -> bool:
        """On a busy machine, an answered poll can end late too. Each poll proves that the feed has the response before it."""
        sent = polls[:3]
        if not sent or feed.index_progress()["state"] == "current":
            return False
        silence = time.monotonic() - sent[-1][1]
        assert 5 <= silence < 8, silence
        return len(sent) == 3

    polls: list[tuple[Request, float]] = []
    responses: list[float] = []
    empty = ok(items=[], after=5, behind=0, history=1)
    node.on(STEP, answer_two_polls)
    feed = node.connect().index_feed(name="j", limit=10, position=5)
    eventually(lambda: feed.index_progress()["state"], equals("current"))
    eventually(is_outdated_by_third_poll, closely=True)
    (_, began), _, (unanswered, ended) = polls[:3]
    assert node.seen(STEP).index(unanswered) <= 4
    assert ended - began > 9.5, ended - began
    node.on(STEP, when(lambda request: request.wait_ms, after_wait, empty))
    eventually(lambda: feed.index_progress()["state"], equals("current"))


@rule("Feed an index", "A feed reads again at once when a poll has timed out", slow=True, timing=True)
def unanswered_poll(node: ScriptedNode) -> None:
    node.on(STEP, ok(items=[], after=5, behind=0, history=1), hold)
    node.connect().index_feed(name="j", limit=10, position=5)
    node.wait_closed(node.wait(STEP, count=2))
    closed = time.monotonic()
    assert node.wait(STEP, count=3).arrived - closed < 0.5


def serve_rebuilds(node: ScriptedNode) -> None:
    """Serves a journal of seven entries. A rebuild covers the first five."""
    def page(request: Request) -> None:
        ok(items=[], after=5, behind=7 - int(request.after or 0), next=None, gap=False)(request)

    node.on(STEP, when(lambda request: request.after, hold,
                       ok(items=[], after=5, behind=0, history=1, rebuild={"position": 5, "oldest": 0, "gap": False})))
    node.on("GET journals", page)


@rule("Feed an index", "During a rebuild, the backlog starts after the rebuild's position")
def backlog_of_rebuild(node: ScriptedNode) -> None:
    serve_rebuilds(node)
    feed = node.connect().index_feed(name="j", limit=10)
    rebuilding = feed.take()
    equal(eventually(lambda: feed.index_progress()["behind"]), 2)
    rebuilding.finish(outcome="done")


@rule("Feed an index", "A backoff ends when the node regains a quorum, and only then", slow=True, timing=True)
def regained_quorum(node: ScriptedNode) -> None:
    def keep_quorum(has_quorum: bool) -> None:
        """Keeps the node in this state for long enough that the feed notices it."""
        node.has_quorum = has_quorum
        node.on(STATUS, ok(node="n", cluster="c", ready=has_quorum, quorum=has_quorum, state="active"))
        time.sleep(3)

    serve_rebuilds(node)
    feed = node.connect(on_error=True).index_feed(name="j", limit=10)
    feed.take().finish(outcome="throw", reason="the database is down")
    eventually(lambda: feed.index_progress()["state"], equals("retrying"))
    reach_longest_backoff(feed)
    for _ in range(2):
        for has_quorum in (True, False):
            keep_quorum(has_quorum)
            assert feed.events.empty()
        keep_quorum(True)
        assert not feed.events.empty()
        feed.take().finish(outcome="throw", reason="the index is broken")

    # The quorum returns while a method of the index runs, and that method then fails.
    feed.rebuild()
    blocked = feed.take()
    keep_quorum(False)
    keep_quorum(True)
    blocked.finish(outcome="throw", reason="the database was down")
    keep_quorum(True)
    assert not feed.events.empty()
    feed.take().finish(outcome="throw", reason="the index is broken")


@rule("Rewind the cursors of a new data directory", "A request that a fallback node refuses returns to the managed node",
      {"read": "count", "write": "process"}, timing=True)
def refused_rewind(node: ScriptedNode, operation: str) -> None:
    fallback, cursor = node.another(), ok(position=7, trimmed=0, rewinding=False)
    for route in ("GET session/cursors", "POST session/cursors"):
        node.on(route, when(lambda request: fallback.seen(request.route), ok(position=7, trimmed=0, rewinding=True), refuse("unavailable")))
        fallback.on(route, when(lambda request: request.rewind, refuse("unavailable"), cursor))
    for one in (node, fallback):
        one.on("GET journals", when(lambda request: request.watch, hold, ok(items=[], after=7, behind=0, next=None, gap=False)))
        one.on("PUT session/cursors", cursor)
    getattr(node.start(fallback), operation)(name="j", consumer="c", limit=1)
    eventually(lambda: "7" in node.distinct("GET journals", "after") + fallback.distinct("GET journals", "after"))
