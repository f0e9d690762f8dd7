"""Clients that work without a session, because their node is gossip-only or because they have `sessions=false`."""

import contextlib
import os
from collections.abc import Iterator
from unittest import mock

from catalog import scenario
from expect import equal, equals
from nodes import cluster
from remote import Remote
from scenarios.caches import cached
from testbed import Testbed
from waiting import eventually
from workload import trigger_job


@contextlib.contextmanager
def gossip_clients(bed: Testbed, name: str) -> Iterator[list[Remote]]:
    """Starts the gossip-only nodes x and y, and yields a client of each with the default options."""
    folder = bed.folder / name
    folder.mkdir()
    with mock.patch.dict(os.environ):  # A cluster sets XDG_RUNTIME_DIR.
        nodes = cluster(folder, "xy")
        try:
            for node in "xy":
                nodes.start(node, "--gossip-only")
            nodes.wait(2)
            clients = [bed.connect(addresses=[str(folder / node)]) for node in "xy"]
            yield clients
            for client in clients:
                client.close()
        finally:
            nodes.end()


@scenario("Caches", "Self-loading caches on gossip-only nodes")
def gossip_cache(bed: Testbed) -> None:
    with gossip_clients(bed, "gossip-cache") as clients:
        caches = [client.cache(name="pages", max_entries=10) for client in clients]
        for writer in caches:
            before = [cached(cache, "home") for cache in caches]
            writer.invalidate(key="home")
            for cache, old in zip(caches, before):
                eventually(lambda: cached(cache, "home") != old)


@scenario("Messages", "Members, publish/subscribe and request/reply on gossip-only nodes")
def gossip_messages(bed: Testbed) -> None:
    with gossip_clients(bed, "gossip-messages") as clients:
        equal(sorted(clients[0].members()), ["x", "y"])
        listeners = [client.listen(name="news") for client in clients]
        for client, node in zip(clients, "xy"):
            client.answer(name="load", prefix=f"{node} got ")
        eventually(lambda: clients[0].ask(name="load", message="ping", wait=30), equals({"x": "x got ping", "y": "y got ping"}))
        for message in "12":
            clients[0].publish(name="news", message=message)
        equal([listener.take(2) for listener in listeners], [["1", "2"]] * 2)


@scenario("Sessions", "A client passes over a gossip-only node to open its session")
def gossip_address(bed: Testbed) -> None:
    with gossip_clients(bed, "gossip-address"):
        client = bed.connect(addresses=[str(bed.folder / "gossip-address/x"), str(bed.folder / "a")], application="passing", instance="one")
        consumer = client.process(name="passing", consumer="c", limit=1)
        equal(len(client.instances(application="passing")), 1)
        consumer.close()


def work_without_session(client: Remote, name: str) -> None:
    """Holds a lock and a leadership, adds lists of entries, and reports each outcome of each kind of work."""
    def finish(worker: Remote, field: str, expected: object, **result: object) -> None:
        item = worker.take()
        equal(getattr(item, field), expected)
        item.finish(**result)

    lock, term = client.lock(name=name), client.campaign(name=f"{name}.leader", label="first")
    client.put(key=name, value="fenced", guard=lock)
    equal((client.get(key=name), client.leader(name=f"{name}.leader")), ("fenced", "first"))
    lock.release()
    term.release()

    client.set_controls(name=name, result_ttl=3600)
    worker = client.work(name=name, concurrency=1)
    for outcomes, state in ((["retry", "done"], "completed"), (["postpone", "reject"], "dead")):
        [entry] = client.add_all(name=name, messages=[state])
        for outcome in outcomes:
            finish(worker, "message", state, outcome=outcome, reason=outcome, delay=1)
        equal(client.wait(name=name, entry=entry, timeout=30)["state"], state)
    worker.close()

    runner = client.runner(name=name)
    trigger_job(client, name, name)
    finish(runner, "job", name, outcome="done")
    eventually(lambda: client.history(name=name), equals(["success"]))
    runner.close()

    first, _ = (client.append(name=name, message=message) for message in "12")
    eventually(lambda: client.count(name=name, consumer="c"), equals(2))
    consumer = client.process(name=name, consumer="c", limit=2)
    finish(consumer, "messages", ["1", "2"], outcome="partial", last=first)
    finish(consumer, "messages", ["2"], outcome="done")
    eventually(lambda: client.count(name=name, consumer="c"), equals(0))
    consumer.close()


# A pause of the machine can end the deliveries of a worker without a session.
@scenario("Sessions", "Locks, elections, queues, jobs and journals with sessions=false", timing=True)
def disabled_sessions(bed: Testbed) -> None:
    client = bed.connect(application="sessionless", sessions=False, session_ttl=None)
    work_without_session(client, "sessionless")
    equal(client.instances(application="sessionless"), [])
