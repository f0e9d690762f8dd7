#!/usr/bin/python3
"""The image is built, and runs alone and as the pods of tools/packaging/kubernetes.yaml: killed, lost with a volume, and updated one
at a time, while work goes on. The example worker uses them through the client Service, with the manual's certificate and token.

usage: COTERIE=path/to/coterie PYTHONPATH=tests/integration tests/containers/pods.py
"""

import importlib.util
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading

import application
import manual
from image import container, node_image, worker_image
from installed import must
from nodes import COTERIE, TIMEOUT, check, eventually, finish, workspace
from stand_in import deployment, namespace, stateful_set

NAMESPACES = ["setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
RESCHEDULING = 2  # seconds until the pod of a dead machine runs on another one


# ---- one container --------------------------------------------------------------------------------------------------

def alone(made, folder):
    files = [p for p in made.root.rglob("*") if p.is_file() and not p.is_symlink()]
    size = sum(p.stat().st_size for p in files) >> 20
    check(f"the image has {size} MiB, and no shell", size < 100 and not any(p.name in ("sh", "dash", "bash") for p in files))
    data, log = folder / "volume", folder / "alone.log"
    must("cp", "-a", made.root / "var/lib/coterie", data)  # as Docker fills a new volume

    def start(name):
        c = container(made, folder / name, log, name, {"/var/lib/coterie": (data, "rw")}, env=["COTERIE_NODE_SESSION_TTL=60s"])
        eventually(lambda: c.process.poll() is not None or c.run("coterie", "status", "--ready")[0] == 0)
        if not check(f"the {name} container is a node, and commands in it find it", c.process.poll() is None, log.read_text()):
            finish()
        return c
    c = start("first")
    status = dict(line.split(":\t", 1) for line in pathlib.Path(f"/proc/{c.pid()}/status").read_text().splitlines())
    check("it is process 1, not root, and without capabilities",
          status["NSpid"].split()[-1] == "1" and "0" not in status["Uid"].split() and int(status["CapPrm"], 16) == 0, status)
    check("its root is read-only", os.statvfs(f"/proc/{c.pid()}/root").f_flag & os.ST_RDONLY)
    done = c.run("coterie", "--timeout", "60s", "job", "add", "j", "--cron", "0 30 2 * * ?", "--zone", "Europe/Berlin", "--runner", "r")
    check("it knows time zones", done[0] == 0, done)
    c.kill()
    c = start("second")
    done = c.run("coterie", "--timeout", "60s", "job", "list")
    check("with the volume of the one that was killed it has the job", "Europe/Berlin" in done[1], done)
    check("SIGTERM ends it in order", c.stop(TIMEOUT) == 0, log.read_text())


# ---- a StatefulSet --------------------------------------------------------------------------------------------------

def ask(pods, name, *words):
    """As a program in the pod does, by the socket in the volume. Its output, or None."""
    done = subprocess.run([COTERIE, "--node", pods.claims(name) / "data/node", "--timeout", "60s", *words],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    return done.stdout if done.returncode == 0 else None


def ask_json(pods, name, *words):
    return json.loads(eventually(lambda: ask(pods, name, *words, "--json")))


def voters(pods, asked):
    return {m["name"]: m["id"] for m in ask_json(pods, asked, "members") if m["role"] == "voter"}


class load(threading.Thread):
    """Appends, enqueues and takes a lock at the pods that are ready, also while they are killed: calls may fail, what was acknowledged counts."""

    def __init__(self, pods):
        super().__init__(daemon=True)
        self.pods, self.over, self.appended, self.fences, self.failed = pods, threading.Event(), [], [], 0
        self.recipients = []
        self.start()

    def run(self):
        for turn in itertools.count():
            if self.over.wait(0.1):  # it leaves the processor to others
                return
            for name in self.pods.ready()[turn % len(self.pods.members):][:1]:
                appended = ask(self.pods, name, "journal", "append", "orders", "t", f"m{turn}")
                fence = ask(self.pods, name, "lock", "exec", "one", "--wait", "0", "--", "printenv", "COTERIE_FENCE")
                self.appended += [f"m{turn}"] if appended else []
                self.fences += [int(fence)] if fence else []
                self.failed += not appended
                if turn % 4 == 0 and ask(self.pods, name, "queue", "add", "shop.mail", "welcome", f"{turn}@example.org"):
                    self.recipients.append(f"{turn}@example.org")

    def goes_on(self):
        appended, fences = len(self.appended), len(self.fences)
        return eventually(lambda: len(self.appended) > appended + 1 and len(self.fences) > fences + 1)

    def settle(self):
        check("the work goes on", self.goes_on())
        self.over.set()
        self.join()
        check(f"{len(self.fences)} fences rose", self.fences == sorted(set(self.fences)), self.fences)

        def kept(name):
            acknowledged = set(self.appended)
            return [e["message"] for e in ask_json(self.pods, name, "journal", "peek", "orders", "--max", "10000") if e["message"] in acknowledged]
        for name in self.pods.members:
            check(f"{name} has each of {len(self.appended)} acknowledged appends once, in order ({self.failed} more failed)",
                  eventually(lambda: kept(name) == self.appended))


def found(pods):
    check("the pods become ready, though their names resolve late", eventually(pods.reconcile))
    check("no container had to start again", all(p.starts == 1 for p in pods.pods.values()))
    check("all vote", eventually(lambda: len(voters(pods, pods.members[0])) == len(pods.members)))


def kill_the_leader(pods):
    leader = pods.pods[eventually(lambda: ask_json(pods, pods.members[0], "status")["leader"])]
    starts = leader.starts
    leader.container.kill()
    check("the leader's container is killed, starts again, and is ready", eventually(lambda: leader.starts > starts and pods.reconcile()))


def lose_a_volume(pods, name):
    pods.lose(name, volumes=True)
    check(f"{name} is lost with its volume: the budget lets no other pod go", not pods.may_evict())
    check("with an empty volume at a new address it becomes ready", eventually(pods.reconcile))


def replace(pods, name):
    def before_signal(hook):
        with pods.changing:
            there = sorted(pods.pods)
        votes = voters(pods, name)
        check(f"{name} gets SIGTERM when the others run, and all vote", hook[0] == 0 and there == sorted(votes) == pods.members, (hook, there, votes))
    status = pods.delete(name, before_signal)
    check("it ends in order", status == 0, status)
    check("at a new address it becomes ready", eventually(pods.reconcile))


def update(pods):
    """From the last pod to the first, each as soon as the one before is ready. A machine dies just as it begins, so that only preStop
    keeps the majority."""
    pods.lose(pods.members[0])
    check("two of three go on", eventually(lambda: ask(pods, pods.members[-1], "kv", "put", "k", "v")))
    threading.Timer(RESCHEDULING, pods.reconcile).start()
    for name in reversed(pods.members):
        replace(pods, name)


def as_pods(made, folder):
    import yaml
    shared = namespace(folder)
    application.create_secrets(shared)
    pods = stateful_set(list(yaml.safe_load_all(manual.NODES.read_text())), made, shared)
    workers = deployment(yaml.safe_load(manual.WORKER.read_text()), worker_image(folder / "worker-image"), shared)
    try:
        found(pods)
        check("the example worker processes an entry", application.start(pods, workers))
        application.check_access(pods, workers)
        application.check_renewal(pods)
        first, *others = pods.members
        before = voters(pods, first)
        work = load(pods)
        check("work begins", work.goes_on())
        kill_the_leader(pods)
        check("it goes on", work.goes_on())
        lose_a_volume(pods, first)
        update(pods)
        work.settle()
        application.check_results(pods, workers, work.recipients)
        after = voters(pods, first)
        check("who kept its volume is the node that it was", all(after.get(n) == before[n] for n in others), (before, after))
    finally:
        workers.end()
        pods.end()


def obstacle():
    if not all(map(shutil.which, ("buildah", "dpkg-deb", "ip", "strip", "setpriv"))) or not all(map(importlib.util.find_spec, ("yaml", "pip", "wheel"))):
        return "it needs Debian, and apt-get install buildah binutils iproute2 python3-pip python3-yaml"
    tried = 'ip link add pods type bridge && ip link add type veth && mount -t tmpfs none "$0" && cd "$0" && mkdir l u w m && ' \
            'mount -t overlay -o lowerdir=l,upperdir=u,workdir=w none m'
    with tempfile.TemporaryDirectory() as folder:
        if os.geteuid() != 0 or subprocess.run([*NAMESPACES, "sh", "-c", tried, folder], check=False).returncode != 0:
            return "it needs root, namespaces, bridges and overlays"
    return None


def main():
    if len(sys.argv) == 1:
        if reason := obstacle():
            print(reason)
            sys.exit(77)
        # Every process, mount and link ends with these namespaces, however the test ends.
        with workspace("coterie-pods-") as folder:
            sys.exit(subprocess.run([*NAMESPACES, sys.executable, __file__, folder], check=False).returncode)
    os.umask(0o022)
    folder = pathlib.Path(sys.argv[1])
    made = node_image(folder / "image")
    alone(made, folder)
    as_pods(made, folder / "pods")
    finish()


if __name__ == "__main__":
    main()
