#!/usr/bin/env python3
"""A job's definition in the CLI and over HTTP: reading it, adding it again, and restoring it.

usage: COTERIE=path/to/coterie job_definitions.py
"""

import json
import shlex
from datetime import datetime, timezone

from api import door
from nodes import check, cluster, eventually, finish, same, workspace

BOUNDS = {"begin": "2100-01-01T00:00:00.001Z", "end": "2110-01-01T00:00:00Z", "except": ["12-24", "2101-03-01"]}
SCHEDULES = [
    {"cron": "0 0 3 ? * MON", "zone": "Asia/Tokyo", "dst_gap": "at_transition", "dst_overlap": "both", **BOUNDS},
    {"every_ms": 90_500, **BOUNDS}, {"at": "2100-01-01T00:00:00Z"}, {"after": "first"}, {"immediately": True}]
OPTIONS = {
    "runner": "-nobody", "tags": {"disk": "it's big"}, "on_misfire": "fire_all", "on_overlap": "queue_one", "rerun_if_lost": True,
    "jitter_ms": 1, "retries": 3, "retry_pause_ms": 0, "keep_ms": 3_600_000, "on_failure": "alarm",
    "params": {"a=b": "c", "digits": "42", "lines": "a\nb", "list": [1, "x"], "n": 2**63 - 1, "on": True, "text": "$a 'b'", "whole": 1.0}}


def round_trips(c: cluster) -> None:
    api = door(c.folder / "a/api.sock")
    for schedule in SCHEDULES:
        kind, sent = next(iter(schedule)), {**OPTIONS, **schedule}
        api("PUT", "jobs/j", sent)
        read = api("GET", "jobs/j").body["definition"]
        same(f"{kind}: HTTP and the CLI show the definition", (read, c.json("a", "job", "show", "j")["definition"]), (sent, sent))
        check(f"{kind}: sending it back changes nothing", not api("PUT", "jobs/j", read).body["changed"])
        words = shlex.split(c.must("a", "job", "show", "j").splitlines()[-1])
        check(f"{kind}: nor does the command that job show prints", not c.json("a", *words[1:], "--replace")["changed"], words)
    api("DELETE", "jobs/j")


def differences(c: cluster) -> None:
    add = ["job", "add", "purge", "--runner", "r"]
    c.must("a", *add, "--cron", "0 3 1 1 *", "--param", "days=1")
    check("an equal job is accepted", "(as before)" in c.must("a", *add, "--cron", "0 3 1 1 *", "--param", "days=1"))
    changed = [*add, "--cron", "0 4 1 1 *", "--params", '{"days": 1.0}', "--retries", "2"]
    status, _, error = c.run("a", *changed)
    check("a different one fails", status == 1 and "--cron, --param, --retries:" in error and "--replace" in error, error)
    c.must("a", "job", "pause", "purge")
    replaced = c.json("a", *changed, "--replace")
    same("--replace changes it, and keeps the pause", (replaced["version"], replaced["paused"]), (2, True))


def restore(c: cluster) -> None:
    c.must("a", "job", "add", "payout", "--cron", "* * * * * ?", "--zone", "Asia/Tokyo", "--runner", "nobody")
    check("a run is due", eventually(lambda: c.json("a", "job", "show", "payout")["next"] < now()))
    c.must("a", "cluster", "snapshot", c.folder / "saved")
    made = json.loads(c.must("a", "cluster", "restore", c.folder / "saved", "--data", c.folder / "new", "--name", "x", "--json"))
    check("a restore names the job with lost times", made["lost_jobs"] == ["payout"] and "payout" in made["warning"], made)


def now() -> str:
    return datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


with workspace("coterie-definitions-") as folder:
    nodes = cluster(folder, "a")
    try:
        nodes.start("a", "--bootstrap", "single")
        check("a node", nodes.all_ready("a"))
        round_trips(nodes)
        differences(nodes)
        restore(nodes)
    finally:
        nodes.end()
finish()
