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
MINUTES = 10  # A scenario's change happens after two minutes.
NO_QUORUM, DEAD_LETTERS, PAUSED = (f'coterie_conditions{{code="{code}",severity="{severity}"}}' for code, severity in (
    ("no_quorum", "critical"), ("dead_letters", "warning"), ("queue_paused", "notice")))
HEALTHY = {"up": 1, "coterie_voters": 3, "coterie_may_fail": 1, "coterie_raft_elections_won_total": 1, NO_QUORUM: 0, DEAD_LETTERS: 0, PAUSED: 0}
STALE = "stale"


@dataclasses.dataclass
class Scenario:
    name: str
    alerts: list[str]  # Each is "NAME SEVERITY [LABEL=VALUE]...".
    changes: dict[str, dict[str, object]] = dataclasses.field(default_factory=dict)  # The new values of series, by node.
    down: str = ""  # These nodes cannot be scraped.
    removed: str = ""  # These nodes are no longer scrape targets.
    clusters: dict[str, str] = dataclasses.field(default_factory=lambda: {"shop": "abc"})


def node_down(nodes: str) -> list[str]:
    return [f"CoterieNodeDown warning instance={node} job=coterie" for node in nodes]


TWO_CLUSTERS = {"shop": "abc", "bank": "xyz"}
SCENARIOS = [
    Scenario("a healthy cluster", []),
    Scenario("one node is down", [*node_down("a"), "CoterieNoneMayFail warning cluster=shop"],
             {node: {"coterie_may_fail": 0} for node in "bc"}, down="a"),
    Scenario("two nodes are down", [*node_down("ab"), "CoterieCriticalCondition critical cluster=shop code=no_quorum"],
             {"c": {NO_QUORUM: 1, "coterie_may_fail": STALE}}, down="ab"),
    Scenario("all nodes are down", [*node_down("abc"), "CoterieAllNodesDown critical cluster=shop"], down="abc"),
    Scenario("all targets have disappeared", ["CoterieAllNodesDown critical"], removed="abc"),
    Scenario("one of two clusters is down", [*node_down("xyz"), "CoterieAllNodesDown critical cluster=bank"], down="xyz", clusters=TWO_CLUSTERS),
    Scenario("one of two clusters is decommissioned", [], removed="xyz", clusters=TWO_CLUSTERS),
    Scenario("a notice", [], {node: {PAUSED: 1} for node in "abc"}),
    Scenario("a warning on every node", ["CoterieCondition warning cluster=shop code=dead_letters"], {node: {DEAD_LETTERS: 2} for node in "abc"}),
    Scenario("one election", [], {"a": {"coterie_raft_elections_won_total": 2}}),
    Scenario("many elections", ["CoterieLeaderChanges warning cluster=shop"], {node: {"coterie_raft_elections_won_total": 3} for node in "ab"}),
]


def series_of(scenario: Scenario, cluster: str, node: str) -> list[dict[str, str]]:
    before: dict[str, object] = {**HEALTHY, f'coterie_node_info{{cluster="{cluster}"}}': 1}
    after = {**before, **scenario.changes.get(node, {})}
    if node in scenario.down + scenario.removed:
        after = {**dict.fromkeys(before, STALE), "up": 0 if node in scenario.down else STALE}
    all_series = []
    for selector, value in after.items():
        name, _, labels = selector.removesuffix("}").partition("{")
        values = [before.get(selector, "_")] * 2 + ([STALE] if value == STALE else [value] * MINUTES)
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
