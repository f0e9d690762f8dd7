"""Every long-lived handle works after an outage beyond all of its timeouts, and while its first address stays cut off."""

from catalog import scenario
from expect import TIMEOUT, equal, equals
from remote import Remote
from scenarios.caches import cached
from scenarios.indexes import finish_step, history_start
from testbed import Testbed
from waiting import eventually
from workload import trigger_job


def drain(stream: Remote) -> list[object]:
    """Returns the events that have arrived so far."""
    return stream.take(stream.events.lines.qsize())


class Handles:
    """One handle of each kind, all with the client's application name. `peer` is a client on the majority side."""

    def __init__(self, client: Remote, peer: Remote, name: str) -> None:
        self.client, self.peer, self.name = client, peer, name
        # These come first, because the requests of a session would make the client fail over.
        self.messages, self.invalidations = client.listen(name=name), client.watch_cache(name=name)
        self.responder = client.answer(name=name, prefix="re: ")
        client.register()
        self.worker, self.runner = client.work(name=name, concurrency=1), client.runner(name=name)
        self.local_job = client.schedule_local(name=f"{name}.local", every=1)
        self.consumer, self.follower = client.process(name=name, consumer="c", limit=1), client.follow(name=name, after=0)
        self.index = client.index_feed(name=name, limit=1)
        self.index.take().finish(outcome="done")
        self.keys, self.leaders = client.watch(prefix=f"{name}/"), client.watch_leader(name=name)
        self.instances, self.members = client.watch_instances(application=f"{name}.late"), client.watch_members()
        self.setting, self.cache = client.config(name=name, initial="old"), client.cache(name=name, max_entries=10)
        equal(self.setting.value(), "old")
        self.term = peer.campaign(name=name, label="peer")
        self.candidate = client.begin("campaign", name=name, label="candidate")
        eventually(lambda: peer.waiters(name=name), equals(1))

    def check(self, bed: Testbed) -> None:
        """Checks that each handle notices a change that the peer makes, and that the client's broadcasts reach the peer."""
        client, peer, name = self.client, self.peer, self.name
        self.term.release()
        assert self.candidate.take().held()
        eventually(client.ready)
        peer.commit(puts={f"{name}/key": "new"}, enqueue=[[name, "new"]], append=[[name, "new"]])
        trigger_job(peer, name, name)
        for stream, field, expected in ((self.worker, "message", "new"), (self.consumer, "messages", ["new"]), (self.runner, "job", name)):
            item = stream.take()
            equal(getattr(item, field), expected)
            item.finish(outcome="done")
        finish_step(self.index, "add", ["new"])
        drain(self.local_job)
        equal(self.follower.take(), "new")
        eventually(lambda: ["put", f"{name}/key", "new"] in drain(self.keys))
        eventually(lambda: "candidate" in drain(self.leaders))
        bed.connect("b", application=f"{name}.late").register()
        eventually(lambda: any(drain(self.instances)))
        peer.config(name=name, initial="old").set_value(value="new")
        eventually(self.setting.value, equals("new"))
        directions = ((peer, self.messages, self.invalidations), (client, peer.listen(name=f"{name}.back"), peer.watch_cache(name=f"{name}.back")))
        before = cached(self.cache, "key")
        for channel, (sender, messages, invalidations) in zip((name, f"{name}.back"), directions):
            eventually(lambda: sender.publish(name=channel, message="new") or "new" in drain(messages))
            eventually(lambda: sender.invalidate_key(name=channel, key="key") or "key" in drain(invalidations))
        eventually(lambda: self.cache.load(key="key") != before)
        equal(self.local_job.take(), f"{name}.local")


@scenario("Outages", "Every handle resumes after an outage beyond all timeouts", timing=True)
def long_outage(bed: Testbed) -> None:
    history_start(bed)
    peer = bed.connect("a")
    # The first client's node loses its quorum, and both nodes of the second are down.
    clients = {f"outage.{nodes}": bed.connect(nodes, application=f"outage.{nodes}", instance="i", timeout=3, session_ttl=4) for nodes in ("a", "bc")}
    everything = [Handles(client, peer, name) for name, client in clients.items()]
    locks = [client.lock(name=f"{name}.lock") for name, client in clients.items()]
    for node in "bc":
        bed.inject("kill", node)
    for handles, lock in zip(everything, locks):
        lock.await_lost()
        eventually(lambda: peer.logged(containing=f"election {handles.name} continues"))
        drain(handles.members)
    for node in "bc":
        bed.repair(node)
    bed.await_nodes()
    for handles in everything:
        handles.check(bed)
        handles.members.take()
        eventually(lambda: list(peer.ask(name=handles.name, message="hello", wait=TIMEOUT // 2).values()), equals(["re: hello"]))


@scenario("Outages", "Every handle follows the majority while the first address stays cut off")
def cut_off_address(bed: Testbed) -> None:
    history_start(bed)
    bed.isolate("a")
    peer, script = bed.connect("b"), bed.connect("abc")
    handles = Handles(bed.connect("abc", application="cut.off", instance="i"), peer, "cut.off")
    handles.check(bed)
    handles.members.take()
    eventually(lambda: script.invalidate_key(name="cut.off", key="script") or "script" in drain(handles.invalidations))
