"""The validity of a session, and the locks that it holds."""

import signal
import threading
import time

from expect import equal, equals, fails
from remote import Driver
from rules import rule
from scripted_node import ACQUIRE, CLOSE, OPEN, POLL, PUT, RELEASE, RENEW, ScriptedNode
from waiting import eventually
from wire import FOREVER_MS, drop, hold, ok, proxy, refuse, stall, when

HELD = {1: "7"}  # The first request holds its lock, with the fencing token that a scripted node grants.


@rule("Open a session", "A retry uses the same key, and validity counts from the first attempt")
def first_attempt(node):
    def grant(request):
        first = node.seen(OPEN)[0]
        if request.json["key"] != first.json["key"]:
            node.open(request)
        elif (age := request.arrived - first.arrived) < 1:
            drop(request)
        else:
            node.open(request, valid_ms=int(age * 1000))

    node.on(OPEN, grant)
    node.connect().put(key="k", value="")
    equal(node.distinct(PUT, "handle"), ["h2"])


@rule("Renew the session", "Validity counts from the sending of a renewal", timing=True)
def slow_renewals(node):
    node.grant.update(ttl_ms=600, valid_ms=3000)
    held = node.connect().lock(name="x")
    # If these renewals counted from their arrival, they would keep the lock forever.
    node.on(RENEW, lambda request: threading.Timer(1, node.renew, [request], {"valid_ms": 1500}).start())
    held.await_lost()
    equal(node.wait(CLOSE, handle="h1").json, {"started": [], "lapsed": True})
    with fails("lock_lost"):
        held.release(strict=True)
    equal(node.seen(RELEASE), [])


@rule("Renew the session", "A response that arrives after the lapse does not revive the session", slow=True, timing=True)
def late_renewal(node):
    node.driver = Driver(*node.driver.arguments)
    node.cleanup.callback(node.driver.kill)
    node.grant.update(ttl_ms=3000, valid_ms=8000)
    held = node.connect().lock(name="x")
    node.on(RENEW, hold)
    node.wait(RENEW, is_held=True)
    node.driver.process.send_signal(signal.SIGSTOP)
    time.sleep(8)  # The validity ends while the application is frozen.
    node.on(RENEW, lambda request: node.renew(request, valid_ms=FOREVER_MS))
    asking = held.begin("held")
    node.driver.process.send_signal(signal.SIGCONT)
    equal(asking.take(), False)
    node.wait(CLOSE, handle="h1")
    equal(held.held(), False)


@rule("Renew the session", "A renewal's state counts like a poll's")
def renewed_state(node):
    node.grant["ttl_ms"] = 600
    node.on(POLL, hold)
    held = node.connect().lock(name="x")
    node.set_state(10)
    held.await_lost()
    equal((held.held(), node.seen(CLOSE)), (False, []))


@rule("Renew the session", "An address that never responds does not delay the retries of a renewal at the others")
def silent_address(node: ScriptedNode) -> None:
    silent, last = node.another(), node.another()
    node.grant["ttl_ms"] = 600
    silent.set_state(1)
    last.set_state(1)
    silent.on(RENEW, stall)
    last.on(RENEW, refuse("no_quorum"))
    node.on(RENEW, refuse("no_quorum"))
    node.connect(silent, last).begin("put", key="k", value="")
    stalled = silent.wait(RENEW)
    for other in (node, last):
        other.wait(RENEW, count=len(other.seen(RENEW)) + 3)
    last.on(RENEW, last.renew)
    silent.wait_closed(stalled)


@rule("Renew the session", "A refusal does not end the session while the retry at an earlier address is under way",
      {code: code for code in ("session_ended", "no_token")})
def foreign_address(node: ScriptedNode, code: str) -> None:
    *slow, foreign = others = [node.another() for _ in range(4)]  # A pause can make the failover pass one slow address.
    node.grant["ttl_ms"] = 600
    for other in others:
        for route in (OPEN, PUT, RENEW):
            other.on(route, refuse("no_quorum"))
    client = node.connect(*others)
    client.put(key="k", value="")
    for other in slow:
        other.on(RENEW, stall)
    earlier = len(foreign.seen(RENEW))
    foreign.on(RENEW, refuse(code))
    node.on(RENEW, refuse("no_quorum"))
    foreign.wait(RENEW, count=earlier + 1)
    for reply in (refuse("no_quorum"), node.renew):
        node.on(RENEW, reply)
        count = len(node.seen(RENEW)) + 3
        eventually(lambda: len(node.seen(RENEW)) >= count or any(one.seen(CLOSE) for one in (node, *others)))
    client.put(key="later", value="")
    equal((node.distinct(PUT, "handle"), foreign.seen(PUT, name="later")), (["h1"], []))


@rule("Renew the session", "A refusal ends the session once the failover has passed a silent address")
def ended_behind_silence(node: ScriptedNode) -> None:
    silent, last = node.another(), node.another()
    node.grant["ttl_ms"] = 600
    silent.on(RENEW, hold)
    last.on(RENEW, refuse("session_ended"))
    node.on(RENEW, refuse("no_quorum"))
    node.connect(silent, last, session_ttl=4).begin("put", key="k", value="")
    eventually(lambda: any(one.seen(CLOSE) for one in (node, silent, last)))


@rule("Renew the session", "Renewals use one address while it confirms them, and stay with the one that has ended a failover", timing=True)
def one_address(node: ScriptedNode) -> None:
    second, third = node.another(), node.another()
    node.grant["ttl_ms"] = 1200
    third.set_state(1)
    second.on(RENEW, hold)
    node.connect(second, third).put(key="k", value="")
    node.wait(RENEW, count=2)
    equal(second.seen(RENEW) + third.seen(RENEW), [])
    node.on(RENEW, refuse("no_quorum"))
    third.wait(RENEW, count=3)
    equal(len(second.seen(RENEW)), 1)


@rule("Renew the session", "A hold reports the time that is left on its lease")
def time_left(node: ScriptedNode) -> None:
    node.grant["valid_ms"] = 300_000
    held = node.connect().lock(name="x")
    assert 200_000 < held.valid_ms() <= 300_000
    held.release()
    equal(held.valid_ms(), 0)


@rule("Locks and elections", "Only a state that is newer than the grant and all other states breaks a lock")
def older_states(node):
    held = node.connect().lock(name="x")
    polls = [node.publish(index, locks) for index, locks in ((9, {}), (12, HELD), (11, {}))]
    equal(([poll.json["after"] for poll in polls], held.held()), ([9, 12, 12], True))
    node.set_state(13)
    held.await_lost()
    with fails("lock_lost"):
        held.release(strict=True)


@rule("Locks and elections", "A state overrides a response that arrives after it")
def overridden_response(node):
    client = node.connect()
    client.register()
    node.on(ACQUIRE, hold)
    locking = client.begin("lock", name="x")
    node.wait(ACQUIRE)
    node.publish(11)
    node.on(ACQUIRE, when(lambda request: request.number == 1, ok(10, fence="7"), hold))  # This grant has been broken.
    second = node.wait(ACQUIRE, lambda request: request.number > 1)
    node.publish(13, {second.number: "9"})
    node.on(ACQUIRE, ok(12, fence=None))  # This wait has ended.
    equal(locking.take().fence, "9")


@rule("Locks and elections", "A lock stops counting as held before its release, which reports a break that it crossed")
def crossed_break(node):
    node.on(RELEASE, hold)
    held = node.connect().lock(name="x")
    releasing = held.begin("release", strict=True)
    equal((node.wait(RELEASE).request, held.held()), ("1", False))
    node.on(RELEASE, ok(released=False))
    equal(releasing.outcome(), "lock_lost")


@rule("Locks and elections", "An abandoned acquire is voided, however many attempts that takes")
def abandoned_acquire(node):
    node.on(ACQUIRE, hold)
    node.on(RELEASE, drop)
    client = node.connect(asynchronous=True)
    [locking] = client.together("lock", [{"name": "x"}])
    node.wait(ACQUIRE)
    client.abort(call=locking.number)
    node.wait(RELEASE, count=4)
    equal((locking.outcome(), node.distinct(RELEASE, "request"), node.distinct(RELEASE, "sequence")), ("cancelled", ["1"], ["2 1 1"]))
    node.end_session("h1")
    node.wait(CLOSE)
    client.put(key="k", value="")
    equal((node.distinct(PUT, "sequence"), node.distinct(RELEASE, "handle")), (["1 0 0"], ["h1"]))


@rule("Locks and elections", "A release is retried when a proxy responds to it")
def intercepted_release(node):
    node.on(RELEASE, *map(proxy, (429, 404, 408, 403, 400, 302, 200)), ok(released=True))
    node.connect().lock(name="x").release(strict=True)
    equal((len(node.seen(RELEASE)) >= 8, node.distinct(RELEASE, "sequence"), node.seen(CLOSE)), (True, ["2 1 0"], []))


@rule("Locks and elections", "A release that is refused permanently ends the session")
def refused_release(node):
    node.on(RELEASE, refuse("not_allowed"))
    releasing = node.connect().lock(name="x").begin("release")
    equal(node.wait(CLOSE).handle, "h1")
    releasing.outcome()


@rule("Renew the session", "A waiter continues in the next session, and a release does not")
def waiter_continues(node):
    client = node.connect()
    held = client.lock(name="free")
    node.on(ACQUIRE, when(lambda request: request.handle == "h1", ok(fence=None), ok(fence="8")))
    node.on(RELEASE, refuse("session_ended"))
    waiting = client.begin("lock", name="busy")
    node.wait(ACQUIRE, name="busy")
    held.begin("release").outcome()
    granted = waiting.take()
    equal((granted.fence, granted.held(), node.distinct(RELEASE, "handle")), ("8", True, ["h1"]))


@rule("Passive and paused sessions", "A grant that arrives after a passivation is released")
def late_grant(node):
    client = node.connect()
    client.register()
    node.on(ACQUIRE, hold)
    locking = client.begin("lock", name="x")
    node.wait(ACQUIRE)
    node.publish(11, HELD, active=False)
    node.on(ACQUIRE, when(lambda request: request.number == 1, ok(10, fence="7"), refuse("passive", 13)))
    equal((locking.outcome(), node.wait(RELEASE).request), ("passive", "1"))


@rule("Passive and paused sessions", "A held lock gets the whole drain time, and is then lost", {"released": 600, "kept": 1})
def drain_time(node, drain):
    client = node.connect()
    held = client.lock(name="x")
    passivating = client.begin("passivate", drain=drain)
    node.wait("PATCH session")
    node.publish(11, HELD, active=False)
    held.await_ending()
    if drain == 1:
        held.await_lost()
    else:
        node.wait(POLL, count=len(node.seen(POLL)) + 3)  # These polls outlast the second that a lapse grants.
        assert held.held() and passivating.empty()
    equal(held.begin("release", strict=True).outcome(), "lock_lost" if drain == 1 else None)
    passivating.take()


@rule("Passive and paused sessions", "An unnamed instance keeps its name and stays passive in its next session")
def stays_passive(node):
    client = node.connect()
    passivating = client.begin("passivate")
    node.wait("PATCH session")
    node.grant["active"] = False
    node.publish(10)
    passivating.take()
    node.end_session("h1")
    equal(node.wait("PATCH session", handle="h2").json, {"passive": True})
    first, last = node.seen(OPEN)[0].json, node.seen(OPEN)[-1].json
    equal((last["instance"], last["named"], last["paused"]), (first["instance"], False, True))


@rule("Local jobs of an instance", "A named instance runs no local job before it knows that it is active", {"active": True, "passive": False}, timing=True)
def local_job(node, is_active):
    def times(request):
        ok(times=[time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + seconds)) for seconds in range(1, 100)])(request)

    node.grant["active"] = is_active
    node.on("POST schedule", times)
    node.on(OPEN, refuse("no_quorum"))
    client = node.connect(instance="one", start_offline=True)
    job = client.schedule_local(name="job", every=1)
    due = time.monotonic() + 2
    node.wait(OPEN, lambda request: request.arrived > due)
    assert job.events.empty()
    node.on(OPEN, node.open)
    if is_active:
        equal(job.take(), "job")
    else:
        node.wait(POLL, count=3)
        eventually(client.active, equals(False))
        assert job.events.empty()
