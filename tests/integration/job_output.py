#!/usr/bin/env python3
"""Nodes recover the 4,000 runs with output that 1.2.0 left unflushed, each of which made later reads and flushes more expensive."""

import contextlib
import json
import pathlib

from api import door, over_socket
from archives import STORED, unpack
from nodes import check, cluster, eventually, finish, same, workspace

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
                result = {"what": "reject", "failure": {"message": f"run {fence}."}} if printed[fence] else {"what": "done"}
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


def peak_mib(c: cluster, name: str) -> int:
    status = pathlib.Path(f"/proc/{c.nodes[name].pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) >> 10


def recovery(c: cluster) -> None:
    printed = json.loads((c.folder / "printed.json").read_text())
    same("1.2.0 has flushed none of these runs", list(c.folder.glob("*/db/*.sst")), [])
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
    check(f"the nodes start, flush and compare within {MAX_MIB} MiB ({peaks})", max(peaks) <= MAX_MIB, peaks)
    check_outputs(c, "c", "later", run_job(c, "b", "later", 200))
    same("the replicas are equal after further runs", verify(c), ["equal"] * 3)


def main() -> None:
    with workspace(prefix="coterie-output-") as name:
        unpack(STORED / "job-output-1.2.0.tar.xz", pathlib.Path(name))
        c = cluster(name)
        try:
            recovery(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
