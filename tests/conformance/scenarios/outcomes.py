"""Checks what clients report about their writes against the store. OUTCOME_SEED chooses other faults."""

import collections
import itertools
import os
import random
import time

from catalog import scenario
from expect import TIMEOUT, CallError, equal, equals
from relay import Relay
from remote import Inbox, Remote
from testbed import Testbed
from waiting import eventually

NAME = "outcomes"
CALL_TIMEOUT, CALL_INTERVAL = 1, 0.004
FAULTS = ["stall", "lose", "cut", "refuse", "proxy"]
NO_EFFECT = {"unavailable", "unreachable", "no_quorum", "timeout", "session_ended", "limit", "bad_answer"}
ALLOWED_COUNTS = {"success": (1,), "no effect": (0,), "indeterminate": (0, 1)}


def begin_write(client: Remote, label: str, choose: random.Random) -> Inbox:
    """Starts a write that stores its label. A second execution stores it again, or fails. The large ones fill the sockets' buffers."""
    operation = choose.choice(["put", "put", "put", "commit", "add", "append"])
    if operation == "put":
        return client.begin("put", key=f"{NAME}/{label}", value="x" * 32_000, if_revision=0)
    if operation == "commit":
        return client.begin("commit", puts={}, append=[[NAME, label]])
    return client.begin(operation, name=NAME, message=label)


def outcome_of(call: Inbox) -> str:
    try:
        call.take()
        return "success"
    except CallError as error:
        assert error.code in NO_EFFECT or error.code == "indeterminate", error
        return "no effect" if error.code in NO_EFFECT else "indeterminate"


def executions(bed: Testbed) -> collections.Counter:
    counts = collections.Counter(key.partition("/")[2] for key in bed.connect("c").keys(prefix=f"{NAME}/"))
    for path in (f"journals/{NAME}", f"entries/{NAME}"):
        page = bed.http("c", "GET", path, limit="10000")
        equal(page["next"], None)
        counts.update(entry["message"] for entry in page["items"])
    return counts


@scenario("Write exactly once", "A success is stored once, and a write without effect is absent")
def true_outcomes(bed: Testbed) -> None:
    def write_for(client: Remote, seconds: float) -> None:
        for label in itertools.islice(labels, round(seconds / CALL_INTERVAL)):
            calls[label] = begin_write(client, label, choose)
            time.sleep(CALL_INTERVAL)

    def run_round(client: Remote, fault: str) -> None:
        calls.clear()
        write_for(client, 0.2)
        for relay in choose.choice([relays, relays, relays, relays[:1]]):
            relay.inject(fault)
        write_for(client, choose.uniform(1, 1.5) * CALL_TIMEOUT)  # So it ends when some calls have timed out, and others have not.
        for relay in relays:
            relay.inject()
        outcomes.update({label: outcome_of(call) for label, call in calls.items()})

    def provoke_missing_outcomes() -> set[str]:
        if set(outcomes.values()) != set(ALLOWED_COUNTS):
            run_round(choose.choice(clients), choose.choice(FAULTS))
        return set(outcomes.values())

    seed = int(os.environ.get("OUTCOME_SEED", 2))
    choose, labels = random.Random(seed), map(str, itertools.count())
    relays = [Relay(bed.folder / f"outcomes-{node}.sock", bed.folder / node / "api.sock") for node in "ab"]
    clients = [bed.connect(addresses=[relay.address for relay in relays], timeout=CALL_TIMEOUT, start_offline=True, **options)
               for options in ({}, {"session_ttl": 2}, {"sessions": False})]
    bed.connect("c").add(name=NAME, message="first")
    calls: dict[str, Inbox] = {}
    outcomes: dict[str, str] = {}
    rounds = [(choose.choice(clients), fault) for fault in FAULTS[1:]] + [(client, "stall") for client in clients]
    while rounds:
        run_round(*rounds.pop(choose.randrange(len(rounds))))
    eventually(provoke_missing_outcomes, equals(set(ALLOWED_COUNTS)))
    for client in clients:
        client.close()
    eventually(lambda: all(relay.is_idle() for relay in relays))
    bed.await_nodes()  # Its writes follow all others in the log.
    counts = executions(bed)
    wrong = {label: (outcome, counts[label]) for label, outcome in outcomes.items() if counts[label] not in ALLOWED_COUNTS[outcome]}
    assert not wrong, f"with the seed {seed}, {len(wrong)} of {len(outcomes)} outcomes contradict the number of executions: {wrong}"


@scenario("Wait until entries are visible", "A failover to a node that is behind hides no entries")
def visible_entries(bed: Testbed) -> None:
    bed.isolate("a")
    relay = Relay(bed.folder / "visible.sock", bed.folder / "b/api.sock")
    reader = bed.connect(addresses=[relay.address, *(str(bed.folder / node) for node in "ac")])
    bed.connect("c").append(name="failover", message="acknowledged")
    equal(reader.wait_visible(name="failover", timeout=TIMEOUT - 20), True)
    relay.inject("refuse")
    equal(reader.read(name="failover", after=0), ["acknowledged"])
