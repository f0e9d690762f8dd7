#!/usr/bin/env python3
"""A test whose wait expires fails with the last value, and tools/report shows that, its kept logs and the slowest tests."""

import json
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("COTERIE", "")
sys.path.append(str(ROOT / "tests/integration"))
from nodes import check, finish, same, workspace  # noqa: E402

FAILING_TEST = """
from nodes import eventually, workspace
def state():
    return "forming"
with workspace("passed-"):
    pass
with workspace("failed-"):
    eventually(lambda: state() == "ready", within=0)
"""

with workspace() as folder:
    test = subprocess.run([sys.executable, "-Bc", FAILING_TEST], cwd=ROOT / "tests/integration", env={**os.environ, "TMPDIR": folder},
                          capture_output=True, text=True)
    same("a wait fails although its result is discarded", test.returncode, 1)
    kept = list(pathlib.Path(folder).iterdir())
    same("only the failed part keeps its directory", [path.name[:6] for path in kept], ["failed"])

    results = [{"name": f"t{seconds}", "result": "OK", "duration": seconds} for seconds in range(12)]
    results.append({"name": "waits", "result": "FAIL", "duration": 0, "stderr": test.stderr})
    report = subprocess.run([ROOT / "tools/report", "--step", "build", "75", "--remark", "There is more.", "/dev/stdin"],
                            input=json.dumps(results), capture_output=True, text=True).stdout
    check("the report has the last value", re.search(r"^failed +waits: .*state\(\) returned 'forming'$", report, re.M), report)
    same("it names the kept logs", re.findall(r"^logs +waits: (.*)", report, re.M), list(map(str, kept)))
    same("it has the build time and the ten slowest tests", re.findall(r"^ +(\d+) s  (\w+)$", report, re.M),
         [("75", "build"), *((str(seconds), f"t{seconds}") for seconds in range(11, 1, -1))])
    same("the remark precedes the last line", report.splitlines()[-2:], ["There is more.", "12 passed, 1 failed"])

    output = f"{'-' * 79}\nit writes\n\na.cpp:3: FAILED:\nexplicitly with message:\n  the disk\n  failed\n\ntest cases: 1 | 1 failed\n"
    report = subprocess.run([ROOT / "tools/report", "/dev/stdin"], input=json.dumps([{"name": "t", "result": "FAIL", "stdout": output}]),
                            capture_output=True, text=True).stdout
    check("it has the text of Catch2's FAIL()", "t: it writes: a.cpp:3: the disk failed\n" in report, report)
finish()
