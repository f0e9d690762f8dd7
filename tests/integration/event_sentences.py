#!/usr/bin/env python3
"""`coterie events` prints the same sentences as the dashboard, whose script runs in Node.js for the comparison."""

import json
import os
import pathlib
import re
import subprocess
import sys

from inspection_mock import STATUS, TOKEN, mock_api
from nodes import TIMEOUT, check, finish, same, skip

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/clients"))

from client_builds import missing_node  # noqa: E402


def sentences(api: mock_api) -> None:
    fields = ("node level view change leader term state before how application instance lock job next outcome queue id token journal last first "
              "cache key revision version").split()
    kinds = sorted(set(re.findall(r"`(\w+\.\w+)`", "".join(re.findall(r"^\| `[^|]*", (ROOT / "docs/reference/events.md").read_text(), re.M)))))
    events = [{"kind": kind, **{field: field.upper() for field in fields}} for kind in kinds]
    events += [{"kind": "leader.changed", "leader": ""}, {"kind": "node.state", "state": "joining", "before": "active"},
               {"kind": "member.unreachable", "node": "n", "stopped": "true"},
               {"kind": "job.assigned", "job": "j"}, {"kind": "job.finished", "job": "j", "outcome": "lost"},
               {"kind": "cache.invalidated", "cache": "c", "all": "true"}, {"kind": "cache.invalidated", "cache": "c"}]
    others = [{"kind": "member.failed", "node": "{id}", "evidence": "no probe"}, {"kind": "new.kind", "a": "1", "b": "2"}]
    stream = "".join(json.dumps({"type": "event", "event": {"index": i + 1, "time": "2026-01-01T03:00:00.000Z", **event}}) + "\n"
                     for i, event in enumerate(others + events))
    api.serve("/v1/status", STATUS)
    api.serve("/v1/events", stream.encode() + b"The stream ends with an error.\n")
    lines = api.run("events")[1].splitlines()
    same("an event is a sentence, with its detail and kind", lines[:2], ["03:00:00  {id} failed (no probe) [member.failed]", "03:00:00  a 1, b 2 [new.kind]"])
    if why := missing_node():
        return skip("events prints the dashboard's sentences", why)
    table = re.search(r"^const tell = \{.*?^\};", (ROOT / "src/render/page/overview/events.js").read_text(), re.M | re.S)[0]
    script = ("const name = x => x, number = name, href = name, h = (tag, attributes, ...content) => content;" + table +
              f"for (const e of {json.dumps(events)}) console.log(`03:00:00  ${{[tell[e.kind](e)].flat(9).join('')}} [${{e.kind}}]`);")
    dashboard = subprocess.run(["node", "-"], input=script, capture_output=True, text=True, timeout=TIMEOUT)
    check("events prints the dashboard's sentence for each documented kind", len(kinds) > 40 and lines[2:] == dashboard.stdout.splitlines(),
          (set(lines[2:]) ^ set(dashboard.stdout.splitlines()), dashboard.stderr))


if __name__ == "__main__":
    os.environ["COTERIE_TOKEN"] = TOKEN
    sentences(mock_api())
    finish()
