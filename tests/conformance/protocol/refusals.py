"""Work that fails because a drain refuses it a lock. The session's state never shows the drain here, as if its poll were late."""

from expect import equal
from rules import rule
from scripted_node import ACQUIRE, RUN_RESULT, ScriptedNode, delivery, run_delivery
from wire import refuse

SECTION = "Report work that a drain has refused a lock"
THROW = {"outcome": "throw", "reason": "failed", "cause": "unrelated", "lock": "x"}


@rule(SECTION, "An entry is requeued only if its handler throws the refusal of its own client")
def refused_entry(node: ScriptedNode) -> None:
    standby = node.another()
    for one in (node, standby):
        one.on(ACQUIRE, refuse("passive", 20))
    client = node.connect()
    worker = client.work(name="q", concurrency=2)
    node.deliver(delivery("unrelated"))
    unrelated = worker.take()
    for ticket, locking, outcome in (("own", client, "requeue"), ("foreign", standby.connect(), "retry")):
        node.deliver(delivery(ticket))
        worker.take().finish(client=locking, **THROW)
        equal(node.wait_result(ticket), outcome)
    unrelated.finish(**THROW)
    equal(node.wait_result("unrelated"), "retry")


@rule(SECTION, "A run that fails after a refusal is reported as draining")
def refused_run(node: ScriptedNode) -> None:
    node.on(ACQUIRE, refuse("passive", 20))
    client = node.connect()
    runner = client.runner(name="r")
    for ticket, locking, draining in (("0.1", {"client": client}, True), ("0.2", {}, None)):
        node.deliver(run_delivery(ticket, "job", "r"))
        runner.take().finish(**locking, **THROW)
        result = node.wait(RUN_RESULT, lambda request: request.json["ticket"] == ticket).json
        equal((result["what"], result.get("draining")), ("retry", draining))
