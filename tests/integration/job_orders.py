#!/usr/bin/env python3
"""What people ask of jobs by the command, on three nodes: run now, log, pause, cancel, options of a schedule, local jobs.

usage: COTERIE=path/to/coterie job_orders.py
"""

import json
import os
import pathlib
import time

from api import monitoring
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports

HTTP_PORT = free_ports(1)[0]

SETTINGS = """
[runner.say]
command = ["sh", "-c", "echo first; echo this is $COTERIE_JOB"]
[runner.wait]
command = ["sh", "-c", "echo waiting; sleep 600"]
[runner.tidy]
command = ["sh", "-c", "trap 'cat $COTERIE_PARAM_pipe; exit 1' TERM; touch $COTERIE_PARAM_pipe.ready; while :; do sleep 1; done"]
grace = "10m"
[runner.fail]
command = ["sh", "-c", "echo no route; exit 3"]
[runner.own-path]
command = ["uname"]
env = {PATH = "FOLDER"}
[runner.nodes-path]
command = ["printenv", "PATH"]
env = {PATH = "FOLDER"}
[runner.alarm]
command = ["sh", "-c", "echo $COTERIE_PARAM_job $COTERIE_PARAM_outcome $COTERIE_PARAM_attempt"]
"""


def outcomes(c, name, job):
    return [r["outcome"] for r in c.json(name, "job", "history", job) or []]


def orders(c):
    for job, runner in (("say", "say"), ("wait", "wait")):
        c.must("a", "job", "add", job, "--every", "1d", "--runner", runner)
        eventually(lambda: c.json("b", "job", "show", job)["owner"])
    ran = c.run("b", "job", "run", "say")
    check("a run is asked for", ran[0] == 0 and "runs now" in ran[1], ran)
    check("and succeeds", eventually(lambda: outcomes(c, "c", "say") == ["success"]))
    for name in "abc":
        log = c.run(name, "job", "log", "say")
        check(f"{name} has its output", log[1] == "first\nthis is say\n", log)
    time = c.json("a", "job", "history", "say")[0]["scheduled"]
    check("also by its time", c.json("a", "job", "log", "say", "--run", time)["output"].startswith("first"), time)
    check("another time has none", c.run("a", "job", "log", "say", "--run", "2020-01-01T00:00:00Z")[0] == 1)

    c.must("a", "job", "run", "wait")
    check("a long one runs", eventually(lambda: outcomes(c, "b", "wait") == [None]))
    log = c.run("b", "job", "log", "wait", "--run", c.json("b", "job", "history", "wait")[0]["scheduled"])
    check("its output is still to come", "still in progress" in log[2], log)
    again = c.run("c", "job", "run", "wait")
    check("the next one is skipped", "is skipped" in again[1], again)
    stopped = c.run("c", "job", "cancel", "wait")
    check("it is cancelled from another node", "asked to stop its run" in stopped[1], stopped)
    check("and says so", eventually(lambda: sorted(map(str, outcomes(c, "a", "wait"))) == ["aborted", "skipped"]))

    check("it pauses", "is paused" in c.run("b", "job", "pause", "say")[1] and c.json("a", "job", "show", "say")["paused"])
    check("which is shown", "paused" in c.run("c", "job", "list")[1])
    check("and goes on", "is resumed" in c.run("c", "job", "resume", "say")[1] and not c.json("a", "job", "show", "say")["paused"])
    check("there must be such a job", c.run("a", "job", "pause", "none")[0] == 1)
    c.must("a", "job", "add", "x", "--every", "1d", "--runner", "nobody")
    check("and a runner", "no active node has runner" in c.run("a", "job", "run", "x")[2])


def grace(c: cluster, pipe: pathlib.Path) -> None:
    """Cancels a command whose cleanup lasts until the test writes to the pipe."""
    os.mkfifo(pipe)
    c.must("a", "job", "add", "tidy", "--every", "1s", "--runner", "tidy", "--param", f"pipe={pipe}")
    eventually(pipe.with_suffix(".ready").exists)
    c.must("a", "job", "cancel", "tidy")

    def history() -> list[dict]:
        return c.json("a", "job", "history", "tidy", "--max", "1000") or []

    before = len(eventually(history))
    eventually(lambda: len(history()) >= before + 4)
    c.must("a", "job", "pause", "tidy")
    runs = [run for run in eventually(history) if run["outcome"] != "skipped"]
    check("no run overlaps a cancelled command within its grace period", [run["outcome"] for run in runs] == [None], runs)
    with pipe.open("w") as cleanup:
        cleanup.write("rolled back\n")
    check("its output is kept", eventually(lambda: "rolled back" in c.run("a", "job", "log", "tidy", "--run", runs[-1]["scheduled"])[1]))


def removal(c: cluster) -> None:
    def add_and_run(*more: str) -> bool:
        c.must("a", "job", "add", "deployed", "--runner", "wait", *more)
        return json.loads(c.must("a", "job", "run", "deployed", "--json"))["runs"]

    add_and_run("--every", "1d")
    eventually(lambda: outcomes(c, "a", "deployed") == [None])
    check("a replaced job does not overlap with its active run", not add_and_run("--every", "2d", "--replace"))
    said = c.must("b", "job", "remove", "deployed")
    check("job remove says that a run is still executing", "its run is still executing" in said, said)
    check("a new job with that id does not run beside it", not add_and_run("--every", "1d"))
    same("job remove counts the runs in JSON", c.json("c", "job", "remove", "deployed"), {"id": "deployed", "removed": True, "running": 1})
    same("a removed job's run can be abandoned", c.must("b", "job", "cancel", "--abandon", "deployed"), "deployed has abandoned its run\n")
    c.must("a", "job", "add", "deployed", "--every", "1d", "--runner", "wait")
    same("an idle job is simply removed", c.must("b", "job", "remove", "deployed"), "deployed is removed\n")
    same("a missing job is an error", c.run("b", "job", "remove", "deployed")[0], 1)


def paths(c: cluster) -> None:
    (c.folder / "uname").write_text("#!/bin/sh\necho own\n")
    (c.folder / "uname").chmod(0o755)
    for what, runner, message in (("a runner's PATH finds its program", "own-path", "own"),
                                  ("a program that only the node's PATH has still starts", "nodes-path", str(c.folder))):
        c.must("a", "job", "add", runner, "--every", "1d", "--runner", runner)
        c.must("a", "job", "run", runner)
        run = eventually(lambda: [r for r in c.json("a", "job", "history", runner) or [] if r["outcome"]])[0]
        check(what, (run["outcome"], run["message"]) == ("success", message), run)


def schedules(c):
    c.must("a", "job", "add", "fail", "--every", "1d", "--runner", "fail", "--retries", "2", "--retry-backoff", "200ms")
    c.must("a", "job", "run", "fail")
    check("a failed run is repeated", eventually(lambda: outcomes(c, "b", "fail") == ["failed"] * 3))
    warned = lambda: " ".join(c.json("b", "status")["warnings"])
    check("and the status says it", "fail (failed)" in warned(), warned())
    added = c.json("a", "job", "add", "yearly", "--cron", "0 0 8 24-26 12 ?", "--runner", "say", "--begin", "2030-01-01", "--except", "2030-12-24,12-25")
    check("days are left out", added and added["next"] == "2030-12-26T08:00:00Z", added)
    added = c.json("a", "job", "add", "--cron", "0 0 8 24-26 12 ? 2030", "--runner", "say", "--except", "2030-12-24", "12-25", "before", "--param", "k=v")
    check("also before the id", added and added["next"] == "2030-12-26T08:00:00Z", added)
    wrong = c.run("a", "job", "add", "y", "--cron", "0 0 8 * * ?", "--runner", "say", "--except", "2030-02-30")
    check("a day that does not exist is named", wrong[0] == 2 and "2030-02-30" in wrong[2], wrong)
    overdue = ("job", "add", "overdue", "--runner", "say", "--at", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - 7200)))
    check("a job that is two hours overdue is refused", c.run("a", *overdue)[0] != 0)
    c.must("a", *overdue, "--catch-up", "3h")
    check("unless --catch-up allows that", eventually(lambda: outcomes(c, "b", "overdue") == ["success"]))


def chains(c: cluster) -> None:
    added = c.run("a", "job", "add", "upload", "--after", "say", "--runner", "fail", "--retries", "1", "--retry-backoff", "0s", "--on-failure", "alarm")
    check("a job may follow another", "runs after each success of say" in added[1] and "after say" in c.run("b", "job", "list")[1], added)
    c.must("b", "job", "run", "say")

    def reports() -> list[str]:
        return [c.run("c", "job", "log", j["id"])[1] for j in c.json("c", "job", "list") if j["runner"] == "alarm"]

    check("its failure is told after the retry", eventually(lambda: reports() == ["upload failed 2\n"]))
    check("nobody had asked for its runs", [r["by_hand"] for r in c.json("a", "job", "history", "upload")] == [False, False])
    check("the last success is known", c.json("b", "job", "show", "say")["last_success"] and not c.json("b", "job", "show", "upload")["last_success"])
    metrics = dict(line.rsplit(" ", 1) for line in monitoring(HTTP_PORT, "/metrics")[1].splitlines() if line.startswith("coterie_job_last_success"))
    when, age = ('coterie_job_last_success_' + name + '_seconds{{job_id="{}"}}' for name in ("timestamp", "age"))
    check("and a metric", float(metrics[when.format("say")]) > 1.7e9 and float(metrics[age.format("say")]) < 300, metrics)
    check("also of a job without one", float(metrics[when.format("upload")]) == 0 and not any(".failure." in m for m in metrics), metrics)
    circle = c.run("a", "job", "add", "say", "--after", "upload", "--runner", "say", "--replace")
    check("a circle is refused", circle[0] != 0 and "after itself" in circle[2], circle)


def local(c):
    made = c.run("b", "job", "add", "here", "--every", "1s", "--runner", "say", "--local")
    check("a local job", made[0] == 0, made)
    check("runs on its node", eventually(lambda: "success" in outcomes(c, "b", "here")))
    check("which alone knows it", c.json("b", "job", "show", "here")["mode"] == "local" and c.run("a", "job", "show", "here")[0] == 1)
    check("and removes it", c.run("b", "job", "remove", "here")[0] == 0 and c.run("b", "job", "show", "here")[0] == 1)


with workspace("coterie-orders-") as folder:
    config = pathlib.Path(folder) / "nodes.toml"
    config.write_text(SETTINGS.replace("FOLDER", folder))
    nodes = cluster(folder, config=config)
    try:
        for n in "abc":
            nodes.start(n, *(["--http", f"127.0.0.1:{HTTP_PORT}"] if n == "a" else []))
        check("a cluster", nodes.wait(3))
        check("that is ready", nodes.all_ready() and eventually(lambda: nodes.json("a", "status")["level"] > 1))
        orders(nodes)
        grace(nodes, pathlib.Path(folder) / "cleanup")
        removal(nodes)
        paths(nodes)
        schedules(nodes)
        chains(nodes)
        local(nodes)
    finally:
        nodes.end()
finish()
