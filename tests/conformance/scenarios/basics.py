"""The basic behaviour of each service."""

from catalog import scenario
from expect import equal, equals, fails
from testbed import Testbed
from waiting import eventually
from workload import trigger_job


@scenario("Cluster", "Status, members and token authentication")
def membership(bed: Testbed) -> None:
    client = bed.connect("b", tcp=True)
    equal((client.node(), sorted(client.members())), ("b", ["a", "b", "c"]))
    with fails("no_token"):
        bed.connect(tcp=True, token="cot_unknown_" + "0" * 64).get(key="any")


@scenario("Key-value", "Put, get, list, remove and compare-and-set")
def values(bed: Testbed) -> None:
    client, other, key = bed.connect(), bed.connect("b"), "values/ä ?#%+&/../😀"
    equal(client.get(key=key), None)
    first = client.put(key=key, value="one", if_revision=0)
    assert other.put(key=key, value="twö\n", if_revision=first) > first
    for outdated in (0, first):
        with fails("other_revision"):
            client.put(key=key, value="three", if_revision=outdated)
    client.put(key="values/empty", value="")
    equal((client.get(key=key), other.get(key="values/empty"), other.keys(prefix="values/")), ("twö\n", "", ["values/empty", key]))
    equal([client.remove(key=key), client.remove(key=key), other.get(key=key)], [True, False, None])


@scenario("Key-value", "Many keys in one call, and a burst of concurrent calls")
def many_keys(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b", tcp=True)
    puts = {"many/ä ?#%+&\U0001f600": "twö\n\t", "many/empty": "", "many/large": "x" * 100_000, **{f"many/{n}": str(n) for n in range(600)}}
    revisions = client.put_many(puts=puts, ttl=600)
    equal((revisions.keys(), len(set(revisions.values()))), (puts.keys(), len(puts)))
    equal(other.get_many(keys=["many/missing", *puts, "many/0"]), puts)
    assert other.put(key="many/7", value="", if_revision=revisions["many/7"]) > max(revisions.values())
    held = client.lock(name="many")
    equal(sorted(client.burst(key="many/count", count=2000)), list(range(1, 2001)))
    assert held.held()
    held.release()


@scenario("Key-value", "Atomic transactions")
def transactions(bed: Testbed) -> None:
    client = bed.connect()
    revision = client.transact(key="txn/a", if_revision=0, puts={"txn/a": "1", "txn/b": "1"})
    with fails("other_revision"):
        client.transact(key="txn/a", if_revision=0, puts={"txn/b": "2", "txn/c": "2"})
    client.transact(key="txn/b", if_revision=revision, puts={"txn/a": "3"})
    equal([client.get(key=f"txn/{key}") for key in "abc"], ["3", "1", None])


@scenario("Key-value", "Watches and keys with a TTL")
def watches(bed: Testbed) -> None:
    client = bed.connect()
    client.put(key="watched/old", value="1")
    watch = bed.connect("b").watch(prefix="watched/")
    equal(watch.take(3), [["reset"], ["put", "watched/old", "1"], ["listed"]])
    client.put(key="unwatched", value="")
    client.remove(key="watched/old")
    client.put(key="watched/brief", value="2", ttl=1)
    equal(watch.take(3), [["removed", "watched/old"], ["put", "watched/brief", "2"], ["removed", "watched/brief"]])


@scenario("Locks", "Exclusive locks, timed waits and fenced writes", timing=True)
def locks(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b")
    first = client.lock(name="exclusive", delay=60)
    client.put(key="fenced", value="first", guard=first)
    for contender in (client, other):
        with fails("held"):
            contender.lock(name="exclusive", wait=0)
    waiting = other.begin("lock", name="exclusive")
    eventually(lambda: client.waiters(name="exclusive"), equals(1))
    assert first.held() and waiting.empty()
    first.release()
    equal(client.waiters(name="exclusive"), 0)  # The lock delay does not apply to a release.
    second = waiting.take()
    assert int(second.fence) > int(first.fence) and second.held() and not first.held()
    with fails("lock_lost"):
        client.put(key="fenced", value="late", guard=first)
    equal(other.get(key="fenced"), "first")
    with fails("held"):
        client.lock(name="exclusive", wait=1)
    eventually(lambda: client.waiters(name="exclusive"), equals(0))


@scenario("Locks", "Shared locks and semaphores", timing=True)
def shared_locks(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b")
    for reader in [one.lock(name="shared", shared=True) for one in (client, other)]:
        with fails("held"):
            client.lock(name="shared", wait=0)
        reader.release()
    client.lock(name="shared", wait=0)
    permits = [one.lock(name="semaphore", permits=2) for one in (client, other)]
    with fails("held"):
        other.lock(name="semaphore", permits=2, wait=0)
    permits[0].release()
    other.lock(name="semaphore", permits=2, wait=0)


@scenario("Locks", "Leader election")
def elections(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b")
    equal(client.leader(name="election"), None)
    term = client.campaign(name="election", label="first")
    candidate = other.begin("campaign", name="election", label="second")
    equal((other.leader(name="election"), candidate.empty()), ("first", True))
    term.release()
    assert int(candidate.take().fence) > int(term.fence)
    equal(client.leader(name="election"), "second")


@scenario("Queues", "Idempotent adds, retries and dead letters")
def queues(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b")
    equal(client.add(name="send-mail", message="hello", key="once"), other.add(name="send-mail", message="hello", key="once"))
    worker = other.work(name="send-mail", concurrency=1)
    for attempt, outcome in enumerate(("retry", "reject"), 1):
        task = worker.take()
        equal((task.message, task.attempt), ("hello", attempt))
        task.finish(outcome=outcome, reason=f"attempt {attempt}")
    eventually(lambda: client.dead_letters(name="send-mail"), equals([["hello", "attempt 2"]]))
    assert worker.events.empty()


@scenario("Queues", "Concurrent handlers and graceful shutdown")
def workers(bed: Testbed) -> None:
    def counts() -> tuple[int, int, int]:
        info = bed.http("a", "GET", "queues/parallel")
        return info["due"], info["taken"], info["totals"]["done"]

    client = bed.connect()
    for message in "123":
        client.add(name="parallel", message=message)
    worker = client.work(name="parallel", concurrency=2)
    tasks = worker.take(2)
    equal((sorted(task.message for task in tasks), counts()), (["1", "2"], (1, 2, 0)))
    closing = worker.begin("close")
    eventually(lambda: bed.http("a", "GET", "queues/parallel")["places"], equals(0))
    assert closing.empty()
    for task in tasks:
        task.finish(outcome="done")
    closing.take()
    eventually(counts, equals((1, 0, 2)))


@scenario("Journals", "Append, read and follow")
def journals(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b")
    first, second = (client.append(name="orders", message=message) for message in "12")
    equal([client.read(name="orders", after=after) for after in (0, first, second)], [["1", "2"], ["2"], []])
    following = other.follow(name="orders", after=first)
    client.append(name="orders", message="3")
    equal(following.take(2), ["2", "3"])


@scenario("Journals", "Consumers with partial results, peek, count and reset")
def consumers(bed: Testbed) -> None:
    for name, instance in (("node.cursor", None), ("instance.cursor", "consumer")):
        client, cursor = bed.connect(instance=instance), {"name": name, "consumer": "index"}
        ids = [client.append(name=name, message=message) for message in "123"]
        worker = client.process(limit=2, **cursor)
        for messages, outcome in ((["1", "2"], "partial"), (["2", "3"], "done")):
            batch = worker.take()
            equal(batch.messages, messages)
            batch.finish(outcome=outcome, last=ids[0])
        eventually(lambda: client.count(**cursor), equals(0))
        worker.close()
        for message in "45":
            client.append(name=name, message=message)
        equal((client.peek(**cursor), client.count(**cursor)), (["4", "5"], 2))
        client.reset(**cursor)
        equal((client.peek(**cursor), client.count(**cursor)), ([], 0))


@scenario("Jobs", "Schedules, parameters, history and cancellation")
def jobs(bed: Testbed) -> None:
    client, params = bed.connect(), {"pages": 3, "paper_size": "A4", "draft": True}
    equal([client.schedule(name="five.fields", runner="nobody", cron="0 3 1 1 *") for _ in range(2)], [True, False])
    runner = bed.connect("b").runner(name="reports")
    trigger_job(client, "report", "reports", params=params)
    run = runner.take()
    equal((run.job, run.params, run.stopped()), ("report", params, False))
    run.finish(outcome="done")
    eventually(lambda: client.history(name="report"), equals(["success"]))
    client.run_job(name="report")
    run = runner.take()
    client.cancel_job(name="report")
    run.await_stop()
    run.finish(outcome="done")


@scenario("Jobs", "A warning about numbered weekdays is logged once")
def numbered_weekdays(bed: Testbed) -> None:
    client = bed.connect()
    for cron, warnings in (("0 17 3 ? 2 MON-FRI 2099", 0), ("0 17 3 ? 2 2-6 2099", 1)):
        client.schedule(name="weekdays", runner="nobody", cron=cron)
        equal(len(client.logged(containing=cron)), warnings)


@scenario("Messages", "Publish/subscribe")
def messages(bed: Testbed) -> None:
    client = bed.connect()
    listeners = [one.listen(name="news") for one in (client, bed.connect("b"))]
    for message in "12":
        client.publish(name="news", message=message)
    equal([listener.take(2) for listener in listeners], [["1", "2"]] * 2)


@scenario("Messages", "Remote listeners exclude only their own client")
def remote_listeners(bed: Testbed) -> None:
    client, neighbour = bed.connect(), bed.connect()
    own, others = (one.listen(name="hints", remote=True) for one in (client, neighbour))
    for sender, message in ((neighbour, "1"), (client, "2"), (neighbour, "3"), (client, "4")):
        sender.publish(name="hints", message=message)
    equal((own.take(2), others.take(2)), (["1", "3"], ["2", "4"]))


@scenario("Messages", "Request/reply")
def requests(bed: Testbed) -> None:
    for node in "ab":
        bed.connect(node).answer(name="load", prefix=f"{node} got ")
    equal(bed.connect("c").ask(name="load", message="ping", wait=30), {"a": "a got ping", "b": "b got ping"})
