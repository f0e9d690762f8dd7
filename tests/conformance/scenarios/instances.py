"""The identity and lifecycle of application instances."""

import time

from catalog import scenario
from expect import equal, equals, fails
from testbed import Testbed
from waiting import eventually
from workload import trigger_job

CYCLE = ["passivating", "passive", "activating", "active"]


@scenario("Instances", "Service discovery by list and watch")
def discovery(bed: Testbed) -> None:
    observer = bed.connect("b", application="unrelated")
    observer.register()
    watch = observer.watch_instances(application="shop")
    equal(watch.take(), [])
    web = bed.connect(tcp=True, application="shop", instance="web-1", advertise="web-1:80", tags={"rack_name": "7"})
    web.register()
    [listed] = watch.take()
    equal(listed, {"session": listed["session"], "instance": "web-1", "address": "web-1:80", "tags": {"rack_name": "7"}, "state": "active",
                   "locks": [], "queues": [], "runners": []})
    web.lock(name="shop.lock")
    web.work(name="shop.queue", concurrency=1)
    web.runner(name="shop.runner")
    equal(observer.instances(application="shop"), [listed | {"locks": ["shop.lock"], "queues": ["shop.queue"], "runners": ["shop.runner"]}])
    web.close()
    equal(observer.instances(application="shop"), [])
    eventually(watch.take, equals([]))


@scenario("Instances", "Each named instance has its own journal cursors")
def named_cursors(bed: Testbed) -> None:
    cursor = {"name": "changes", "consumer": "index"}
    one, two, twin = bed.connect(instance="one"), bed.connect(instance="two"), bed.connect("b", instance="one")
    for message in "12":
        one.append(name="changes", message=message)
    workers = [client.process(limit=10, **cursor) for client in (one, two)]
    batches = [worker.take() for worker in workers]
    standby = twin.process(limit=10, **cursor)
    equal([batch.messages for batch in batches], [["1", "2"]] * 2)
    for batch, client in zip(batches, (one, two)):
        batch.finish(outcome="done")
        client.close()
    twin.append(name="changes", message="3")
    for worker in (standby, bed.connect("c", instance="two").process(limit=10, **cursor)):
        batch = worker.take()
        equal(batch.messages, ["3"])
        batch.finish(outcome="done")


@scenario("Instances", "Several runners and workers share a node")
def several_runners(bed: Testbed) -> None:
    clients = {site: bed.connect(tags={"site": site}) for site in "xyz"}
    runners = {site: client.runner(name="common") for site, client in clients.items()}
    workers = [client.work(name="common", concurrency=1) for client in clients.values()]
    for site in "zxy":
        clients["x"].add(name="common", message=site)
        trigger_job(clients["x"], f"common.{site}", "common", tags={"site": site})
    runs, tasks = [runner.take() for runner in runners.values()], [worker.take() for worker in workers]
    equal(([run.job for run in runs], sorted(task.message for task in tasks)), (["common.x", "common.y", "common.z"], ["x", "y", "z"]))
    for item in runs + tasks:
        item.finish(outcome="done")


@scenario("Instances", "A request reaches every instance")
def ask_instances(bed: Testbed) -> None:
    for instance, node in zip("xyz", "aab"):
        bed.connect(node, application="asked", instance=instance).answer(name="everyone", prefix=instance)
    answers = bed.connect("c").ask_instances(name="everyone", message="?", wait=50)
    equal(sorted(answers), [["asked/x", "a", "x?"], ["asked/y", "a", "y?"], ["asked/z", "b", "z?"]])


@scenario("Instances", "Local jobs run in every active instance")
def local_jobs(bed: Testbed) -> None:
    clients = [bed.connect(), bed.connect()]
    clients[0].passivate()
    standby, running = (client.schedule_local(name="sweep", every=1) for client in clients)
    equal((running.take(2), standby.events.empty()), (["sweep"] * 2, True))
    running.close()
    while not running.events.empty():
        running.take()
    clients[0].activate()
    equal((standby.take(2), running.events.empty()), (["sweep"] * 2, True))


@scenario("Instances", "Replacing a local job keeps its next time unless its schedule has changed")
def replaced_local_job(bed: Testbed) -> None:
    def replace() -> bool:
        nonlocal job
        job = client.schedule_local(name="replaced", every=2, replaces=job)
        time.sleep(0.5)
        return not job.events.empty()

    client = bed.connect()
    job = client.schedule_local(name="replaced", every=3600)
    eventually(replace)  # If each replacement restarted the interval, or the first time were kept, the job would never run.


@scenario("Instances", "The first node's data and shared directories")
def directories(bed: Testbed) -> None:
    client = bed.connect("ba")
    assert (bed.folder / "b/tmp").samefile(client.data_directory(folder="tmp"))
    assert (bed.folder / "shared/export").samefile(client.shared_directory(folder="export"))


@scenario("Instances", "Passivation drains work and releases locks")
def passivation(bed: Testbed) -> None:
    client, other = bed.connect(), bed.connect("b")
    states, hold = client.on_state(), client.lock(name="drained")
    waiting = client.begin("lock", name="drained")
    eventually(lambda: other.waiters(name="drained"), equals(1))
    for message in "12":
        other.add(name="drained", message=message)
    worker = client.work(name="drained", concurrency=1)
    task = worker.take()
    passivating = client.begin("passivate", drain=600)
    hold.await_ending()
    equal((states.take(), hold.held(), task.stopped(), passivating.empty()), (CYCLE[0], True, False, True))
    task.finish(outcome="done")
    hold.release()
    passivating.take()
    equal((states.take(), client.active()), (CYCLE[1], False))
    for refused in (waiting, client.begin("lock", name="drained.other")):
        with fails("passive"):
            refused.take()
    equal(other.holder_instances(name="drained"), [])
    other.lock(name="drained")
    eventually(lambda: bed.http("a", "GET", "queues/drained")["taken"], equals(0))
    assert worker.events.empty()
    client.activate()
    task = worker.take()
    equal((states.take(2), client.active(), task.message, task.attempt), (CYCLE[2:], True, "2", 1))
    task.finish(outcome="done")


@scenario("Instances", "A held lock gets the whole drain time")
def drain_time(bed: Testbed) -> None:
    client = bed.connect()
    hold, began = client.lock(name="outlasting"), time.monotonic()
    passivating = client.begin("passivate", drain=3)
    bed.connect("b").lock(name="outlasting")
    assert time.monotonic() - began >= 3 and not hold.held()
    passivating.take()


@scenario("Instances", "A named instance stays passive across a restart")
def passive_restart(bed: Testbed) -> None:
    operator, identity = bed.connect("c"), {"application": "standby", "instance": "one"}
    first = bed.connect(application="standby", instance="one")
    states = first.on_state()
    first.register()
    operator.passivate_instance(**identity)
    equal(states.take(2), CYCLE[:2])
    first.close()
    second = bed.connect("b", application="standby", instance="one")
    second.register()
    equal((second.active(), [one["state"] for one in operator.instances(application="standby")]), (False, ["passive"]))
    operator.activate_instance(**identity)
    eventually(second.active)
    second.lock(name="standby")


@scenario("Instances", "An instance can follow the state of its node", timing=True)
def follow_node(bed: Testbed) -> None:
    follower, single, mobile = bed.connect("ab", follow_node=True), bed.connect("a"), bed.connect("ab")
    states = [client.on_state() for client in (follower, single)]
    follower.register()
    ending, kept = single.lock(name="single"), mobile.lock(name="mobile")
    try:
        bed.http("a", "PATCH", "node", {"active": False, "drain_ms": 0})
        ending.await_ending()
        ending.release()
        equal(([one.take(2) for one in states], follower.active(), single.active()), ([CYCLE[:2]] * 2, False, False))
        worker = single.work(name="paused", concurrency=1)
        mobile.add(name="paused", message="later")
        mobile.lock(name="single")
        assert worker.events.empty()
    finally:
        bed.http("a", "PATCH", "node", {"active": True})
    equal(([one.take(2) for one in states], kept.held()), ([CYCLE[2:]] * 2, True))
    worker.take().finish(outcome="done")
