"""What a session keeps when a node fails, and what it loses when its application fails or an operator intervenes."""

from catalog import scenario
from expect import equal, equals, fails
from scenarios.caches import cached
from testbed import NODES, Testbed
from waiting import eventually
from workload import Application, Successor, freeze_applications, survive


def survive_leader_fault(bed: Testbed, fault: str) -> None:
    """One application uses the failing leader over its Unix socket, one uses it over TCP, and one uses a follower."""
    leader = eventually(bed.nodes.leader)
    order = leader + NODES.replace(leader, "")
    clients = [bed.connect(order), bed.connect(order, tcp=True), bed.connect(order[::-1], tcp=True)]
    applications = [Application(client, f"{fault}.app{number}") for number, client in enumerate(clients)]
    waiting = clients[1].begin("lock", name=applications[0].name)
    eventually(lambda: clients[1].waiters(name=applications[0].name), equals(1))
    survive(bed, applications, fault, leader, increments=60)
    eventually(lambda: [client.node() for client in clients[:2]], equals([leader] * 2))
    assert waiting.empty()
    for application in applications:
        application.complete(bed, increments=60)
    assert waiting.take().held()


@scenario("Sessions", "Holds, work and exact counts survive a node restart")
def node_restart(bed: Testbed) -> None:
    survive_leader_fault(bed, "restart")


@scenario("Sessions", "Holds, work and exact counts survive a node crash")
def node_kill(bed: Testbed) -> None:
    survive_leader_fault(bed, "kill")


@scenario("Sessions", "Holds, work and exact counts survive a frozen node")
def node_freeze(bed: Testbed) -> None:
    survive_leader_fault(bed, "freeze")


@scenario("Sessions", "A session survives a restart of its only node")
def only_node(bed: Testbed) -> None:
    application = Application(bed.connect("c", follow_node=True), "sidecar")
    states = application.client.on_state()
    bed.inject("restart", "c")
    bed.await_fault("c")
    write = application.client.begin("increment", key="sidecar/counter", guard=application.lock)
    bed.repair("c")
    application.sums.append(write.take())
    application.complete(bed, increments=1)
    assert states.events.empty(), states.take()


@scenario("Sessions", "Calls time out with an error that names the dead node", timing=True)
def dead_node(bed: Testbed) -> None:
    clients = [bed.connect("c", tcp=True, timeout=5), bed.connect("c", tcp=True, timeout=5, sessions=False, session_ttl=None)]
    clients[0].register()
    bed.inject("kill", "c")
    bed.await_fault("c")
    calls = [client.begin(operation, key="dead", prefix="dead", name="dead", concurrency=1) for client in clients for operation in ("get", "watch", "work")]
    for call in calls:
        with fails("unavailable", "unreachable", naming=f"127.0.0.1:{bed.ports['c']}"):
            call.take()
    bed.repair("c")


@scenario("Sessions", "A frozen application loses everything, and knows it")
def frozen_application(bed: Testbed) -> None:
    freeze_applications(bed, "frozen", session_ttl=None)


@scenario("Sessions", "A killed local process frees everything before its TTL")
def killed_application(bed: Testbed) -> None:
    driver = bed.spawn()
    successor = Successor(bed.connect("b"), Application(bed.connect(driver=driver), "killed"))
    bed.connect(driver=driver, tcp=True).lock(name="killed.remote")
    driver.kill()
    successor.take_over()
    equal(len(successor.client.holder_instances(name="killed.remote")), 1)  # A closed TCP connection does not prove that the process has exited.


@scenario("Sessions", "Ephemeral keys and locks end when the client closes")
def ephemeral_keys(bed: Testbed) -> None:
    client, other = bed.connect(tcp=True), bed.connect()
    hold = client.lock(name="online")
    client.put(key="online/client", value="", ephemeral=True)
    client.put(key="online/durable", value="")
    other.put(key="online/other", value="", ephemeral=True)
    equal(other.keys(prefix="online/"), ["online/client", "online/durable", "online/other"])
    client.close()
    equal((other.keys(prefix="online/"), hold.held()), (["online/durable", "online/other"], False))
    equal(other.holder_instances(name="online"), [])
    other.lock(name="online")


@scenario("Sessions", "A normal exit closes the session")
def normal_exit(bed: Testbed) -> None:
    driver, other = bed.spawn(COTERIE_APP="script", COTERIE_INSTANCE="one"), bed.connect("b")
    client = bed.connect(driver=driver, tcp=True)
    client.on_state()
    client.lock(name="script").release()
    client.put(key="script", value="", ephemeral=True)
    equal([one["instance"] for one in other.instances(application="script")], ["one"])
    equal(driver.exit(), 0)
    eventually(lambda: (other.instances(application="script"), other.get(key="script")), equals(([], None)))


@scenario("Sessions", "Breaking a lock notifies and fences its holder")
def lock_break(bed: Testbed) -> None:
    client, operator = bed.connect(), bed.connect("b")
    broken, kept = client.lock(name="broken"), client.lock(name="unbroken")
    operator.break_lock(name="broken", fence=broken.fence)
    with fails("lock_lost"):
        client.put(key="broken", value="", guard=broken)
    broken.await_lost()
    equal((broken.held(), kept.held()), (False, True))
    again = client.lock(name="broken")
    with fails("lock_lost"):
        broken.release()
    assert int(again.fence) > int(broken.fence)
    client.put(key="broken", value="", guard=again)


@scenario("Sessions", "A revoked session is replaced, without its holds")
def revoked_session(bed: Testbed) -> None:
    client, operator = bed.connect(application="revoked"), bed.connect("b")
    client.register()
    hold = client.lock(name="revoked")
    client.put(key="revoked", value="", ephemeral=True)

    def revoke() -> None:
        [old] = operator.instances(application="revoked")
        operator.revoke_session(session=old["session"])
        operator.lock(name="revoked").release()
        assert not hold.held()
        hold.await_lost()
        eventually(lambda: [(one["instance"], one["state"], one["session"] == old["session"]) for one in operator.instances(application="revoked")],
                   equals([(old["instance"], "active", False)]))

    revoke()
    equal(operator.get(key="revoked"), None)
    hold, worker = client.lock(name="revoked"), client.work(name="revoked", concurrency=1)
    operator.add(name="revoked", message="interrupted")
    task = worker.take()
    revoke()
    task.await_stop()
    task.finish(outcome="done")  # The result belongs to the revoked session, so it does not count.
    again = worker.take()
    assert again.message == "interrupted" and int(again.fence) > int(task.fence)
    again.finish(outcome="done")


@scenario("Sessions", "Removing an API token ends its sessions")
def revoked_token(bed: Testbed) -> None:
    client = bed.connect(tcp=True, token=bed.add_token("removed"), session_ttl=6)  # Each election restarts the TTL.
    hold = client.lock(name="token")
    bed.nodes.must("a", "token", "remove", "removed")
    bed.connect("b").lock(name="token")
    assert not hold.held()
    with fails("no_token"):
        client.put(key="token", value="")


@scenario("Sessions", "Work continues if a narrowed token still covers it")
def narrowed_token(bed: Testbed) -> None:
    token, name = bed.add_token("narrowed"), "narrowed.work"
    client = bed.connect(tcp=True, token=token, application="narrowed.app", instance="one", session_ttl=None)
    cache, following = client.cache(name=name, max_entries=10), client.follow(name=name, after=0)
    worker, consumer = client.work(name=name, concurrency=1), client.process(name=name, consumer="index", limit=10)
    before, hold = cached(cache, "a"), client.lock(name=name)
    bed.add_token("narrowed", "--prefixes", "narrowed.", token=token)
    eventually(hold.held, equals(False))
    client.commit(puts={}, enqueue=[[name, "after"]], append=[[name, "after"]])
    task, batch = worker.take(), consumer.take()
    equal((task.message, batch.messages, following.take()), ("after", ["after"], "after"))
    for item in (task, batch):
        item.finish(outcome="done")
    client.invalidate_and_wait(name=name, key="a")
    assert cached(cache, "a") != before
