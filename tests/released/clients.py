#!/usr/bin/env python3
"""During a rolling upgrade, a client of the previous release gets the same results from every node, and loses nothing."""

import datetime
import importlib
import json
import os
import pathlib
import subprocess
import sys
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, workspace  # noqa: E402
from released import COMMIT, export, released  # noqa: E402

LISTED = [f"listed/{i:04}" for i in range(1_100)]  # This is more than one page.


def run_new_cli(c: cluster, name: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([COTERIE, *c.command(name, *words)[1:]], capture_output=True, text=True, timeout=TIMEOUT)


def start(c: cluster, name: str, program: str) -> None:
    """Starts a node with this program. The cluster keeps the released CLI."""
    cli, c.program = c.program, program
    c.start(name, "--api-socket", str(c.folder / f"{name}.sock"))
    c.program = cli


def upgrade(c: cluster, name: str) -> None:
    same(f"the released node {name} has run until its upgrade", c.stop(name), 0)
    start(c, name, COTERIE)
    c.all_ready()


def lead(c: cluster, name: str) -> None:
    eventually(lambda: c.run(name, "cluster", "transfer", name)[0] == 0)


class application:
    """Uses the released Python client and CLI. Each visit leaves a job, two keys and a queue entry for the final check."""

    def __init__(self, c: cluster, library: Any) -> None:
        self.cluster, self.library = c, library
        self.visits: list[str] = []

    def connect(self, name: str) -> Any:
        return self.library.connect(str(self.cluster.folder / f"{name}.sock"), timeout=TIMEOUT, session_ttl=60)

    def visit(self, stage: str, name: str) -> None:
        visit = f"{stage}-{name}"
        self.visits.append(visit)
        with self.connect(name) as client:
            self.repeat_transaction(client, visit)
            self.schedule_without_runner(client, visit)
            self.replace_running_job(client, visit)
            self.wait_for_large_result(client, visit)
            client.values.put(f"expiring/{visit}", "1", ttl=3600)
        listed = self.cluster.json(name, "kv", "list", "listed/")["entries"]
        same(f"{visit}: a long list is complete", [entry["key"] for entry in listed], LISTED)

    def repeat_transaction(self, client: Any, visit: str) -> None:
        def transact(skips: bool) -> Any:
            entry = self.library.Enqueue("mail", self.library.NewTask(visit, idempotency_key=visit), skip_if_duplicate=skips)
            try:
                return client.values.transact(self.library.Add(f"credit/{visit}", 1), entry)
            except self.library.Exists:
                return None

        first, failing, skipping = transact(False), transact(False), transact(True)
        same(f"{visit}: a used idempotency key fails the transaction", failing, None)
        same(f"{visit}: or skips only its entry, on request", (skipping.enqueued, skipping.result), (first.enqueued, 2))

    def schedule_without_runner(self, client: Any, visit: str) -> None:
        now = datetime.datetime.now(datetime.timezone.utc)
        changes = [client.jobs.put(visit, runner="late", at=now, catch_up=3600).changed for _ in range(2)]
        same(f"{visit}: an unchanged definition changes nothing", changes, [True, False])

    def replace_running_job(self, client: Any, visit: str) -> None:
        job = f"replaced-{visit}"
        with client.jobs.runner(job) as runner:
            client.jobs.put(job, runner=job, at=datetime.datetime.now(datetime.timezone.utc))
            with runner.take(TIMEOUT) as run:
                client.jobs.cancel(job)
                check(f"{visit}: a cancellation reaches the run", run.stop.wait(TIMEOUT))
                client.jobs.remove(job)
                client.jobs.put(job, runner=job, at=datetime.datetime.now(datetime.timezone.utc), params={"new": True})
            with runner.take(TIMEOUT) as run:
                same(f"{visit}: the successor of a removed job runs", run.params, {"new": True})

    def wait_for_large_result(self, client: Any, visit: str) -> None:
        queue = client.queue("reports")
        entry = queue.add(visit)
        with queue.work() as worker, worker.take(TIMEOUT) as task:
            task.done("x" * 70_000)
        try:
            answer = queue.wait(entry, TIMEOUT).state
        except self.library.Limit as error:
            answer = str(error)
        check(f"{visit}: a wait says that an entry with a discarded result has completed", "completed" in answer, answer)

    def check_nothing_is_lost(self, name: str) -> None:
        with self.connect(name) as client:
            same("each transaction has its entry", client.queue("mail").info().length, len(self.visits))
            for prefix, text in ("credit/", "2"), ("expiring/", "1"):
                same(f"the keys in {prefix} remain", {v.key: v.text for v in client.values.items(prefix)}, {prefix + v: text for v in self.visits})
            started = []
            with client.jobs.runner("late") as runner:
                for _ in self.visits:
                    with runner.take(TIMEOUT) as run:
                        started.append(run.job)
            same("each job that has waited for its runner runs once", sorted(started), sorted(self.visits))


def check_new_cli(c: cluster, name: str) -> None:
    for line in ("job cancel --abandon old-leader-a", "cluster quotas", "journal consumers j"):
        done = run_new_cli(c, name, *line.split())
        check(f"the released node serves the new CLI's {line}", done.returncode == 0, done.stderr)


def check_replicas(c: cluster, when: str) -> None:
    c.wait(3, "a")
    members = json.loads(run_new_cli(c, "a", "cluster", "verify", "--json").stdout)["members"]
    same(f"the replicas are equal {when}", [member["result"] for member in members], ["equal"] * 3)


def roll(c: cluster, app: application, old: str) -> None:
    for name in "abc":
        start(c, name, old)
    c.all_ready()
    old_level = eventually(lambda: c.json("a", "status"), lambda status: status["level"] == status["level_supported"])["level"]
    with app.connect("a") as client:
        client.values.put_many(dict.fromkeys(LISTED, "1"))
        client.queue("reports").set_controls(result_ttl=3600)
    c.must("a", "cluster", "level", "hold")
    upgrade(c, "b")
    for stage, leader in ("old-leader", "a"), ("new-leader", "b"):
        lead(c, leader)
        for name in "ab":
            app.visit(stage, name)
    check_new_cli(c, "a")
    for name in "ca":
        upgrade(c, name)
    check_replicas(c, "after the two versions have applied the same entries")
    c.must("a", "cluster", "level", "release")
    eventually(lambda: c.json("a", "status")["level"] > old_level)
    app.visit("raised", "a")
    app.check_nothing_is_lost("c")
    check_replicas(c, "at the new level")


def main() -> None:
    with workspace(prefix="coterie-released-clients-") as folder:
        old, = released(folder, "coterie", only=COMMIT).values()
        os.environ.pop("LD_LIBRARY_PATH", None)  # Each program has its own library.
        export(pathlib.Path(folder, "release"), "src/clients/python")
        sys.path.insert(0, f"{folder}/release/src/clients/python")
        c = cluster(folder, program=old)
        try:
            roll(c, application(c, importlib.import_module("coterie")), old)
        finally:
            c.end()
    finish()


main()
