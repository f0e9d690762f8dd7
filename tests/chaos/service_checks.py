"""Checks the notes of service_load.py and service_host.cpp. Each check yields its violations. Times are in nanoseconds."""

import bisect
import collections
import itertools

from checks import by, fences_not_rising, named, overlapping_holds

MS = 1_000_000
# service_host.cpp has the same values.
ACCOUNTS = 8
DELAY = 1_000 * MS  # of the lock "delayed"
BREAK_NOTICE = 20_000 * MS  # This is longer than any fault lasts.

STAGES = ("withdraw", "clear", "deposit")  # Each stage of the pipeline has a queue and a journal of this name.
FEE = 1


def receipts(notes):
    return {name for final in named(notes, "final") for name in final["receipts"]}


def unbalanced_reads(notes):
    return (read for read in named(notes, "balances") if sum(read["balances"].values()) != 0)


def stale_reads(notes):
    done = sorted(named(notes, "transfer"), key=lambda t: t["at"])
    newest = list(itertools.accumulate((t["revision"] for t in done), max, initial=0))
    return (read for read in named(notes, "balances") if read["revision"] < newest[bisect.bisect_left(done, read["call"], key=lambda t: t["at"])])


def untrue_outcomes(attempts, happened):
    for (name,), tries in by(attempts, "id").items():
        outcomes = {t["outcome"] for t in tries}
        if outcomes == {"refused"} if name in happened else "done" in outcomes:
            yield tries


def untrue_transfers(notes):
    return untrue_outcomes(named(notes, "transfer"), receipts(notes))


def lost_updates(notes):
    expected, applied = collections.Counter(), receipts(notes)
    for transfer in named(notes, "transfer"):
        expected.update(transfer["moves"] if transfer["id"] in applied else {})
    return ((final["balances"], expected) for final in named(notes, "final") if collections.Counter(final["balances"]) != expected)


def watch_gaps(notes):
    return (change for change in named(notes, "watched") if change["value"] != change["before"] + 1)


def untrue_adds(notes):
    return untrue_outcomes(named(notes, "add"), {d["id"] for d in named(notes, "delivery")})


def duplicate_entries(notes):
    return (same for same in by(named(notes, "delivery"), "id").values() if len({d["entry"] for d in same}) > 1)


def overlapping_deliveries(notes):
    return overlapping_holds([dict(d, what="hold") for d in named(notes, "delivery")])


def reordered_groups(notes):
    """Only first deliveries count, because an entry that is retried from the dead-letter list has lost its position."""
    for group in by(named(notes, "delivery"), "key").values():
        first = [min(same, key=lambda d: d["fence"]) for same in by(group, "entry").values()]
        yield from ((a, b) for a, b in itertools.pairwise(sorted(first, key=lambda d: d["fence"])) if a["entry"] > b["entry"])


def falling_fences(notes):
    return fences_not_rising([], notes)


def skipped_delays(notes):
    holds = sorted((h for h in named(notes, "hold") if h["key"] == "delayed"), key=lambda h: h["fence"])
    return ((a, b) for a, b in itertools.pairwise(holds) if not a["released"] and a["from"] < a["to"] and b["from"] < a["to"] + DELAY)


def unnoticed_breaks(notes):
    return (b for b in named(notes, "break") if b["to"] > b["at"] + BREAK_NOTICE)


def writes_after_breaks(notes):
    return (b for b in named(notes, "break") if b["write"] == "done")


def started_payments(notes):
    return {name for settled in named(notes, "settled") for name in settled["payments"]}


def untrue_payments(notes):
    return untrue_outcomes(named(notes, "payment"), started_payments(notes))


def inexact_balances(notes):
    expected, started = collections.Counter(), started_payments(notes)
    for payment in named(notes, "payment"):
        if payment["id"] in started:
            expected.update({payment["payer"]: -payment["amount"], payment["payee"]: payment["amount"] - FEE, "fees": FEE})
    return ((settled["balances"], expected) for settled in named(notes, "settled") if collections.Counter(settled["balances"]) != expected)


def inexact_journals(notes):
    for settled, stage in itertools.product(named(notes, "settled"), STAGES):
        surplus = collections.Counter(settled["journals"][stage])
        surplus.subtract(settled["payments"])
        yield from ({"stage": stage, "payment": name, "surplus": count} for name, count in surplus.items() if count)


def inexact_totals(notes):
    return ((stage, totals, len(settled["payments"])) for settled in named(notes, "settled") for stage, totals in settled["totals"].items()
            if not totals["added"] == totals["done"] == len(settled["payments"]))


def missing_timeouts(notes):
    return (settled["totals"] for settled in named(notes, "settled") if not any(totals["timed_out"] for totals in settled["totals"].values()))


def idle_workloads(notes):
    seen = {n["key"] if n["what"] == "hold" else n["what"] for n in notes if n.get("outcome", "done") == "done"}
    return {"balances", "transfer", "watched", "add", "delivery", "plain", "lead", "delayed", "break", "final", "payment", "fenced", "settled"} - seen


CHECKS = {
    unbalanced_reads: "no read sees half a transaction",
    stale_reads: "a read sees every acknowledged transaction",
    untrue_transfers: "acknowledged transactions are applied, and refused ones are not",
    lost_updates: "the final balances follow from the applied transactions",
    watch_gaps: "a watch delivers each change once and in order",
    untrue_adds: "acknowledged queue entries are delivered, and refused ones are not",
    duplicate_entries: "an idempotency key adds one entry",
    overlapping_deliveries: "a group has one worker at a time",
    reordered_groups: "a group's entries begin in order",
    overlapping_holds: "HTTP and asynchronous holders and leaders never overlap",
    falling_fences: "their fencing tokens rise",
    skipped_delays: "a lock that was not released is delayed",
    unnoticed_breaks: "the holder of a broken lock is notified",
    writes_after_breaks: "a broken lock fences off its holder's writes",
    untrue_payments: "acknowledged payments enter the pipeline, and refused ones do not",
    inexact_balances: "the pipeline ends with exact balances",
    inexact_journals: "each stage's journal has each payment exactly once",
    inexact_totals: "each stage's queue has added and completed one entry per payment",
    missing_timeouts: "slow handlers have timed out",
    idle_workloads: "every workload has run",
}
