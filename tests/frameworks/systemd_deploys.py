#!/usr/bin/env python3
"""Deploys and recovers an application on three machines with a real systemd, with the files and commands of the manual's text.

usage: COTERIE=path/to/coterie [COTERIE_RELEASED=ARCHIVES] [DEBIAN_ROOT=DIRECTORY] systemd_deploys.py

The pages are docs/how-to/deploy-an-application.md and managed-node-runbook.md. If COTERIE_RELEASED names the newest release, the
machines start with its program, and are upgraded. machines.py says how they are isolated.
"""

import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(1, str(ROOT / "tests/integration"))

import machines  # noqa: E402
from machines import TIMEOUT, Failure, call  # noqa: E402
from managed_apps import install  # noqa: E402
from nodes import COTERIE, check, eventually, finish, same, skip  # noqa: E402
from released import COMMIT, released  # noqa: E402

T = TypeVar("T")

DATA = "/var/lib/shop/node"
SETTINGS = "/etc/shop/coterie.toml"
PROGRAM = "/srv/shop/venv/bin/coterie"
SCRIPTS = {"gunicorn": ("gunicorn.app.wsgiapp", "run"), "coterie-worker": ("coterie.tasks._command", "main")}
TASK = '''

@task(retries=3)
def record(key):
    cluster().values.put(f"task/{key}", pathlib.Path(__file__).resolve().parent.name)
'''


class Page:
    def __init__(self, name: str) -> None:
        self.text = (ROOT / "docs/how-to" / name).read_text()
        self.unused = set(re.findall(r"^```sh\n(.*?)^```", self.text, re.M | re.S))

    def files(self) -> dict[str, str]:
        """Returns the blocks whose first line is a comment with a file's name."""
        return {name: body for body, name in re.findall(r"^```(?:ini|toml|python)\n(# (\S+)\n.*?)^```", self.text, re.M | re.S)}

    def commands(self, heading: str) -> list[str]:
        """Returns the `sh` blocks of a section."""
        section = self.text.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        blocks = re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S)
        self.unused -= set(blocks)
        return blocks


GUIDE, RUNBOOK = Page("deploy-an-application.md"), Page("managed-node-runbook.md")


class Shop(machines.Machine):
    def install(self, program: str, key: str) -> None:
        self.run("sudo useradd --system shop\nsudo python3 -m venv --system-site-packages --without-pip /srv/shop/venv")
        shutil.copytree(ROOT / "src/clients/python/coterie", next(self.path("/srv/shop/venv/lib").glob("*/site-packages")) / "coterie")
        self.run("sudo python3 -m compileall -q /srv/shop/venv/lib")
        for name, (module, function) in SCRIPTS.items():
            self.write(f"/srv/shop/venv/bin/{name}",
                       f"#!/srv/shop/venv/bin/python\nfrom {module} import {function}\nraise SystemExit({function}())\n", 0o755)
        self.install_program(program)
        for path, text in GUIDE.files().items():
            if path.startswith("/"):
                self.write(path, re.sub(r'(?m)^bind = ".*"', f'bind = "{self.address}"', text))
        # The test sends its requests over the network, and a busy host must not look like a hung worker.
        self.write("/etc/systemd/system/shop-web.service.d/test.conf",
                   f'[Service]\nEnvironment="GUNICORN_CMD_ARGS=--bind 0.0.0.0:8000 --timeout {TIMEOUT}"\nTimeoutSec={TIMEOUT}\n')
        self.write("/home/admin/cluster.key", key)
        self.switch_to("first")
        for commands in GUIDE.commands("Put the settings in a file") + GUIDE.commands("Run a web server and a worker under systemd"):
            self.run(commands)

    def install_program(self, program: str) -> None:
        for library in re.findall(r"=> (/\S+)", call("ldd", program)):
            copy = self.path("/usr/local/lib") / os.path.basename(library)  # It takes precedence, as GCC's libstdc++ must.
            if not self.path(library).exists() and not copy.exists():
                shutil.copy(library, copy)
        self.run("sudo ldconfig")
        install(program, self.path(PROGRAM).parent)

    def switch_to(self, release: str, prelude: str = "") -> None:
        directory = f"/srv/shop/releases/{release}"
        self.write(f"{directory}/web.py", (ROOT / "tests/frameworks/systemd_app/web.py").read_text())
        # On a busy host, the restart of an unoptimized node can outlast the default session.
        settings = GUIDE.files()["tasks.py"].replace("configure(", "configure(session_ttl=60, ")
        self.write(f"{directory}/tasks.py", f"import pathlib, time\nfrom coterie.tasks import cluster, task\n{prelude}\n{settings}{TASK}")
        self.run(f"sudo ln -sfn {directory} /srv/shop/current")

    def add_setting(self, line: str) -> None:
        self.write(SETTINGS, f"{self.path(SETTINGS).read_text()}{line}\n")

    def deploy(self) -> None:
        self.run(*GUIDE.commands("Deploy a release or a setting"))

    def ask(self, *words: str) -> Any:
        """Returns the JSON output of a command, or an empty dictionary if it fails."""
        try:
            return json.loads(call(os.path.abspath(COTERIE), "--node", self.path(DATA) / "control.sock", "--json", "--timeout", "60s", *words))
        except (Failure, ValueError):
            return {}

    def keys(self, prefix: str) -> set[str]:
        return set(re.findall(rf"^{prefix}(\S+)", self.run(f"sudo -u shop coterie --node {DATA} --timeout 60s kv list {prefix}"), re.M))

    def request(self, key: str) -> str:
        """Returns the release that has answered."""
        with contextlib.closing(http.client.HTTPConnection(self.address, 8000, timeout=TIMEOUT)) as connection:
            connection.request("GET", f"/{key}")
            response = connection.getresponse()
            if response.status != 200:
                raise Failure(f"status {response.status}")
            return response.read().decode()

    def serves(self, release: str | None = None) -> bool:
        try:
            answer = self.request("probe")
        except (OSError, http.client.HTTPException, Failure):
            return False
        return release in (None, answer)

    def node_log(self) -> list[dict[str, Any]]:
        files = [self.path(f"{DATA}/run/{name}") for name in ("log.1", "log")]
        return [json.loads(line) for file in files if file.exists() for line in file.read_text().splitlines()]

    def times_of(self, stage: str) -> list[str]:
        """Returns the times at which the node has logged that it started ("node"), or has "stopped"."""
        return [line["time"] for line in self.node_log() if re.match(rf"{stage}\b", line["message"])
                and (stage != "node" or "epoch" in line.get("fields", {}))]

    def print_logs(self) -> None:
        print(f"The end of the node's log on {self.name}:", *(f"{line['time']} {line['message']}" for line in self.node_log()[-30:]), sep="\n")
        if self.process:
            print(f"The end of the journal on {self.name}:", self.run("sudo journalctl --no-pager --lines 50"), sep="\n")


def on_all(shops: list[Shop], action: Callable[[Shop], T]) -> list[T]:
    with ThreadPoolExecutor(len(shops)) as pool:
        return list(pool.map(action, shops))


def wait_until_healthy(shops: list[Shop]) -> None:
    for shop in shops:
        eventually(shop.serves, within=TIMEOUT)
    if len(shops) == 3:
        shops[0].run(f"sudo -u shop coterie --node {DATA} status --replaceable --wait 5m")


@contextlib.contextmanager
def under_load(title: str, shops: list[Shop], watched: list[Shop]) -> Iterator[None]:
    """Sends requests to `shops` during the block. The nodes of `watched` must run and have a quorum all the time."""
    stop, numbers, prefix = threading.Event(), itertools.count(), title.replace(" ", "-") + "/"
    acknowledged: set[str] = set()
    errors: list[str] = []
    outages: list[str] = []

    def send(shop: Shop) -> None:
        while not stop.wait(0.2):
            key = str(next(numbers))
            try:
                shop.request(prefix + key)
                acknowledged.add(key)
            except (OSError, http.client.HTTPException, Failure) as error:
                errors.append(f"{shop.name}: {error!r}")

    def watch(shop: Shop) -> None:
        while not stop.wait(0.3):
            if not (status := shop.ask("status")).get("quorum"):
                outages.append(f"{shop.name}: {status.get('warnings', 'no node')}")

    def wait_for_requests() -> None:
        count = len(acknowledged) + 5 * len(shops)
        eventually(lambda: len(acknowledged) >= count, within=TIMEOUT)

    threads = [threading.Thread(target=job, args=[shop], daemon=True) for job, group in ((send, shops * 2), (watch, watched)) for shop in group]
    for thread in threads:
        thread.start()
    try:
        wait_for_requests()
        yield
        wait_for_requests()
    finally:
        stop.set()
    for thread in threads:
        thread.join()
    check(f"{title}: none of {len(acknowledged) + len(errors)} requests fails", not errors, f"{len(errors)} failed: {errors[:3]}")
    if watched:
        check(f"{title}: the quorum is never lost", not outages, f"{len(outages)} checks failed: {sorted(set(outages))[:3]}")
    same(f"{title}: no write is lost", acknowledged - shops[0].keys(f"web/{prefix}"), set())
    check(f"{title}: every task runs", eventually(lambda: acknowledged <= shops[0].keys(f"task/{prefix}"), within=TIMEOUT))


def check_isolation(shop: Shop) -> None:
    """Reads what the machine may do, without trying anything."""
    status = pathlib.Path(f"/proc/{shop.init}/status").read_text()
    same("process 1 can never have more than its listed capabilities", re.findall(r"^CapBnd:\s*0*(\w+)", status, re.M), ["1fb"])
    mounts = {words[1]: words[3][:2] for words in map(str.split, shop.run("cat /proc/mounts").splitlines())}
    same("the kernel's settings are read-only", [mounts.get(path) for path in ("/sys", "/proc/sys")], ["ro", "ro"])
    same("there are no disks or other devices", shop.run("find /dev -type b -o -type c -not -path '/dev/pts/*' | sort | xargs").split(),
         [f"/dev/{name}" for name in ("full", "null", "random", "urandom", "zero")])
    check("its services are in the test's control group", (shop.group / "system.slice").exists())


def roll(title: str, shops: list[Shop], change: Callable[[Shop], None], is_updated: Callable[[Shop], object]) -> None:
    before = on_all(shops, lambda shop: len(shop.times_of("node")))
    with under_load(title, shops, []):
        on_all(shops, change)
        on_all(shops, Shop.deploy)
        eventually(lambda: all(map(is_updated, shops)), within=TIMEOUT)
        wait_until_healthy(shops)
    same(f"{title}: each node restarts once", [len(shop.times_of("node")) - count for shop, count in zip(shops, before)], [1] * len(shops))
    outages = sorted((shop.times_of("stopped")[-1], shop.times_of("node")[-1]) for shop in shops)
    check(f"{title}: they restart one at a time", all(end < begin for (_, end), (begin, _) in itertools.pairwise(outages)), outages)
    [status] = GUIDE.commands("Check that all nodes are updated")
    check(f"{title}: no node is outdated", eventually(lambda: "outdated" not in shops[0].run(status), within=TIMEOUT))


def upgrade(shops: list[Shop]) -> None:
    version = call(COTERIE, "--version").split()[1]
    roll("a new version", shops, lambda shop: shop.install_program(COTERIE), lambda shop: shop.ask("status").get("version") == version)


def change_setting(shops: list[Shop]) -> None:
    """The pair at the end of the test needs this setting."""
    roll("a new setting", shops, lambda shop: shop.add_setting("transfer-vote-on-stop = true"),
         lambda shop: any(row["name"] == "transfer-vote-on-stop" and row["value"] for row in shop.ask("config")))


def deploy_code(shops: list[Shop]) -> None:
    *running, off = shops
    off.power_off(gracefully=True)
    same("a shutdown stops the node gracefully", len(off.times_of("stopped")), len(off.times_of("node")))
    wait_until_healthy(running)
    starts = on_all(running, lambda shop: shop.times_of("node"))
    with under_load("new code", running, running):
        # Each release takes longer to load than a node lingers by default.
        for release in ("second", "third"):
            on_all(running, lambda shop: shop.switch_to(release, "time.sleep(8)"))
            on_all(running, Shop.deploy)
            for shop in running:
                eventually(lambda: shop.serves(release), within=TIMEOUT)
            eventually(lambda: running[0].serves() and release in json.dumps(running[0].ask("kv", "get", "task/probe")), within=TIMEOUT)
    with under_load("broken code", running, running):
        running[0].switch_to("broken", "raise ImportError")
        try:
            running[0].deploy()
            check("the deploy of a broken release fails", False)
        except Failure as failure:
            check("the deploy of a broken release fails", "shop-web.service" in str(failure), failure)
        on_all(running, lambda shop: shop.switch_to("fourth"))
    same("no node has restarted", on_all(running, lambda shop: shop.times_of("node")), starts)
    off.boot()
    wait_until_healthy(shops)
    check("the machine returns after a boot", True)


def restore(shops: list[Shop]) -> None:
    first, second, third = shops
    first.request("saved")
    first.run(*RUNBOOK.commands("Back up the cluster"))
    first.request("unsaved")
    old = first.ask("status")["cluster_id"]
    set_aside, restore_one, start = RUNBOOK.commands("Restore a snapshot")
    on_all(shops, lambda shop: shop.run(set_aside))
    same("stopping the application leaves no process", on_all(shops, lambda shop: shop.run("ps -o args= -u shop || true")), [""] * 3)
    shutil.copy(next(first.path("/var/lib/shop").glob("*.snapshot")), second.path("/home/admin/shop.snapshot"))
    printed = second.run(restore_one)
    check("restore says how to start a managed node", "start the application with its settings unchanged" in printed, printed)
    for shop in (second, first, third):
        shop.run(start)
    wait_until_healthy(shops)
    clusters = {shop.ask("status")["cluster_id"] for shop in shops}
    check("all machines are in one new cluster", len(clusters - {old}) == len(clusters) == 1, clusters)
    same("it has the snapshot's data", [shop.keys("web/") & {"saved", "unsaved"} for shop in shops], [{"saved"}] * 3)


def lose_disk(shops: list[Shop]) -> None:
    *others, shop = shops
    stop, start = RUNBOOK.commands("Replace a lost disk")
    with under_load("a lost disk", others, []):
        shop.run("sudo mv /var/lib/shop /var/lib/lost\nsudo rm -r /var/lib/lost")
        shop.run(stop)
        check("the node that has lost its disk is gone", eventually(lambda: not shop.run("ps -o args= -u shop || true")))
        shop.run(start)
        wait_until_healthy(shops)
    check("the new node has the data", "saved" in shop.keys("web/"))


def retire(shops: list[Shop]) -> None:
    *pair, retired = shops
    stop, remove = RUNBOOK.commands("Retire a machine")
    with under_load("a retirement", pair, []):
        retired.run(stop)
        pair[0].run(remove)
    same("two members remain", sorted(m["name"] for m in pair[0].ask("members") if m["state"] != "left"), [shop.name for shop in pair])
    retired.power_off(gracefully=True)
    retired.boot()
    same("the retired machine starts nothing when it boots", retired.run("ps -o args= -u shop || true"), "")
    retired.power_off(gracefully=False)


def voter_and_standby(pair: list[Shop]) -> list[Shop]:
    def find() -> list[Shop]:
        roles = {shop.ask("status").get("role"): shop for shop in pair}
        return [roles["voter"], roles["standby"]] if set(roles) == {"voter", "standby"} else []

    return eventually(find, within=TIMEOUT)


def switch_over(pair: list[Shop]) -> None:
    _, standby = voter_and_standby(pair)
    with under_load("a switch-over", pair, []):
        standby.run(*RUNBOOK.commands("Switch over a pair"))
    same("the vote has moved", voter_and_standby(pair)[0].name, standby.name)


def fail_over(pair: list[Shop]) -> None:
    voter, survivor = voter_and_standby(pair)
    voter.request("replicated")
    eventually(lambda: survivor.ask("kv", "get", "--stale", "web/replicated"), within=TIMEOUT)
    voter.power_off(gracefully=False)
    eventually(lambda: "sole_voter_down" in json.dumps(survivor.ask("status")), within=TIMEOUT)
    recover, rejoin = RUNBOOK.commands("Fail over a pair")
    survivor.run(recover)
    wait_until_healthy([survivor])
    survivor.request("recovered")
    voter.boot()
    eventually(lambda: voter.ask("status"), within=TIMEOUT)
    voter.run(rejoin)
    wait_until_healthy(pair)
    same("both machines have the survivor's data", [shop.keys("web/") >= {"replicated", "recovered"} for shop in pair], [True, True])


def set_up(shops: list[Shop], program: str, folder: pathlib.Path) -> None:
    call(COTERIE, "key", "generate", folder / "cluster.key")
    on_all(shops, Shop.boot)
    check_isolation(shops[0])
    on_all(shops, lambda shop: shop.install(program, (folder / "cluster.key").read_text()))
    wait_until_healthy(shops)
    check("three machines form a cluster", True)


def main() -> None:
    if why := machines.missing():
        print(f"skipped: {why}")
        sys.exit(77)
    rack = machines.isolate(["gunicorn", "procps", "python3-venv"])
    shops = [Shop(rack, f"shop{number}", number) for number in (1, 2, 3)]
    old = released(rack.folder / "released", "coterie")[COMMIT] if COMMIT in os.environ.get("COTERIE_RELEASED", "") else None
    try:
        set_up(shops, old or COTERIE, rack.folder)
        if old:
            upgrade(shops)
        else:
            skip("a new version", f"it needs the newest release ({COMMIT}) in COTERIE_RELEASED")
        for step in (change_setting, deploy_code, restore, lose_disk, retire):
            step(shops)
        for step in (switch_over, fail_over):
            step(shops[:2])
        same("every command of the runbook has run", RUNBOOK.unused, set())
    except (AssertionError, Failure) as failure:
        for shop in shops:
            shop.print_logs()
        check("the remaining steps can run", False, failure)
    finish()


if __name__ == "__main__":
    main()
