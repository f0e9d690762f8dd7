"""Concurrent adds share requests, but each keeps its place and its own outcome. An entry's id is the number in its message."""

from expect import CLOSED, NO_EFFECT, equal
from rules import rule
from scripted_node import ADD, accept_entries, entries_of
from wire import drop, hold, ok, refuse, when

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def messages(add):
    return [int(entry["message"]) for entry in entries_of(add)]


def start(client, *entries):
    """Starts an add for each message or set of arguments."""
    return client.together("add", [{"name": "q", **(one if isinstance(one, dict) else {"message": str(one)})} for one in entries])


def combine(node, entries, *replies):
    """Lets the entries wait behind an add of 0, so that they leave together and get these replies. Returns the client and their calls."""
    node.on(ADD, hold)
    client = node.connect(asynchronous=True)
    start(client, 0)
    first = node.wait(ADD)
    calls = start(client, *entries)
    client.get(key="k")  # By now, the library has queued the adds.
    script = list(replies)
    node.on(ADD, when(lambda add: add.idempotency_key == first.idempotency_key, accept_entries,
                      lambda add: (script.pop(0) if len(script) > 1 else script[0])(add)))
    return client, calls


def outcomes(calls):
    return [call.outcome() for call in calls]


@rule("Schedule calls", "Adds to one queue take effect in the order of their calls", {
    "small": lambda number: {}, "some of 5 KB": lambda number: {"message": " " * (5000 if number % 7 == 3 else 0) + str(number)},
    "some of 300 KB": lambda number: {"message": " " * (300_000 if number % 20 == 3 else 0) + str(number)},
    "some with a key": lambda number: {"key": f"k{number}"} if number % 7 == 3 else {}})
def order(node, arguments):
    node.on(ADD, hold)
    client, committed = node.connect(asynchronous=True), {}
    calls = [call for first in range(0, 60, 6) for call in start(client, *({"message": str(n), "group": "g", **arguments(n)} for n in range(first, first + 6)))]
    while len(committed) < len(calls):
        node.wait(ADD, is_held=True)
        client.get(key="k")  # By now, all concurrent requests have arrived. The node commits the newest first.
        for add in reversed(node.seen(ADD, is_held=True)):
            committed |= dict.fromkeys(messages(add))
            accept_entries(add)
    node.on(ADD, accept_entries)
    equal((list(committed), outcomes(calls)), (list(range(60)), list(range(60))))


@rule("Combine adds", "Each entry keeps its options and gets its own id")
def options(node):
    _, calls = combine(node, [{"message": "ä", "traceparent": TRACE}, {"hex": "ff", "group": "g", "delay": 1}], ok(ids=[9, 3]))
    equal(outcomes(calls), [9, 3])
    sent = node.seen(ADD)[-1]
    equal(entries_of(sent), [{"message": "ä", "traceparent": TRACE}, {"message": "ff", "binary": True, "group": "g", "delay_ms": 1000}])
    equal((sent.sequence, sent.headers.get("traceparent")), ("2 1 0 automatic", None))


@rule("Combine adds", "A large message that travels alone is the body of its request, also when it is resent", {
    "binary": ({"hex": "ff" * 2000}, b"\xff" * 2000, "true"), "text": ({"message": "ä" * 2000}, "ä".encode() * 2000, None)})
def plain_body(node, case):
    node.on(ADD, when(lambda add: add.handle == "h1", hold, ok(ids=[7])))
    [call] = start(node.connect(asynchronous=True), {**case[0], "group": "ä b", "delay": 1})
    first = node.wait(ADD)
    node.end_session("h1")
    equal(call.outcome(), 7)
    for add, is_automatic in (first, True), (node.seen(ADD, handle="h2")[0], False):
        equal((add.body, add.binary, add.group, add.delay_ms), (*case[1:], "ä b", "1000"))
        equal((add.idempotency_key, "automatic" in add.sequence), (first.idempotency_key, is_automatic))


@rule("Combine adds", "Binary messages that no batch can hold travel as plain bytes")
def large_binary(node):
    _, calls = combine(node, [{"hex": "ff" * 510_000}] * 2, ok(ids=[7]))
    equal(outcomes(calls), [7] * 2)
    equal({len(add.body) for add in node.seen(ADD, lambda add: add.number > 1)}, {510_000})


@rule("Combine adds", "Large binary messages share a commit if they fit into a batch", unsupported=("Java",))
def combined_binary(node):
    """Java's limit for a batch counts hexadecimal digits, so it cannot hold these messages."""
    _, calls = combine(node, [{"hex": "ff" * 80_000}] * 3, ok(ids=[7, 8, 9]))
    equal(outcomes(calls), [7, 8, 9])


@rule("Combine adds", "The traceparent of a large message stays in JSON", unsupported=("Python", "TypeScript"))
def large_traced(node):
    """The other clients use the header for every add that travels alone."""
    node.on(ADD, ok(ids=[7]))
    entry = {"message": "m" * 2000, "traceparent": TRACE}
    equal(outcomes(start(node.connect(asynchronous=True), entry)), [7])
    sent = node.wait(ADD)
    equal((entries_of(sent), sent.headers.get("traceparent")), ([entry], None))


@rule("Combine adds", "A request with a caller's own key is not automatic")
def own_keys(node):
    _, calls = combine(node, [1, 2, {"message": "3", "key": "c"}, {"message": "4", "key": "d"}], accept_entries)
    equal(outcomes(calls), [1, 2, 3, 4])
    keyed = node.seen(ADD, lambda add: 4 in messages(add))[0]
    equal(([entry["key"] for entry in entries_of(keyed)[-2:]], "automatic" in keyed.sequence), (["c", "d"], False))


@rule("Combine adds", "Adds with and without their own key share requests of at most 16 entries")
def mixed_keys(node):
    _, calls = combine(node, [{"message": str(n), "key": f"k{n}"} if n % 2 else n for n in range(1, 65)], accept_entries)
    equal(outcomes(calls), list(range(1, 65)))
    assert 8 <= max(len(entries_of(add)) for add in node.seen(ADD)) <= 16
    equal([add for add in node.seen(ADD) if "automatic" in add.sequence and any(n % 2 for n in messages(add))], [])


@rule("Combine adds", "A request has at most 1,000 entries and 1 MiB")
def bounds(node):
    _, calls = combine(node, [*range(1, 1101), *({"message": " " * 400_000 + str(number)} for number in range(1101, 1104))], accept_entries)
    equal(outcomes(calls), list(range(1, 1104)))
    assert 100 < max(len(entries_of(add)) for add in node.seen(ADD)) <= 1000 and max(len(add.body) for add in node.seen(ADD)) < 1 << 20


@rule("Combine adds", "A refused request is split, so that only the add at fault fails or waits", {
    "invalid entry": (refuse("bad_argument"), "bad_argument"), "full queue": (refuse("limit", 5, retry_after=1), 2)}, timing=True)
def split(node, case):
    def is_at_fault(add):
        return 2 in messages(add) and (case[1] != 2 or len(node.distinct(ADD, "number", body=add.body)) < 2 or len(messages(add)) > 1)

    _, calls = combine(node, [1, 2, 3], when(is_at_fault, case[0], accept_entries))
    equal(outcomes(calls), [1, case[1], 3])


@rule("Combine adds", "A request keeps its number until its outcome is committed", {
    "overload": [drop, refuse("limit", retry_after=1)], "no quorum": [drop, *[refuse("no_quorum")] * 3], "success without ids": [ok(other=1)]})
def retried(node, failures):
    _, calls = combine(node, [1, 2], *failures, accept_entries)
    equal((outcomes(calls), node.distinct(ADD, "sequence")), ([1, 2], ["1 0 0 automatic", "2 1 0 automatic"]))


@rule("Combine adds", "A request that has stopped its node is neither split nor retried")
def internal_error(node):
    _, calls = combine(node, [1, 2], refuse("internal_error"), accept_entries)
    equal(outcomes(calls), ["internal_error"] * 2)


@rule("Combine adds", "Adds outlast a lost quorum")
def lost_quorum(node):
    equal(outcomes(combine(node, [1, 2, 3], *[refuse("no_quorum")] * 3, accept_entries)[1]), [1, 2, 3])


@rule("Combine adds", "The entries of a request with an unknown outcome are never sent under new keys")
def in_doubt(node):
    _, calls = combine(node, [1, 2], drop, refuse("bad_argument"))
    equal(outcomes(calls), ["indeterminate"] * 2)
    first, *later = node.seen(ADD, lambda add: messages(add) != [0])
    for add in later:
        keys = [entry.get("key") or f"{add.idempotency_key}/{place}" for place, entry in enumerate(entries_of(add))]
        equal((keys, add.number == first.number or bool(add.resent_after)), ([f"{first.idempotency_key}/{number - 1}" for number in messages(add)], True))


@rule("Resend a write in a later session", "Combined adds are resent with their keys, and a refusal spares later adds", {
    "accepted": (accept_entries, [1, 2]), "forgotten keys": (refuse("indeterminate", 9), ["indeterminate"] * 2),
    "narrowed token": (refuse("not_allowed"), ["indeterminate"] * 2)})
def resent(node, case):
    client, calls = combine(node, [1, 2], when(lambda add: add.handle == "h1", hold, when(lambda add: add.resent_after, case[0], accept_entries)))
    first = node.wait(ADD, number=2)
    calls += start(client, 3)
    node.end_session("h1")
    equal(outcomes(calls), [*case[1], 3])
    for add in node.seen(ADD, lambda add: messages(add) != [3], handle="h2"):
        keys = [entry.get("key") or f"{add.idempotency_key}/{place}" for place, entry in enumerate(entries_of(add))]
        equal((keys, add.resent_after, "automatic" in add.sequence), ([f"{first.idempotency_key}/{number - 1}" for number in messages(add)], "10", False))


@rule("Combine adds", "A cancellation affects only its own add")
def cancelled(node):
    client, sent = combine(node, [1, 2], hold)
    node.wait(ADD, number=2)
    unsent = start(client, 3, 4)
    for call in (sent[0], unsent[0]):
        client.abort(call=call.number)
        equal(call.outcome(), "cancelled")
    client.get(key="k")
    node.on(ADD, accept_entries)
    equal((sent[1].take(), unsent[1].take(), messages(node.seen(ADD)[-1])), (2, 4, [4]))


@rule("Combine adds", "A request whose callers have all left does not block later adds")
def deserted(node):
    client, calls = combine(node, [1, 2], when(lambda add: 1 in messages(add), hold, accept_entries))
    node.wait(ADD, number=2)
    for call in calls:
        client.abort(call=call.number)
    equal((outcomes(calls), client.add(name="q", message="3")), (["cancelled"] * 2, 3))
    equal(node.seen(ADD)[-1].sequence, "3 2 2 automatic")


@rule("Combine adds", "Closing the client fails sent and unsent adds differently")
def closing(node):
    client, sent = combine(node, [1, 2], hold)
    node.wait(ADD, number=2)
    unsent = start(client, 3, 4)
    client.close()
    equal((outcomes(sent), set(outcomes(unsent)) <= set(CLOSED)), (["indeterminate"] * 2, True))


@rule("Combine adds", "Adds that reach no node have had no effect", timing=True)
def unreachable(node):
    client = node.connect(asynchronous=True, timeout=3, start_offline=True)
    client.put(key="k", value="")
    node.stop()
    equal(set(outcomes(start(client, 1, 2, 3))) - set(NO_EFFECT), set())
