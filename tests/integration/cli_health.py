#!/usr/bin/env python3
"""What `status` and `doctor` print for people, on terminals of several widths, and the README's output of `status`."""

import contextlib
import os
import pathlib
import pty
import re
import signal
import subprocess
import termios

from inspection_mock import STATUS, TOKEN, mock_api
from nodes import COTERIE, check, cluster, eventually, finish, same, workspace

ROOT = pathlib.Path(__file__).resolve().parents[2]


def on_terminal(command: list[str], columns: int) -> str:
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (24, columns))
    with subprocess.Popen(command, stdout=theirs, env={**os.environ, "NO_COLOR": "1"}), open(ours, encoding="utf-8") as terminal:
        os.close(theirs)
        lines = []
        with contextlib.suppress(OSError):  # A terminal reports the end of its output as an error.
            while line := terminal.readline():
                lines.append(line)
    return "".join(lines)


def fits(text: str, columns: int) -> bool:
    return all(len(line) <= columns or len(line.split()) == 1 for line in text.splitlines())


def readme(c: cluster) -> None:
    block = re.search(r"^```console\n(\$ coterie status.*?)^```", (ROOT / "README.md").read_text(), re.M | re.S)[1]
    check("the README's output has at most twelve lines", block.count("\n") <= 12, block)
    healthy, troubled = re.split(r"^\$ coterie status.*\n", block, flags=re.M)[1:]

    def shown(*options: str) -> str:
        c.must("a", "cluster", "transfer", "b")
        return on_terminal(c.command("a", "status", *options), 80)

    check("the README shows a healthy cluster", eventually(lambda: shown() == healthy))
    check("--verbose adds the role and the log",
          eventually(lambda: shown("--verbose"),
                     re.compile(r"^Role: +voter.*\nLog: +election term \d+, committed up to entry \d+, applied up to entry \d+$", re.M).search))
    c.kill("c")
    check("the README shows a troubled cluster", eventually(lambda: shown() == troubled))


def lost_quorum(c: cluster) -> None:
    c.kill("b")
    check("the node's session ends", eventually(lambda: (c.json("a", "status") or {}).get("state") == "joining"))
    check("status begins with the lost quorum",
          eventually(lambda: c.run("a", "status")[1].startswith("Critical: node a of cluster default has no quorum\nLeader:  none\n")))
    status, out, _ = c.run("a", "status")
    check("it exits with 0, and a pipe gets whole lines", status == 0 and re.search(r"^critical: no contact .* \[no_quorum\]\n +fix: ", out, re.M), out)
    errors = c.run("a", "status", "--ready", "--wait", "1ms")[2]
    check("--ready names the quorum too", "it has no quorum" in errors, errors)

    # `doctor` waits only 3 s for the node, whatever its --timeout.
    status, out, _ = eventually(lambda: c.run("a", "doctor"), lambda done: "a has no quorum" in done[1])
    *lines, gap, summary = out.splitlines()
    results = [line.split()[0] for line in lines]
    check("doctor shows problems first", status == 1 and results == sorted(results, key=["wrong", "warning", "ok"].index), out)
    passed = f"{results.count('ok')} of {len(lines)} checks passed"
    check("and ends with a summary", not gap and re.fullmatch(rf"Summary: \d+ failures? \(node.*, {passed}", summary), out)
    check("it does not call the node joining", "joining" not in out, out)
    for command, columns in (("status", 30), ("status", 50), ("status", 80), ("doctor", 40), ("doctor", 80)):
        text = on_terminal(c.command("a", command), columns)
        check(f"{command} fits {columns} columns, with each remedy on its own line", fits(text, columns) and re.search(r"^ +fix: ", text, re.M), text)

    c.signal("a", signal.SIGSTOP)
    status, _, errors = c.run("a", "status", "--timeout", "300ms")
    check("status on a frozen node does not refer to itself", status == 5 and "coterie doctor" in errors and "coterie status" not in errors, errors)


def verdicts(api: mock_api) -> None:
    def condition(severity: str, remedy: str = "r") -> dict[str, object]:
        return {"conditions": [{"code": "x", "severity": severity, "summary": "s", "remedy": remedy}]}

    for fields, verdict in ((condition("notice"), "Healthy: node a of cluster c is ready"),
                            ({**condition("warning"), "warnings": ["s"]}, "Needs attention: node a of cluster c is ready, with 1 warning"),
                            (condition("critical"), "Critical: node a of cluster c is ready, with 1 critical condition"),
                            ({"state": "passive", "ready": False}, "Healthy: node a of cluster c is passive"),
                            ({"state": "joining", "ready": False}, "Not ready: node a of cluster c is joining"),
                            ({"state": "passive", "ready": False, "quorum": False}, "Not ready: node a of cluster c has no quorum")):
        api.serve("/v1/status", {**STATUS, "cluster": "c", "voters": 3, **fields})
        same(f"the verdict for {fields}", api.run("status")[1].partition("\n")[0], verdict)
    command = "`coterie cluster recover --from /var/lib/coterie --data /var/lib/recovered`"
    api.serve("/v1/status", {**STATUS, **condition("critical", f"stop this node, and run {command} as its user")})
    text = on_terminal([COTERIE, "--node", api.url, "--timeout", "30s", "status"], 40)
    check("wrapping keeps a command whole", command in text and fits(text.replace(command, "X"), 40), text)


def main() -> None:
    with workspace("coterie-") as folder:
        c = cluster(folder)
        try:
            c.start("a", "--session-ttl", "3s")  # lost_quorum() waits for this session to expire.
            for name in "bc":
                c.start(name)
            check("the cluster is ready", c.all_ready())
            readme(c)
            lost_quorum(c)
        finally:
            c.end()
        os.environ["COTERIE_TOKEN"] = TOKEN
        verdicts(mock_api())


if __name__ == "__main__":
    main()
    finish()
