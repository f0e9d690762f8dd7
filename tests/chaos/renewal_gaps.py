"""Reports and checks the notes of session_load.py. Times are in nanoseconds.

A gap lasts from the sending of a confirmed renewal, from which the client counts its lease, until the next confirmation arrives. A span
is the time of one fault.
"""

import itertools
from collections.abc import Iterator
from typing import Any

from checks import by, named

Record = dict[str, Any]

SECOND = 1_000_000_000
TTL = 15 * SECOND  # This is the clients' default.
PERIOD = TTL // 3  # A client renews its session this often.
ATTEMPT = 2 * SECOND  # A client waits this long for a silent node.
SERIAL = ("off", "mute", "deaf", "stop")  # `rack.py --serial` draws these faults.


def length(interval: Record) -> int:
    return interval["to"] - interval["from"]


def overlapping(gap: Record, spans: list[Record]) -> list[Record]:
    return [span for span in spans if span["from"] < gap["to"] and gap["from"] < span["to"]]


def longest_outage(gap: Record, notes: list[Record]) -> Record:
    """Returns the longest interval within the gap in which no node had a quorum."""
    confirmed = (read["at"] for read in named(notes, "quorum") if gap["from"] < read["at"] < gap["to"])
    return max(({"from": a, "to": b} for a, b in itertools.pairwise([gap["from"], *sorted(confirmed), gap["to"]])), key=length)


def interruption(gap: Record, notes: list[Record]) -> int:
    """Returns the time that counts towards the guarantee. It includes an attempt at a silent node that has led into the outage."""
    outage = longest_outage(gap, notes)
    return min(max(outage["from"] - gap["from"] - PERIOD, 0), ATTEMPT) + length(outage) + gap["stalled"]


def avoidable_losses(notes: list[Record], spans: list[Record]) -> Iterator[Record]:
    """Yields the losses that "Failover" in docs/services/client-sessions.md rules out, if only one node at a time has failed."""
    for gap in named(notes, "gap"):
        faults = overlapping(gap, spans)
        is_serial = (all(span["kind"] in SERIAL and len(span["nodes"]) == 1 for span in faults)
                     and all(a["to"] <= b["from"] for a, b in itertools.pairwise(faults)))
        if gap["lost"] and is_serial and interruption(gap, notes) <= TTL // 2:
            yield gap


def report(notes: list[Record], spans: list[Record], began: int) -> Iterator[str]:
    """Yields a line for each client's longest gap, and for any other above two thirds of the TTL. Times count from `began`."""
    def between(interval: Record) -> str:
        return f"{(interval['from'] - began) / SECOND:.1f} to {(interval['to'] - began) / SECOND:.1f}"

    yield f"the longest times between confirmed renewals, with a TTL of {TTL // SECOND} s (* is above two thirds of it):"
    for (client,), gaps in sorted(by(named(notes, "gap"), "client").items()):
        longest = max(gaps, key=length)
        for gap in gaps:
            if (is_long := length(gap) > TTL * 2 // 3) or gap is longest:
                faults = ", ".join(f"{span['kind']} {' '.join(span['nodes'])} ({between(span)})" for span in overlapping(gap, spans))
                yield (f"{'*' if is_long else ' '} {client:<21}{length(gap) / SECOND:5.1f} s{' and lost' if gap['lost'] else ''} ({between(gap)}); "
                       f"no quorum for {length(longest_outage(gap, notes)) / SECOND:.1f} s; "
                       f"stalled for {gap['stalled'] / SECOND:.1f} s; {faults or 'no fault'}")
