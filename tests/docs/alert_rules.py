#!/usr/bin/env python3
"""Evaluates docs/monitoring/alerts.yml with `promtool test rules`. Each scenario lists all alerts that must be firing."""

import dataclasses
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

RULES = pathlib.Path(__file__).resolve().parents[2] / "docs/monitoring/alerts.yml"
MINUTES = 12  # A scenario's change happens after two minutes.
HEALTHY = {"up": 1, "coterie_node_starts": 1, "coterie_quorum": 1, "coterie_voters": 3, "coterie_may_fail": 1, "coterie_raft_elections_won_total": 1}
STALE = "stale"
# The rules must treat a code that they do not know, such as `future`, by its severity.
KINDS = {"no_quorum": ("critical", "node"), "sole_voter_down": ("critical", "node"), "future": ("critical", "node"),
         "member_unreachable": ("warning", "node"), "disk_full": ("warning", "node"), "dead_letters": ("warning", "queue"),
         "unencrypted": ("warning", "cluster"), "only_copy": ("warning", "node"), "queue_paused": ("notice", "queue"),
         "journal_lag": ("warning", "node"), "instance_journal_lag": ("warning", "application"), "stopped_instance_lag": ("notice", "application")}


@dataclasses.dataclass
class Scenario:
    name: str
    alerts: list[str]  # Each is "NAME SEVERITY [LABEL=VALUE]...".
    changes: dict[str, dict[str, object]] = dataclasses.field(default_factory=dict)  # The new values of series, by node. A list has one per minute.
    down: str = ""  # These nodes cannot be scraped.
    removed: str = ""  # These nodes are no longer scrape targets.
    clusters: dict[str, str] = dataclasses.field(default_factory=lambda: {"shop": "abc"})


def node_down(nodes: str) -> list[str]:
    return [f"CoterieNodeDown warning instance={node} job=coterie" for node in nodes]


def condition(code: str, *subjects: str, during: list[int] | None = None) -> dict[str, object]:
    """Returns the series of a condition. `during` is 1 in its minutes."""
    severity, subject_type = KINDS[code]
    labels, minutes = f'code="{code}",severity="{severity}"', during or [1] * MINUTES
    named = {f'coterie_condition_subjects{{{labels},subject_type="{subject_type}"' + (f',subject="{subject}"}}' if subject else "}"):
             [present or STALE for present in minutes] for subject in subjects}
    return {f"coterie_conditions{{{labels}}}": [present * len(subjects) for present in minutes], **named}


def without_quorum(node: str, missing: str) -> dict[str, object]:
    return {"coterie_quorum": 0, "coterie_may_fail": STALE, **condition("no_quorum", node), **condition("member_unreachable", *missing)}


def about(code: str, *subjects: str, alert: str = "") -> list[str]:
    severity, subject_type = KINDS[code]
    alert = alert or ("CoterieCriticalCondition critical" if severity == "critical" else "CoterieCondition warning")
    return [f"{alert} cluster=shop code={code} subject_type={subject_type}" + (f" subject={subject}" if subject else "") for subject in subjects]


def token(name: str, *, lifetime_days: float, days_left: float) -> dict[str, object]:
    """The scenarios begin at the Unix time 0."""
    return {f'coterie_token_expiry_timestamp_seconds{{token="{name}"}}': round(days_left * 86400),
            f'coterie_token_lifetime_seconds{{token="{name}"}}': round(lifetime_days * 86400)}


ISOLATED = "CoterieNodeIsolated warning cluster=shop instance=c node=c"
FLAPPING = "CoterieNodeFlapping warning instance=a job=coterie"
RECURRING = "CoterieRecurringCondition warning"
MISS_C = {node: condition("member_unreachable", "c") for node in "ab"}
THRICE, TWICE = [1, 1, 0] * 3 + [0] * 3, [1, 1, 0] * 2 + [0] * 6
TWO_CLUSTERS = {"shop": "abc", "bank": "xyz"}
SCENARIOS = [
    Scenario("a healthy cluster", []),
    Scenario("one node is down", [*node_down("a"), "CoterieNoneMayFail warning cluster=shop"],
             {node: {"coterie_may_fail": 0} for node in "bc"}, down="a"),
    Scenario("two nodes are down", [*node_down("ab"), *about("no_quorum", "c"), *about("member_unreachable", *"ab")],
             {"c": without_quorum("c", "ab")}, down="ab"),
    Scenario("another cluster has a quorum", [*node_down("ab"), *about("no_quorum", "c"), *about("member_unreachable", *"ab")],
             {"c": without_quorum("c", "ab")}, down="ab", clusters=TWO_CLUSTERS),
    Scenario("a follower is isolated", [ISOLATED, *about("member_unreachable", "c")], {**MISS_C, "c": without_quorum("c", "ab")}),
    Scenario("a node is isolated from the only voter", [ISOLATED, *about("member_unreachable", "c")],
             {**MISS_C, "c": without_quorum("c", "a") | condition("sole_voter_down", "a")}),
    Scenario("an isolated node has faults of its own", [ISOLATED, *about("future", "c"), *about("disk_full", "c")],
             {"c": without_quorum("c", "ab") | condition("future", "c") | condition("disk_full", "c")}),
    Scenario("all nodes are down", [*node_down("abc"), "CoterieAllNodesDown critical cluster=shop"], down="abc"),
    Scenario("all targets have disappeared", ["CoterieAllNodesDown critical"], removed="abc"),
    Scenario("one of two clusters is down", [*node_down("xyz"), "CoterieAllNodesDown critical cluster=bank"], down="xyz", clusters=TWO_CLUSTERS),
    Scenario("one of two clusters is decommissioned", [], removed="xyz", clusters=TWO_CLUSTERS),
    Scenario("journal consumers are behind", [*about("journal_lag", "b"), *about("instance_journal_lag", "shop")],
             {node: condition("journal_lag", "b") | condition("instance_journal_lag", "shop") | condition("stopped_instance_lag", "crm")
              for node in "abc"}),
    Scenario("one disk has the only copy", ["CoterieOnlyCopy warning cluster=shop"],
             {"a": condition("only_copy", "a") | {"coterie_only_copy_since_timestamp_seconds": 100}, "b": {"coterie_only_copy_since_timestamp_seconds": 0}}),
    Scenario("a notice", [], {node: condition("queue_paused", "mail") for node in "abc"}),
    Scenario("a warning on every node", about("dead_letters", "mail", "sms"), {node: condition("dead_letters", "mail", "sms") for node in "abc"}),
    Scenario("a warning without a subject", about("unencrypted", ""), {node: condition("unencrypted", "") for node in "abc"}),
    Scenario("a link fails three times", about("member_unreachable", "c", alert=RECURRING),
             {node: condition("member_unreachable", "c", during=THRICE) for node in "ab"}),
    Scenario("a link fails twice", [], {node: condition("member_unreachable", "c", during=TWICE) for node in "ab"}),
    Scenario("a notice recurs", [], {"a": condition("queue_paused", "mail", during=THRICE)}),
    Scenario("three nodes fail in turn", [],
             {node: condition("member_unreachable", missing, during=([0] * 3 * turn + [1] + [0] * MINUTES)[:MINUTES])
              for turn, (node, missing) in enumerate(zip("abc", "bca"))}),
    Scenario("a node crashes between scrapes", [FLAPPING], {"a": {"coterie_node_starts": [2, 3] + [4] * MINUTES}}),
    Scenario("a node is down three times", [FLAPPING], {"a": {"up": [0, 1] * 3 + [1] * MINUTES}}),
    Scenario("every node restarts twice", [], {node: {"coterie_node_starts": [2] + [3] * MINUTES, "up": [0, 1] * 2 + [1] * MINUTES} for node in "abc"}),
    Scenario("long-lived tokens are in their last third, or have expired",
             [f"CoterieTokenExpiry warning cluster=shop token={name}" for name in ("eight", "year", "over")],
             {node: token("eight", lifetime_days=8, days_left=2) | token("year", lifetime_days=365, days_left=29)
              | token("over", lifetime_days=90, days_left=-1) for node in "abc"}),
    Scenario("long-lived tokens have time left", [],
             {"a": token("eight", lifetime_days=8, days_left=3) | token("year", lifetime_days=365, days_left=31)}),
    Scenario("short-lived tokens expire", [],
             {"a": token("week", lifetime_days=7.001, days_left=1) | token("hour", lifetime_days=1 / 24, days_left=0)}),
    Scenario("one election", [], {"a": {"coterie_raft_elections_won_total": [1] * 4 + [2] * MINUTES}}),
    Scenario("three elections, and a missed scrape", [], {node: {"coterie_raft_elections_won_total": ["_"] + [1] * 3 + [2] * MINUTES} for node in "abc"}),
    Scenario("many elections", ["CoterieLeaderChanges warning cluster=shop"],
             {node: {"coterie_raft_elections_won_total": [1] * 4 + [3] * MINUTES} for node in "ab"}),
]


def series_of(scenario: Scenario, cluster: str, node: str) -> list[dict[str, str]]:
    before: dict[str, object] = {**HEALTHY, f'coterie_node_info{{cluster="{cluster}",node="{node}"}}': 1}
    after = {**before, **scenario.changes.get(node, {})}
    if node in scenario.down + scenario.removed:
        after = {**dict.fromkeys(before, STALE), "up": 0 if node in scenario.down else STALE}
    all_series = []
    for selector, value in after.items():
        name, _, labels = selector.removesuffix("}").partition("{")
        values = [before.get(selector, "_")] * 2 + (value if isinstance(value, list) else [STALE] if value == STALE else [value] * MINUTES)
        all_series.append({"series": f'{name}{{job="coterie",instance="{node}",{labels}}}', "values": " ".join(map(str, values))})
    return all_series


def sample_of(alert: str) -> dict[str, object]:
    name, severity, *labels = alert.split()
    pairs = [("alertname", name), ("alertstate", "firing"), ("severity", severity), *(label.split("=") for label in labels)]
    return {"labels": "ALERTS{" + ",".join(f'{key}="{value}"' for key, value in pairs) + "}", "value": 1}


def test_of(scenario: Scenario) -> dict[str, object]:
    return {
        "name": scenario.name,
        "interval": "1m",
        "input_series": [s for cluster, nodes in scenario.clusters.items() for node in nodes for s in series_of(scenario, cluster, node)],
        "promql_expr_test": [
            {"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{MINUTES}m", "exp_samples": [sample_of(a) for a in scenario.alerts]}],
    }


def main() -> int:
    untested = set(re.findall(r"- alert: (\w+)", RULES.read_text())) - {alert.split()[0] for s in SCENARIOS for alert in s.alerts}
    if untested:
        print(f"no scenario fires {', '.join(sorted(untested))}")
        return 1
    if not shutil.which("promtool"):
        print("promtool is not installed")
        return 77
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": [test_of(s) for s in SCENARIOS]}, file)
        file.flush()
        return subprocess.run(["promtool", "test", "rules", file.name]).returncode


if __name__ == "__main__":
    sys.exit(main())
