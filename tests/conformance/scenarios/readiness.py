"""What an instance reports about itself, and the work that is bound to its state."""

import hashlib
import time
from typing import Any

from catalog import scenario
from expect import equal, equals, fails
from remote import Remote
from scenarios.instances import CYCLE
from testbed import Testbed
from waiting import eventually
from workload import trigger_job

KEYS = ["", "ä\0😀", *(f"session-{number}" for number in range(40))]


def health(client: Remote) -> tuple[bool, bool]:
    return client.ready(), client.accepting_requests()


def owners_among(*names: str) -> list[str | None]:
    return [max(names, key=lambda name: hashlib.sha256(f"{name}\0{key}".encode()).digest(), default=None) for key in KEYS]


@scenario("Instances", "The first health check is right after the first write or the registration", timing=True)
def first_check(bed: Testbed) -> None:
    writer, registered = bed.connect(drain_delay=0), bed.connect(application="checked", instance="one", drain_delay=0)
    writer.put(key="checked", value="")
    equal(health(writer), (True, True))
    registered.register()
    equal(health(registered), (True, True))
    registered.passivate()
    restarted = bed.connect(application="checked", instance="one", drain_delay=0)
    restarted.put(key="checked", value="")
    equal(health(restarted), (False, False))


@scenario("Instances", "The first health check is right after a read, which opens no session", timing=True)
def first_read(bed: Testbed) -> None:
    def reader(**options: Any) -> Remote:
        client = bed.connect(application="reading", drain_delay=0, start_offline=True, **options)
        client.get(key="limited.absent")
        return client

    retired = bed.connect(application="reading", instance="passive", drain_delay=0)
    retired.passivate()
    retired.close()
    limited = bed.add_token("limited", "--prefixes", "limited.")
    healthy = [reader(), reader(instance="one"), reader(sessions=False), reader(instance="two", tcp=True, token=limited)]
    passive = reader(instance="passive")
    equal(bed.http("a", "GET", "instances", application="reading")["items"], [])
    equal([health(client) for client in healthy], [(True, True)] * len(healthy))
    equal(health(passive), (False, False))


@scenario("Instances", "Readiness falls a drain delay before requests are refused", timing=True)
def drain_delay(bed: Testbed) -> None:
    script = bed.connect(drain_delay=600)  # It never asks for its health, so it must not wait.
    script.passivate()
    script.close()

    client = bed.connect(application="balanced", drain_delay=1)
    eventually(lambda: health(client), equals((True, True)))
    observer = bed.connect("b")
    eventually(lambda: len(observer.instances(application="balanced")), equals(1))  # A preview can report the health before the registration ends.
    states, began = client.on_state(), time.monotonic()
    passivating = client.begin("passivate")
    eventually(client.ready, equals(False))
    assert client.accepting_requests()
    equal((states.take(), health(client)), (CYCLE[0], (False, False)))
    assert states.events.arrived - began >= 1
    passivating.take()
    client.activate()
    eventually(lambda: health(client), equals((True, True)))

    began, closing = time.monotonic(), client.begin("close")
    eventually(client.ready, equals(False))
    assert client.accepting_requests()
    closing.take()
    equal((closing.arrived - began >= 1, health(client)), (True, (False, False)))


@scenario("Instances", "Bound functions and work run only while the instance is active", timing=True)
def bound_work(bed: Testbed) -> None:
    client, other, name = bed.connect(drain_delay=0), bed.connect("b"), "bound"
    states, worker = client.on_state(block="activating"), client.work(name=name, concurrency=1)
    running = client.begin("run_bound")
    function = client.take()
    passivating = client.begin("passivate", drain=600)
    equal(states.take(), CYCLE[0])
    with fails("passive"):
        client.run_bound()
    other.set_controls(name=name, result_ttl=60)
    entry = other.add(name=name, message="waiting")
    assert passivating.empty() and states.events.empty()
    function.finish(outcome="done")
    equal((running.take(), passivating.take(), states.take()), (None, None, CYCLE[1]))

    activating = client.begin("activate")
    listener = states.take()
    with fails("timeout"):
        other.wait(name=name, entry=entry, timeout=1)
    equal((worker.events.empty(), health(client)), (True, (False, False)))
    listener.finish(outcome="done")
    activating.take()
    worker.take().finish(outcome="done")
    running = client.begin("run_bound")
    client.take().finish(outcome="done")
    running.take()


@scenario("Instances", "Every instance computes the same owner of a key")
def owners(bed: Testbed) -> None:
    names = ["web-1", "web-2", "wëb-3"]
    bed.connect(application="foreign", instance="web-4").register()
    clients = [bed.connect(node, application="sticky", instance=name) for node, name in zip("abc", names)]
    equal(clients[0].owners(keys=KEYS), owners_among(names[0]))
    twin = bed.connect(application="sticky", instance=names[1])
    for client in (twin, *clients):
        client.register()
    for client in clients:
        eventually(lambda: client.owners(keys=KEYS), equals(owners_among(*names)))
    twin.close()
    clients[2].passivate()
    eventually(lambda: clients[2].owners(keys=KEYS), equals(owners_among(*names[:2])))
    clients[1].close()
    clients[0].passivate()
    eventually(lambda: clients[0].owners(keys=KEYS), equals(owners_among()))


@scenario("Instances", "Reports name the instance that sends, holds, leads or runs")
def identities(bed: Testbed) -> None:
    client, observer, name, instance = bed.connect(application="named", instance="one"), bed.connect("b"), "identified", "named/one"
    senders = observer.listen_for_senders(name=name)
    client.publish(name=name, message="")
    observer.answer_with_sender(name=name)
    equal((senders.take(), client.ask(name=name, message="", wait=30)), (["a", instance], {"b": instance}))
    client.lock(name=name)
    client.campaign(name=f"{name}.election", label="")
    equal((observer.holder_instances(name=name), observer.leader_instance(name=f"{name}.election")), ([instance], instance))
    runner = client.runner(name=name)
    trigger_job(observer, name, name)
    run = runner.take()
    equal(observer.job_instance(name=name), instance)
    run.finish(outcome="done")
    eventually(lambda: observer.history(name=name), equals(["success"]))
    equal((observer.run_instances(name=name), observer.job_instance(name=name)), ([instance], None))
    eventually(lambda: observer.plugins() == bed.http("b", "GET", "plugins"))


@scenario("Outages", "An instance keeps what it knows without a quorum or any node")
def outage(bed: Testbed) -> None:
    client, cursor = bed.connect(application="alone", instance="one", drain_delay=0), {"name": "alone", "consumer": "index"}
    client.append(name="alone", message="skipped")
    client.reset(**cursor)
    client.append(name="alone", message="pending")
    setting, job = client.config(name="alone", initial="initial"), client.schedule_local(name="alone", every=1)
    setting.set_value(value="stored")

    def known() -> list[object]:
        return [client.owners(keys=KEYS), setting.value(), client.data_directory(folder="tmp"), client.shared_directory(folder="export")]

    eventually(setting.value, equals("stored"))
    eventually(client.ready)
    before = known()
    for node in "bc":
        bed.inject("kill", node)
    eventually(lambda: health(client), equals((False, True)))
    began = time.monotonic()
    equal((client.peek(**cursor), client.count(**cursor), client.wait_visible(name="alone", timeout=1)), (["pending"], 1, False))
    assert time.monotonic() - began < 60, "the calls waited for the client's timeout"

    bed.inject("kill", "a")
    bed.await_fault("a")
    equal((known(), health(client)), (before, (False, True)))
    cache = client.cache(name="alone", max_entries=10, local=True)
    equal([cache.load(key="a"), cache.load(key="a")], ["a:1"] * 2)
    finished = job.outcomes().count("success")
    eventually(lambda: job.outcomes().count("success") > finished)
    equal(set(job.outcomes()) - {"skipped"}, {"success"})  # Java records a time that passes during a late run.
    for node in "abc":
        bed.repair(node)
    eventually(client.ready)
