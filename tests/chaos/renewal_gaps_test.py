#!/usr/bin/env python3
"""Checks which lost sessions the rack reports as failures, and that its serial faults never overlap."""

import itertools
import os
import pathlib
import sys

os.environ.setdefault("COTERIE", "")
sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

from faults import draw_serial  # noqa: E402
from nodes import check, finish  # noqa: E402
from renewal_gaps import SECOND, SERIAL, Record, avoidable_losses, report  # noqa: E402


def span(kind: str, nodes: str, begin: int, end: int) -> Record:
    return {"kind": kind, "nodes": list(nodes), "from": begin * SECOND, "to": end * SECOND}


def notes(outage: int = 7, lost: bool = True, stalled: int = 0, begin: int = 15) -> list[Record]:
    """Returns a gap from 10 s to 24 s, whose renewal is due at 15 s."""
    return [{"what": "gap", "client": "one", "lost": lost, "stalled": stalled * SECOND, "from": 10 * SECOND, "to": 24 * SECOND},
            *({"what": "quorum", "at": at * SECOND} for at in range(30) if not begin < at < begin + outage)]


IN_TURN = [span("off", "a", 0, 11), span("mute", "b", 15, 23)]
CASES = {
    "a loss under faults of one node at a time fails": (notes(), IN_TURN, True),
    "a loss without a fault fails": (notes(), [], True),
    "earlier faults do not excuse a loss": (notes(), [span("kill_all", "abc", 0, 1), IN_TURN[1]], True),
    "a long gap alone does not fail": (notes(lost=False), IN_TURN, False),
    "an outage above half of the TTL excuses a loss": (notes(outage=8), IN_TURN, False),
    "an attempt just before the outage counts with it": (notes(outage=6, begin=17), IN_TURN, False),
    "a short outage does not excuse a loss, however late it is": (notes(outage=2, begin=22), IN_TURN, True),
    "a pause of the client counts like an outage": (notes(stalled=1), IN_TURN, False),
    "overlapping faults excuse a loss": (notes(), [span("off", "a", 0, 16), IN_TURN[1]], False),
    "a fault of two nodes excuses a loss": (notes(), [span("stop", "ab", 15, 23)], False),
    "packet loss excuses a loss": (notes(), [span("lossy", "a", 15, 23)], False),
}
for title, (noted, spans, fails) in CASES.items():
    check(title, any(avoidable_losses(noted, spans)) == fails)

line = list(report(notes(), IN_TURN, 0))[-1]
check("the report marks a long gap, and names its outage and its faults",
      line.startswith("* one") and all(part in line for part in ("14.0 s and lost", "no quorum for 7.0 s", "off a (0.0 to 11.0), mute b")), line)

drawn = draw_serial(7, 600, set(SERIAL))
check("serial faults have every kind, and never overlap",
      {f["kind"] for f in drawn} == set(SERIAL) and all(a["at"] + a["for"] < b["at"] for a, b in itertools.pairwise(drawn)), drawn)
finish()
