#!/usr/bin/env python3
"""Runs a small company's cluster for many days, with its clocks moved ahead, and checks that nothing gets worse.

usage: COTERIE=path/to/coterie CLOCK_SHIM=path/to/libclock_shim.so YEAR_HOST=path/to/year_host run.py [--archive] FIRST_DAY LAST_DAY

The company's routine repeats every ten days. At the end of each such cycle, the test checks that the work was done, that each
retention has removed exactly what was due, and that the replicas are equal. From FIRST_DAY on, it also measures the figures of
figures.py, from which the data that the manual promises to keep is subtracted. A figure is *level* if it meets two rules:

1. It never exceeds its value on the first day by more than its noise plus the stated capacity of the buffers that it includes.
2. Its maximum in the second half of the measured days exceeds that in the first half by no more than its noise. This applies
   only to a run that is long enough for the buffers to fill in each half, as the year is.

In addition, no node may ever use more memory than the production checklist asks for.

With --archive, the company also has a large journal that never changes, between many whose entries expire. In a cycle after FIRST_DAY,
a node must then write less than the archive's size, and its tables must stay below 1.5 times that size. This takes much longer, because
each day's new node receives the archive, and each day's comparison reads it.
"""

import argparse
import contextlib
import json
import pathlib
import re
import sys

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / folder) for folder in ("integration", "clients", "conformance")]

from company import ARCHIVE_MIB, CYCLE, NODES, ORDERS_PER_DAY, RUNS_PER_DAY, Company  # noqa: E402
from expect import equal  # noqa: E402
from figures import ALLOWANCES, DiskUse, Figures, measure  # noqa: E402
from nodes import check, eventually, finish, workspace  # noqa: E402

DAYS_TO_FILL_BUFFERS = 180
NODE_MEMORY_MIB = 256


def days_in(names: list[str]) -> list[int]:
    return sorted({int(found[0]) for name in names if (found := re.search(r"\d+", name))})


def retained(company: Company) -> dict[str, object]:
    """Returns the days from which each service still has data."""
    return {
        "keys": days_in([item["key"] for item in company.get("values", prefix="carts/")["items"]]),
        "journal entries": days_in([entry["message"] for entry in company.get("journals/orders")["items"]]),
        "results": days_in([entry["message"] for entry in company.get("entries/bills", state="completed")["items"]]),
        "jobs": days_in([job["id"] for job in company.get("jobs")["items"]]),
        "members": days_in([member["name"] for member in company.get("members")["items"] if member["state"] != "left"]),
        "instances": days_in([instance["instance"] for instance in company.get("instances", application="web")["items"]]),
        "locks": days_in([lock["name"] for lock in company.get("locks")["items"]]),
        "ephemeral keys": days_in([item["key"] for item in company.get("values", prefix="instances/")["items"]]),
    }


def check_retentions(company: Company) -> None:
    def last(days: int) -> list[int]:
        return list(range(company.day - days + 1, company.day + 1))

    members = [company.day - 3, company.day]  # The first of them crashed 48 hours ago.
    keys = [day for day, age in company.key_ages.items() if company.key_ages[company.day] - age < 3]
    company.await_value(lambda: retained(company), {"keys": keys, "journal entries": last(2), "results": last(1), "jobs": last(7),
                                                    "members": members, "instances": last(1), "locks": last(1), "ephemeral keys": last(1)})


def check_work(company: Company) -> None:
    """The company itself waits for each journal entry, each job's runs and each day's comparison."""
    days, metrics = company.day, company.metrics("a")
    queues = {queue["name"]: (queue["totals"]["done"], queue["aside"], queue["totals"]["failed"] >= days) for queue in company.work_queues()}
    clients = {application.name: (3 * days - days // CYCLE, days // CYCLE, True) for application in company.applications}
    equal(queues, {"bills": (ORDERS_PER_DAY * days, 0, True), **clients})
    succeeded, failed = (metrics[f"coterie_job_runs_{outcome}_total"] for outcome in ("succeeded", "failed"))
    assert succeeded + failed >= sum(RUNS_PER_DAY.values()) * days and failed >= days, f"{succeeded} runs succeeded, and {failed} failed"
    for job, text in (("report", "reported minute"), ("backup", "saved everything")):
        eventually(lambda: company.must("b", "job", "log", job), lambda output: text in output)


def check_replicas(company: Company) -> None:
    def results() -> dict[str, str]:
        members = json.loads(company.run("a", "cluster", "verify", "--json")[1] or "{}").get("members", [])
        return {member["name"]: member["result"] for member in members if member["result"] != "not_compared"}

    living = [*NODES, f"web-{company.day}"]
    equal(eventually(results, lambda compared: len(compared) == len(living)), dict.fromkeys(living, "equal"))
    equal({company.metrics(node)["coterie_replica_differences_total"] for node in NODES}, {0})


def check_disk_use(day: int, use: DiskUse) -> None:
    written = {node: round(use.written_mib(node)) for node in use.folders}
    peaks = {node: round(peak) for node, peak in use.peaks.items()}
    check(f"day {day}: no node has written as much as the archive (MiB: {written})", max(written.values()) < ARCHIVE_MIB)
    check(f"day {day}: no node's tables have held much more than the archive (MiB: {peaks})", max(peaks.values()) < 1.5 * ARCHIVE_MIB)


def rises(history: dict[int, Figures], middle_day: int | None) -> list[str]:
    """Describes the figures of the newest day that are not level."""
    first, today = min(history), max(history)
    found = []
    for (name, subject), value in history[today].items():
        noise, buffers = ALLOWANCES[name]
        limit = history[first][name, subject] + noise + buffers
        if middle_day:
            limit = min(limit, max(figures[name, subject] for day, figures in history.items() if day <= middle_day) + noise)
        if "peak" in name:
            limit = min(limit, NODE_MEMORY_MIB)
        if value > limit:
            found.append(f"{subject} has {value:.0f} instead of at most {limit:.0f} ({name})")
    return found


def print_table(history: dict[int, Figures]) -> None:
    first, last = history[min(history)], history[max(history)]
    print(f"{'figure':<22}{'subject':<12}{f'day {min(history)}':>9}{f'day {max(history)}':>9}{'maximum':>9}")
    for key in sorted(first, key=lambda key: list(ALLOWANCES).index(key[0])):
        print(f"{key[0]:<22}{key[1]:<12}{first[key]:>9.0f}{last[key]:>9.0f}{max(figures[key] for figures in history.values()):>9.0f}")


def live(company: Company, first_day: int, last_day: int, history: dict[int, Figures]) -> None:
    middle_day = (first_day + last_day) // 2 if last_day - first_day >= 2 * DAYS_TO_FILL_BUFFERS else None

    def measure_rises() -> list[str]:
        history[company.day] = measure(company)
        return rises(history, middle_day)

    while company.day < last_day:
        watches_disks = company.has_archive and company.day + CYCLE > first_day
        with contextlib.closing(DiskUse(company)) if watches_disks else contextlib.nullcontext() as disk_use:
            for _ in range(CYCLE):
                company.live_a_day()
        if disk_use:
            check_disk_use(company.day, disk_use)
        check_retentions(company)
        check_work(company)
        check_replicas(company)
        check(f"day {company.day}: the work is done, the retentions have passed, and the replicas are equal", True)
        if company.day >= first_day:
            # Connections and notices can be brief, but a leak stays.
            eventually(measure_rises, lambda found: not found or company.hurry())
            check(f"day {company.day}: all figures are level", True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--archive", action="store_true")
    parser.add_argument("first_day", type=int)
    parser.add_argument("last_day", type=int)
    options = parser.parse_args()
    with workspace() as folder, contextlib.ExitStack() as cleanup:
        history: dict[int, Figures] = {}
        cleanup.callback(lambda: history and print_table(history))
        live(Company(pathlib.Path(folder), cleanup, options.archive), options.first_day, options.last_day, history)
    finish()


if __name__ == "__main__":
    main()
