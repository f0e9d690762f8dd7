#!/usr/bin/env python3
"""Jobs that print, across an upgrade from 1.2.0, in which each such run made later reads and flushes more expensive.

The only argument is the number of runs that 1.2.0 leaves in a data directory.
"""

import contextlib
import json
import pathlib
import sys

from api import door, over_socket
from nodes import check, cluster, eventually, finish, same, workspace
from released import COMMITS, released

KEPT_OUTPUTS = 20
AT_ONCE = 16
MAX_MIB = 256  # The production checklist asks for this much memory.


def run_job(c: cluster, node: str, job: str, runs: int) -> dict[str, bool]:
    """Creates a job and runs it. Returns whether each run had output, by its fencing token and oldest first."""
    api, printed = door(c.folder / node / "api.sock"), {}
    with contextlib.ExitStack() as stack:
        work = stack.enter_context(contextlib.closing(api("POST", f"work/jobs/{job}")))
        work.line()
        api.must("PUT", f"jobs/{job}", {"runner": job, "every_ms": 86_400_000, "on_overlap": "allow"})
        callers = [stack.enter_context(contextlib.closing(over_socket(api.at))) for _ in range(AT_ONCE)]

        def post(path: str, bodies: list[str]) -> None:
            for caller, body in zip(callers, bodies):
                caller.request("POST", f"/v1/{path}", body)
            for caller in callers:
                response = caller.getresponse()
                text = response.read()
                assert response.status < 300, text

        while len(printed) < runs:
            post(f"runs/{job}", [""] * AT_ONCE)
            results = []
            for line in sorted((work.line() for _ in callers), key=lambda line: int(line["run"]["fence"])):
                fence = line["run"]["fence"]
                printed[fence] = len(printed) % 7 != 0
                # Over HTTP, the details of a failure are the run's output.
                result = {"what": "failed", "failure": {"message": f"run {fence}."}} if printed[fence] else {"what": "done"}
                results.append(json.dumps({"ticket": line["ticket"], **result}))
            post("results", results)
    return printed


def check_outputs(c: cluster, node: str, job: str, printed: dict[str, bool]) -> None:
    """Only a run with output removes that of older runs."""
    last = list(printed)[-3 * KEPT_OUTPUTS:]
    end = max(i for i, fence in enumerate(last) if printed[fence]) + 1
    api = door(c.folder / node / "api.sock")
    kept = [fence for fence in last if f"run {fence}." in str(api("GET", f"output/{job}", fence=fence).body.get("output"))]
    same(f"the job {job} has exactly its newest outputs", kept, list(filter(printed.get, last[end - KEPT_OUTPUTS:end])))


def verify(c: cluster) -> list[str]:
    return [member["result"] for member in json.loads(c.run("a", "cluster", "verify", "--json")[1])["members"]]


def rolling_upgrade(c: cluster) -> None:
    """Each phase has a job of its own, so that the rows which both versions have written remain until the comparison."""
    for name in "abc":
        c.start(name)
    c.all_ready()
    jobs = {"before": run_job(c, "a", "before", 200)}
    c.program = None
    for name in "abc":
        assert c.stop(name) == 0
        c.start(name)
        c.all_ready()
        jobs[f"after-{name}"] = run_job(c, "b", f"after-{name}", 200)
    same("the replicas are equal after a rolling upgrade", verify(c), ["equal"] * 3)
    for job, printed in jobs.items():
        check_outputs(c, "c", job, printed)


def peak_mib(c: cluster, name: str) -> int:
    status = pathlib.Path(f"/proc/{c.nodes[name].pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) >> 10


def recovery(c: cluster, runs: int) -> None:
    """The old nodes are killed before they have read or flushed anything, which they might not survive."""
    for name in "abc":
        c.start(name)
    c.all_ready()
    c.must("a", "journal", "append", "orders", "created", "17")
    printed = run_job(c, "a", "report", runs)
    applied = c.json("a", "status")["applied_index"]
    eventually(lambda: all(c.json(name, "status")["applied_index"] >= applied for name in "abc"))
    for name in "abc":
        c.kill(name)
    same("1.2.0 has flushed none of these runs", list(c.folder.glob("*/db/*.sst")), [])
    c.program = None
    for name in "abc":
        c.start(name)
    c.all_ready()
    same("the recovered replicas are equal", verify(c), ["equal"] * 3)
    check_outputs(c, "b", "report", printed)
    same("other data is kept", [e["message"] for e in c.json("c", "journal", "peek", "orders")], ["17"])
    for number in range(80):  # These values fill a memtable.
        door(c.folder / "a/api.sock").must("PUT", f"values/{number}", "x" * 250_000)
    eventually(lambda: all(any(c.folder.glob(f"{name}/db/*.sst")) for name in "abc"))
    same("the replicas are equal after a flush", verify(c), ["equal"] * 3)
    peaks = [peak_mib(c, name) for name in "abc"]
    check(f"after {runs} runs, the nodes start, flush and compare within {MAX_MIB} MiB ({peaks})", max(peaks) <= MAX_MIB, peaks)


def main() -> None:
    with workspace(prefix="coterie-output-") as name:
        folder = pathlib.Path(name)
        old = released(folder / "released", "coterie", only=COMMITS["1.2.0"])[COMMITS["1.2.0"]]
        for part, arguments in ((rolling_upgrade, ()), (recovery, (int(sys.argv[1]),))):
            (folder / part.__name__).mkdir()
            c = cluster(folder / part.__name__, program=old)
            try:
                part(c, *arguments)
            finally:
                c.end()
    finish()


if __name__ == "__main__":
    main()
