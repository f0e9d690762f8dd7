#!/usr/bin/env python3
"""The exported symbols, the metrics and the HTTP API of each released version may only grow. LIBRARY is today's.

With `--record DIRECTORY`, it writes those of COTERIE and LIBRARY there instead, for tools/build_released.
"""

import json
import os
import pathlib
import re
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))
from api import monitoring, over_socket  # noqa: E402
from nodes import check, cluster, eventually, finish, workspace  # noqa: E402
from ports import free_ports  # noqa: E402
from released import released  # noqa: E402

PROSE = {"description", "remedy", "summary", "title", "version"}
# The node still honours this header, but its response never fitted the operation's schema, so only the summary describes it.
DESCRIBED_IN_PROSE = "//v1/status/get/parameters: {'name': 'Prefer',"


def lost(then, now, path=""):
    """The paths of the parts of a released OpenAPI document that today's lacks."""
    if isinstance(then, dict) and isinstance(now, dict):
        if any(not lost(then, choice) for choice in now.get("anyOf", []) + now.get("oneOf", [])):
            return []  # The schema has become one of several alternatives.
        return [where for key, value in then.items() if not (key in PROSE and isinstance(value, str))
                for where in lost(value, now.get(key), f"{path}/{key}")]
    if isinstance(then, list) and isinstance(now, list):
        return [f"{path}: {item}" for item in then if all(lost(item, other) for other in now)]
    return [] if then == now else [path]


def served(folder):
    """The OpenAPI document and the metric names of a node."""
    c, port = cluster(folder, "a"), free_ports(1)[0]
    try:
        c.start("a", "--bootstrap", "single", "--http", f"127.0.0.1:{port}")
        c.start("b", "--non-voter")
        check("the nodes are ready", c.all_ready("ab"))
        c.must("a", "queue", "add", "mail", "t", "m")
        api = over_socket(c.folder / "a" / "api.sock")
        api.request("GET", "/v1/openapi.json")
        document = json.load(api.getresponse())
        # These series begin with the first completed request, and with the first probe of a peer.
        late = ("coterie_api_request_duration_seconds", "coterie_round_trip_seconds")
        status, metrics, _ = eventually(lambda: monitoring(port, "/metrics"), lambda got: all(name in got[1] for name in late))
        assert status == 200, metrics
        return document, re.findall(r"^(?:# TYPE )?(\w+)", metrics, re.M)
    finally:
        c.end()


def exported_symbols() -> str:
    return subprocess.check_output(["nm", "-D", "--defined-only", os.environ["LIBRARY"]], text=True)


def record(directory: pathlib.Path) -> None:
    with workspace("coterie-interfaces-") as folder:
        document, metrics = served(folder)
    # Weak symbols depend on the optimization level, and applications cannot use the `impl` classes.
    symbols = re.findall(r" T (?!\w+4impl)(\w+)", exported_symbols())
    (directory / "openapi.json").write_text(json.dumps(document, indent=1))
    (directory / "symbols.txt").write_text("\n".join(symbols))
    (directory / "metrics.txt").write_text("\n".join(sorted(set(metrics))))


def main():
    with workspace("coterie-interfaces-") as folder:
        versions = released(folder, "openapi.json")
        document, metrics = served(folder)
        symbols = exported_symbols().split()
        for name, path in versions.items():
            missing = [part for part in lost(json.loads(pathlib.Path(path).read_text()), document) if DESCRIBED_IN_PROSE not in part]
            check(f"{name}: its HTTP API is there", not missing, missing)
            for what, now in [("symbols", symbols), ("metrics", metrics)]:
                then = set(pathlib.Path(path).with_name(f"{what}.txt").read_text().split())
                check(f"{name}: its {len(then)} {what} are there", then and then <= set(now), sorted(then - set(now)))


if sys.argv[1:2] == ["--record"]:
    record(pathlib.Path(sys.argv[2]))
else:
    main()
finish()
