"""Index feeds at nodes that lack them."""

from expect import becomes, equal, fails
from rules import rule
from scripted_node import ScriptedNode
from wire import hold, ok, refuse, when

STEP = "GET index-feeds"


@rule("Feed an index", "A feed names the version that it needs, and starts after the upgrade")
def older_node(node: ScriptedNode) -> None:
    node.on(STEP, refuse("not_found", detail="there is no such route"))
    node.on("GET cursors", ok(count=0, retained=0, cursor=0))
    feed = node.connect(on_error=True).index_feed(name="j", limit=10, position=5)
    becomes(lambda: "0.6.0" in (feed.index_progress()["error"] or ""))
    with fails("unavailable", naming="0.6.0"):
        feed.wait_current(timeout=600)
    node.on(STEP, when(lambda request: request.wait_ms, hold, ok(items=[], after=5, behind=0)))
    becomes(feed.index_progress, {"state": "current", "position": 5, "behind": 0, "error": None})
    equal(node.distinct(STEP, "after"), ["5"])
