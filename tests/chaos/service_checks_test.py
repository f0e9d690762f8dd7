#!/usr/bin/env python3
"""A correct history passes all of service_checks.py, and each planted bug fails exactly the check that is meant for it."""

import os
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))
os.environ.setdefault("COTERIE", "")  # No node is started here.

from nodes import check, finish  # noqa: E402
from service_checks import BREAK_NOTICE, CHECKS, DELAY, STAGES  # noqa: E402


def span(what, key, fence, start, **more):
    return {"what": what, "key": key, "fence": fence, "from": start, "to": start + 10, "released": False, **more}


JOURNALS = dict.fromkeys(STAGES, ["p2", "p1"])
TOTALS = {"added": 2, "done": 2, "timed_out": 1}
RIGHT = {
    "paid": {"what": "transfer", "id": "t1", "moves": {"x": 5, "y": -5}, "outcome": "done", "at": 10, "revision": 7},
    "unpaid": {"what": "transfer", "id": "t2", "moves": {"x": 1, "y": -1}, "outcome": "unknown", "at": 12, "revision": 0},
    "unanswered": {"what": "transfer", "id": "t3", "moves": {"x": 2, "y": -2}, "outcome": "unknown", "at": 30, "revision": 0},
    "early read": {"what": "balances", "call": 9, "revision": 6, "balances": {}},
    "read": {"what": "balances", "call": 20, "revision": 7, "balances": {"x": 5, "y": -5}},
    "final": {"what": "final", "receipts": ["t1", "t3"], "balances": {"x": 7, "y": -7}},
    "watched": {"what": "watched", "before": 1, "value": 2},
    "add": {"what": "add", "id": "e1", "outcome": "done"},
    "second add": {"what": "add", "id": "e2", "outcome": "unknown"},
    "refused add": {"what": "add", "id": "e3", "outcome": "refused"},
    "delivery": span("delivery", "g", 1, 0, id="e1", entry=1),
    "redelivery": span("delivery", "g", 2, 20, id="e1", entry=1),
    "next delivery": span("delivery", "g", 3, 40, id="e2", entry=5),
    "hold": span("hold", "plain", 1, 0),
    "term": span("hold", "lead", 1, 0),
    "next term": span("hold", "lead", 2, 10),
    "abandoned": span("hold", "delayed", 1, 0),
    "released": span("hold", "delayed", 2, 10 + DELAY, released=True),
    "prompt": span("hold", "delayed", 3, 20 + DELAY),
    "break": {"what": "break", "at": 5, "to": 50, "write": "refused"},
    "payment": {"what": "payment", "id": "p1", "payer": "x", "payee": "y", "amount": 10, "outcome": "done"},
    "unanswered payment": {"what": "payment", "id": "p2", "payer": "y", "payee": "x", "amount": 4, "outcome": "unknown"},
    "lost payment": {"what": "payment", "id": "p3", "payer": "x", "payee": "y", "amount": 7, "outcome": "unknown"},
    "fenced": {"what": "fenced"},
    "settled": {"what": "settled", "payments": ["p1", "p2"], "balances": {"x": -7, "y": 5, "fees": 2, "escrow": 0}, "journals": JOURNALS,
                "totals": dict.fromkeys(STAGES, TOTALS)},
}
BUGS = [
    ("unbalanced_reads", "read", {"balances": {"x": 5}}),
    ("stale_reads", "read", {"revision": 6}),
    ("untrue_transfers", "unpaid", {"outcome": "done"}),
    ("untrue_transfers", "unanswered", {"outcome": "refused"}),
    ("lost_updates", "final", {"balances": {"x": 2, "y": -2}}),
    ("watch_gaps", "watched", {"value": 3}),
    ("watch_gaps", "watched", {"value": 1}),
    ("untrue_adds", "refused add", {"outcome": "done"}),
    ("untrue_adds", "second add", {"outcome": "refused"}),
    ("duplicate_entries", "redelivery", {"entry": 2}),
    ("overlapping_deliveries", "redelivery", {"from": 9}),
    ("reordered_groups", "next delivery", {"entry": 0}),
    ("overlapping_holds", "next term", {"from": 9}),
    ("falling_fences", "next term", {"fence": 1}),
    ("skipped_delays", "released", {"from": 9 + DELAY}),
    ("unnoticed_breaks", "break", {"to": 6 + BREAK_NOTICE}),
    ("writes_after_breaks", "break", {"write": "done"}),
    ("untrue_payments", "lost payment", {"outcome": "done"}),
    ("untrue_payments", "unanswered payment", {"outcome": "refused"}),
    ("inexact_balances", "settled", {"balances": {"x": -17, "y": 5, "fees": 2, "escrow": 10}}),
    ("inexact_journals", "settled", {"journals": {**JOURNALS, "clear": ["p1", "p2", "p1"]}}),
    ("inexact_journals", "settled", {"journals": {**JOURNALS, "deposit": ["p1"]}}),
    ("inexact_totals", "settled", {"totals": {"clear": {**TOTALS, "done": 3}}}),
    ("missing_timeouts", "settled", {"totals": {"clear": {**TOTALS, "timed_out": 0}}}),
    ("idle_workloads", "hold", {"key": "other"}),
]


def failing(notes):
    return [find.__name__ for find in CHECKS if list(find(list(notes.values())))]


check("a correct history passes", not failing(RIGHT), failing(RIGHT))
for expected, name, change in BUGS:
    found = failing({**RIGHT, name: {**RIGHT[name], **change}})
    check(f"{expected} finds {name} with {change}", found == [expected], found)
check("each check has a planted bug", {bug[0] for bug in BUGS} == {find.__name__ for find in CHECKS})
finish()
