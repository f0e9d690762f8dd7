"""Checks what clients report about their writes against the store. OUTCOME_SEED chooses other faults."""

import collections
import itertools
import os
import random
import time

from catalog import scenario
from expect import TIMEOUT, CallError, becomes, equal
from relay import Relay
from remote import Inbox, Remote
from testbed import Testbed

CALL_TIMEOUT = 1
CALLS_PER_BURST = 60
FAULTS = ["stall", "stall", "lose", "cut", "refuse", "proxy"]
NO_EFFECT = {"unavailable", "unreachable", "no_quorum", "timeout", "session_ended", "limit"}
ALLOWED_COUNTS = {"success": (1,), "no effect": (0,), "indeterminate": (0, 1)}


def begin_write(client: Remote, name: str, label: str, choose: random.Random) -> Inbox:
    """Starts a write whose every execution leaves one trace of its label. The large ones fill the sockets' buffers."""
    operation = choose.choice(["increment", "put", "put", "add", "append"])
    if operation in ("add", "append"):
        return client.begin(operation, name=name, message=label)
    return client.begin(operation, key=f"{name}/{label}", value="1" + " " * 8192)


def outcome_of(call: Inbox) -> str:
    try:
        call.take()
        return "success"
    except CallError as error:
        assert error.code in NO_EFFECT or error.code == "indeterminate", error
        return "no effect" if error.code in NO_EFFECT else "indeterminate"


def executions(bed: Testbed, name: str) -> collections.Counter:
    reader = bed.connect("c")
    values = reader.get_many(keys=reader.keys(prefix=f"{name}/"))
    counts = collections.Counter({key.partition("/")[2]: int(value) for key, value in values.items()})
    for path in (f"journals/{name}", f"entries/{name}"):
        page = bed.http("c", "GET", path, limit="10000")
        equal(page["next"], None)
        counts.update(entry["message"] for entry in page["items"])
    return counts


def check_outcomes(bed: Testbed, name: str, sessions: bool) -> None:
    seed = int(os.environ.get("OUTCOME_SEED", 1))
    choose, labels = random.Random(seed), map(str, itertools.count())
    relays = [Relay(bed.folder / f"{name}-{node}.sock", bed.folder / node / "api.sock") for node in "ab"]
    client = bed.connect(addresses=[relay.address for relay in relays], timeout=CALL_TIMEOUT, session_ttl=2, sessions=sessions)
    bed.connect("c").add(name=name, message="first")
    outcomes: dict[str, str] = {}
    faults, deadline = choose.sample(FAULTS, len(FAULTS)), time.monotonic() + TIMEOUT
    while faults or set(outcomes.values()) != set(ALLOWED_COUNTS):
        assert time.monotonic() < deadline, f"the faults caused only {set(outcomes.values())}"
        fault, calls = faults.pop() if faults else choose.choice(FAULTS), {}
        # The fault begins while calls are in flight, and ends near the timeout of the next ones.
        for pause, faulty in ((0, choose.choice([relays, relays, relays[:1]])), (choose.uniform(0.1, 0.6), []), (choose.uniform(0.5, 1), [])):
            calls |= {label: begin_write(client, name, label, choose) for label in itertools.islice(labels, CALLS_PER_BURST)}
            for relay in faulty:
                relay.inject(fault)
            time.sleep(pause * CALL_TIMEOUT)
        for relay in relays:
            relay.inject()
        outcomes |= {label: outcome_of(call) for label, call in calls.items()}
    client.close()
    becomes(lambda: all(relay.is_idle() for relay in relays))
    bed.await_nodes()  # Its writes follow all others in the log.
    counts = executions(bed, name)
    wrong = {label: (outcome, counts[label]) for label, outcome in outcomes.items() if counts[label] not in ALLOWED_COUNTS[outcome]}
    assert not wrong, f"with the seed {seed}, {len(wrong)} of {len(outcomes)} outcomes contradict the number of executions: {wrong}"


@scenario("Write exactly once", "A success is stored once, and a write without effect is absent")
def with_a_session(bed: Testbed) -> None:
    check_outcomes(bed, "outcomes", True)


@scenario("Write exactly once", "Outcomes are also true without a session")
def without_a_session(bed: Testbed) -> None:
    check_outcomes(bed, "sessionless", False)


@scenario("Wait until entries are visible", "A failover to a node that is behind hides no entries")
def visible_entries(bed: Testbed) -> None:
    bed.isolate("a")
    relay = Relay(bed.folder / "visible.sock", bed.folder / "b/api.sock")
    reader = bed.connect(addresses=[relay.address, *(str(bed.folder / node) for node in "ac")])
    bed.connect("c").append(name="failover", message="acknowledged")
    equal(reader.wait_visible(name="failover", timeout=TIMEOUT - 20), True)
    relay.inject("refuse")
    equal(reader.read(name="failover", after=0), ["acknowledged"])
