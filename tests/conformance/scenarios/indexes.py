"""A local index is complete, or knows that it is not: index feeds, and the cursors of a new data directory."""

import fcntl
import os
import pathlib
import shutil
from concurrent.futures import ThreadPoolExecutor

from catalog import scenario
from expect import CLOSED, TIMEOUT, equal, equals, fails
from nodes import COTERIE
from ports import free_ports
from relay import Relay
from remote import CLIENT_TIMERS, Remote
from testbed import Testbed
from waiting import eventually

# A feed's progress shows each change within five seconds. The rest is for a poll that is in flight, and for a pause of the machine.
PROGRESS_TIME = 15


def finish_step(feed: Remote, *step: object, **ending: object) -> None:
    """Expects this call of the index, and lets it return."""
    call = feed.take()
    equal(call.step, list(step))
    call.finish(**{"outcome": "done", **ending})


def history_start(bed: Testbed) -> int:
    """Gives the cluster its own range of ids, and returns the position of an index of an empty journal."""
    return bed.http("a", "GET", "index-feeds/indexes.empty")["rebuild"]["position"]


def expire_all(bed: Testbed, journal: str) -> None:
    bed.http("a", "PATCH", f"journals/{journal}", {"retention_ms": 1000})
    eventually(lambda: bed.http("a", "GET", f"cursors/{journal}")["retained"], equals(0))
    bed.http("a", "PATCH", f"journals/{journal}", {"retention_ms": 3_600_000})


@scenario("Journals", "An index feed rebuilds a missing index, and misses no concurrent change")
def rebuild(bed: Testbed) -> None:
    writer = bed.connect("b")
    for asynchronous in (None, True) if bed.language == "Python" else (None,):
        name = f"indexes.rebuild_{bool(asynchronous):d}"
        history_start(bed)
        before = writer.append(name=name, message="before")
        client = bed.connect(asynchronous=asynchronous)
        assert client.wait_visible(name=name, timeout=TIMEOUT)
        feed = client.index_feed(name=name, limit=7)
        call = feed.take()
        equal((call.step, feed.index_progress()["state"]), (["rebuild", before, False], "rebuilding"))
        with ThreadPoolExecutor(4) as pool:
            appends = {str(n): pool.submit(writer.append, name=name, message=str(n)) for n in range(40)}
            appends["10"].result()
            assert not feed.wait_current(timeout=1)
            call.finish(outcome="done")
        indexed: list[str] = []
        while len(indexed) < len(appends):
            call = feed.take()
            assert call.step[0] == "add" and len(call.step[1]) <= 7, call.step
            indexed += call.step[1]
            call.finish(outcome="done")
        equal(indexed, sorted(appends, key=lambda message: appends[message].result()))
        assert feed.wait_current(timeout=TIMEOUT)
        last = appends[indexed[-1]].result()
        equal(feed.index_progress(), {"state": "current", "position": last, "behind": 0, "error": None})

        feed.rebuild()
        call = feed.take()
        equal(call.step, ["rebuild", last, False])
        closing = feed.begin("close")
        call.await_stop()
        assert closing.empty()
        call.finish(outcome="done")
        closing.take()
        equal(feed.index_progress()["state"], "stopped")
        with fails(*CLOSED):
            feed.wait_current(timeout=TIMEOUT)


@scenario("Journals", "An index feed resumes at the stored position, also after an error")
def resume(bed: Testbed) -> None:
    name, client = "indexes.resume", bed.connect(on_error=True)
    first, _ = (client.append(name=name, message=message) for message in "12")
    feed = client.index_feed(name=name, limit=1, position=first)
    finish_step(feed, "add", ["2"], outcome="throw", reason="the disk is full")
    assert "the disk is full" in client.take()
    call = feed.take()
    assert call.step == ["add", ["2"]] and "the disk is full" in feed.index_progress()["error"]
    call.finish(outcome="done")
    assert feed.wait_current(timeout=TIMEOUT)
    client.append(name=name, message="3")
    finish_step(feed, "add", ["3"])


@scenario("Journals", "An index feed reports expired entries as a gap")
def expiry(bed: Testbed) -> None:
    name, client = "indexes.expiry", bed.connect()
    start = history_start(bed)
    early = client.index_feed(name=name, limit=10)
    slow_rebuild = early.take()
    equal(slow_rebuild.step, ["rebuild", start, False])
    first, _ = (client.append(name=name, message=message) for message in "12")
    expire_all(bed, name)
    last = client.append(name=name, message="3")

    outdated = client.index_feed(name=name, limit=10, position=first)
    finish_step(outdated, "rebuild", last, True)
    assert outdated.wait_current(timeout=TIMEOUT)
    empty = client.index_feed(name=name, limit=10)
    finish_step(empty, "rebuild", last, True, position=0)
    finish_step(empty, "add", ["3"])
    slow_rebuild.finish(outcome="done")
    finish_step(early, "rebuild", last, True)
    assert early.wait_current(timeout=TIMEOUT)


def reach_longest_backoff(feed: Remote) -> None:
    """Fails rebuilds until the feed backs off for a minute. Each request for a rebuild ends the previous backoff."""
    for _ in range(7):
        feed.rebuild()
        feed.take().finish(outcome="throw", reason="the database is down")
        eventually(lambda: feed.index_progress()["state"], equals("retrying"))


@scenario("Journals", "An index is complete or its progress says otherwise, through a blocked callback, a gap, a crash and a partition")
def truthful_progress(bed: Testbed) -> None:
    def append(count: int = 1) -> int:
        return max(writer.append(name=name, message="m") for _ in range(count))

    def expect_backlog(state: str, count: int) -> None:
        eventually(feed.index_progress, lambda progress: progress["state"] == state and progress["behind"] >= count, within=PROGRESS_TIME)

    def expect_complete(last: int) -> None:
        def advance() -> object:
            while not feed.events.empty():
                feed.take().finish(outcome="done")
            return feed.index_progress()

        eventually(advance, equals({"state": "current", "position": last, "behind": 0, "error": None}), within=PROGRESS_TIME)

    name, writer, crashing = "indexes.truthful", bed.connect("b"), bed.spawn()
    history_start(bed)
    start = append()
    feed = bed.connect(driver=crashing).index_feed(name=name, limit=1, position=start)
    expect_complete(start)

    stored = append()
    blocked = feed.take()
    for backlog in (4, 7):
        append(3)
        expect_backlog("catching_up", backlog)

    expire_all(bed, name)
    blocked.finish(outcome="done")
    equal(feed.take().step[::2], ["rebuild", True])
    append(2)
    expect_backlog("rebuilding", 2)

    crashing.kill()
    relay = Relay(bed.folder / "truthful.sock", bed.folder / "a/api.sock")
    feed = bed.connect(addresses=[relay.address], on_error=True).index_feed(name=name, limit=1, position=stored)
    rebuilding = feed.take()
    equal((rebuilding.step[::2], feed.index_progress()["state"]), (["rebuild", True], "rebuilding"))
    rebuilding.finish(outcome="done")
    expect_complete(append())

    # The client is partitioned from its node.
    relay.inject("stall")
    eventually(lambda: feed.index_progress()["state"] != "current", within=PROGRESS_TIME)
    last = append()
    relay.inject()
    expect_complete(last)

    # The node is partitioned from its peers while the feed backs off.
    reach_longest_backoff(feed)
    bed.isolate("a")
    last, requests = append(), relay.requests
    eventually(lambda: relay.requests > requests + 5 or not feed.events.empty())  # The feed has noticed the partition.
    assert feed.index_progress()["state"] != "current"
    bed.repair("a")
    bed.await_nodes()
    expect_complete(last)


def has_stopped(data: pathlib.Path) -> bool:
    with open(data / "run/node.lock") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True


@scenario("Journals", "A new data directory rewinds the cursors of its default instance once")
def lost_disk(bed: Testbed) -> None:
    def start(node: str, **options: object) -> Remote:
        return drivers[node].begin("start", name=node, data=str(folder / node), bind=binds[node], seeds=[binds["hub"]], **CLIENT_TIMERS, **options).take()

    def consume(client: Remote, *messages: str) -> None:
        consumer = client.process(name="pages", consumer="search", limit=1)
        for message in messages:
            batch = consumer.take()
            equal(batch.messages, [message])
            batch.finish(outcome="done")
        eventually(lambda: client.count(name="pages", consumer="search"), equals(0))
        client.close()

    folder, binds = bed.folder / "lost-disk", {node: f"127.0.0.1:{port}" for node, port in zip(("hub", "web"), free_ports(2))}
    program = os.path.abspath(COTERIE)
    drivers = {"hub": bed.spawn(COTERIE_BIN=program, COTERIE_NODE_BOOTSTRAP="single"), "web": bed.spawn(COTERIE_BIN=program)}
    hub = start("hub")
    hub.append(name="pages", message="1")
    for client in [start("web"), start("web", application="named", instance="web")]:
        consume(client, "1")
    hub.close()
    eventually(lambda: has_stopped(folder / "web") and has_stopped(folder / "hub"))
    shutil.rmtree(folder / "web")

    # The only voter is still down, and its address serves as a fallback.
    default = start("web", start_offline=True, addresses=[str(folder / "hub")])
    hub = start("hub")
    named = start("web", application="named", instance="web")
    hub.append(name="pages", message="2")
    eventually(lambda: default.peek(name="pages", consumer="search"), equals(["1", "2"]))
    consume(default, "1", "2")
    hub.append(name="pages", message="3")
    consume(start("web"), "3")
    consume(named, "2", "3")
    hub.close()
    eventually(lambda: has_stopped(folder / "web") and has_stopped(folder / "hub"))
