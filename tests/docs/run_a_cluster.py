#!/usr/bin/env python3
"""Follows docs/how-to/run-a-cluster.md literally, up to "Configure a node", and then misuses the install scripts.
It continues with the life of that cluster: a key rotation, a renewal, lost disks, a restore, and a new start with a mistyped address.

usage: COTERIE=build/tools/coterie/coterie run_a_cluster.py

The test runs in network, mount and process namespaces of its own, so the page's addresses lead nowhere else, and nothing
outlives it. Each machine is a further network and mount namespace that looks like a freshly installed package. Small
scripts stand in for ssh, sudo and systemctl; the last runs the ExecStart of the packaged unit as the unit's user.
"""

import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import sys

from run_page import ROOT, report, run, steps_of

from nodes import COTERIE, check, eventually, finish, same, workspace  # run_page has put their directory on the path.

PAGE = ROOT / "docs/how-to/run-a-cluster.md"
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
PLACE = pathlib.Path("/run/test")
SETUP = PLACE / "page/clone/cluster"
MACHINES = {"10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.2", "10.0.0.3": "10.0.0.3", "db4.example.org": "10.0.0.4"}
UNIT = dict(re.findall(r"^(\w+)=(.*)", (ROOT / "tools/packaging/coterie.service").read_text(), re.M))
USER_ID = 64_123
KEY_FILE = "/var/lib/coterie/cluster.key"
JOINED, WAITING = "has joined the cluster", "has not joined yet"

STAND_INS = {
    "ssh": f'''machine=$(cat {PLACE}/"$1".pid) || exit 255
        shift
        exec nsenter --target "$machine" --net --mount env -i PATH="$PATH" sh -c "$*"''',
    "sudo": f'''[ "$1" = -u ] || exec "$@"
        shift
        exec setpriv --regid {USER_ID} --clear-groups --reuid "$@"''',
    "systemctl": f'''pid=$(cat /run/coterie/pid 2>/dev/null)
        case $1 in enable) exit 0 ;; start) [ ! -e "/proc/${{pid:-0}}/exe" ] || exit 0 ;; restart | stop) ;; *) exit 1 ;; esac
        while [ -n "$pid" ] && kill -9 "$pid" 2>/dev/null && grep -qsv ') Z ' /proc/$pid/task/*/stat; do sleep 0.05; done
        [ $1 != stop ] || exit 0
        RUNTIME_DIRECTORY=/run/coterie setsid setpriv --reuid {UNIT["User"]} --regid {USER_ID} --clear-groups \\
          {UNIT["ExecStart"].removeprefix("/usr/bin/")} >>/run/coterie/log 2>&1 &
        echo $! >/run/coterie/pid
        until coterie status >/dev/null 2>&1; do
          [ -e /proc/$!/exe ] || {{ cat /run/coterie/log >&2; exit 1; }}
          sleep 0.1
        done''',
}


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True, capture_output=True, text=True)


def ssh(host: str, command: str, text: str = "") -> tuple[int, str]:
    done = subprocess.run([PLACE / "bin/ssh", host, command], input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
    return done.returncode, done.stdout


def must_ssh(host: str, command: str) -> None:
    status, output = ssh(host, command)
    if status != 0:
        raise subprocess.CalledProcessError(status, command, stderr=output)


def private_etc(name: str) -> str:
    """Returns commands that make /etc writable without changing the real one."""
    layer = PLACE / f"etc-{name}"
    return f"mkdir {layer} {layer}-work; mount -t overlay -o lowerdir=/etc,upperdir={layer},workdir={layer}-work none /etc"


def create_machine(number: int, host: str, address: str) -> None:
    holder = subprocess.Popen(["unshare", "--net", "--mount", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
    assert holder.stdout is not None
    holder.stdout.readline()
    (PLACE / f"{host}.pid").write_text(str(holder.pid))
    shell(f"ip link add to{number} up master switch type veth peer name eth0 netns {holder.pid}")
    # Debian maps a machine's own name to 127.0.1.1.
    hosts = "127.0.1.1" if host != address else MACHINES["db4.example.org"]
    script = f"""set -e
        ip address add {address}/24 dev eth0; ip link set eth0 up; ip link set lo up
        {private_etc(host)}
        for place in /tmp /var/lib /run/coterie; do mount -t tmpfs -o mode=755 none $place; done
        printf '127.0.0.1 localhost\\n{hosts} db4.example.org\\n' >/etc/hosts
        sed -i /^coterie:/d /etc/passwd; echo coterie:x:{USER_ID}:{USER_ID}::/var/lib/coterie:/bin/false >>/etc/passwd
        install -d -o coterie -m 700 /var/lib/coterie /run/coterie
        rm -rf /etc/coterie; mkdir /etc/coterie; coterie config --sample >/etc/coterie/coterie.toml"""
    must_ssh(host, script)


def create_network() -> None:
    shell(f"mount -t tmpfs -o mode=755 none /run; mkdir -p {PLACE}/bin {PLACE}/page /run/coterie")
    (PLACE / "bin/coterie").touch()
    subprocess.run(["mount", "--bind", COTERIE, PLACE / "bin/coterie"], check=True, capture_output=True, text=True)
    for name, script in STAND_INS.items():
        (PLACE / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (PLACE / "bin" / name).chmod(0o755)
    os.environ.update(PATH=f"{PLACE}/bin:{os.environ['PATH']}", PYTHONPATH=str(ROOT / "src/clients/python"), no_proxy="*")
    shell("ip link set lo up; ip link add switch up type bridge forward_delay 0; ip address add 10.0.0.100/24 dev switch")
    for number, (host, address) in enumerate(MACHINES.items()):
        create_machine(number, host, address)


def serves_its_certificate(host: str, name: str) -> bool:
    context = ssl.create_default_context(cafile=SETUP / "ca.pem")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    with socket.create_connection((MACHINES[host], 7420), timeout=60) as plain, context.wrap_socket(plain, server_hostname=host) as tls:
        return tls.getpeercert(binary_form=True) == ssl.PEM_cert_to_DER_cert((SETUP / name / "node.pem").read_text())


def check_result() -> None:
    for host, name in zip(MACHINES, ("node1", "node2", "node3", "db4")):
        check(f"{name} serves its renewed certificate", eventually(lambda: serves_its_certificate(host, name)))
    same("the keys are private", ssh("10.0.0.1", "stat -c %U:%a /etc/coterie/node.key /var/lib/coterie/cluster.key"), (0, "coterie:600\n" * 2))
    same("the packaged configuration is kept", ssh("10.0.0.1", "coterie config --sample | cmp - /etc/coterie/coterie.toml.~1~"), (0, ""))


def check_install_script() -> None:
    host, script = "db4.example.org", (SETUP / "db4/install.sh").read_text()
    snapshot = "cat /etc/coterie/* /var/lib/coterie/cluster.key /run/coterie/pid | cksum"

    def changes_nothing(what: str, text: str, status: int, message: str) -> None:
        before, done = ssh(host, snapshot), ssh(host, "sh", text)
        check(what, done[0] == status and message in done[1] and ssh(host, snapshot) == before, done)

    changes_nothing("another machine's script is refused", (SETUP / "node1/install.sh").read_text(), 1, "is not the key of node1")
    must_ssh(host, "echo '# rotated' >>/var/lib/coterie/cluster.key; echo '# edited' >>/etc/coterie/coterie.toml")
    changes_nothing("a changed key and configuration are kept", script, 0, "kept /etc/coterie/coterie.toml")
    must_ssh(host, "rm /etc/coterie/node.key")
    changes_nothing("existing data is refused", script, 1, "has the data of another node")
    done = ssh(host, "sh -s -- --force", script)
    kept = ssh(host, "tail -qn 1 /var/lib/coterie/cluster.key /etc/coterie/coterie.toml.~2~")
    check("--force keeps the cluster key and a backup", done[0] == 0 and kept == (0, "# rotated\n# edited\n"), (done, kept))
    same("and restarts the node", ssh(host, "coterie kv get greeting --timeout 1m"), (0, "hello"))


def install(what: str, host: str, script: pathlib.Path, status: int, message: str, options: str = "") -> str:
    done = ssh(host, f"sh -s -- {options}", script.read_text())
    check(what, done[0] == status and message in done[1], done)
    return done[1]


def follow_advice(output: str, directory: pathlib.Path, member: str, machine: str = "") -> None:
    command = next(line for line in output.splitlines() if line.startswith("  ssh MEMBER"))
    shell(f"cd {directory}; " + command.replace("MEMBER", member).replace("MACHINE", machine))


def wipe(host: str) -> None:
    same(f"{host} loses its data", ssh(host, "systemctl stop coterie && find /var/lib/coterie -mindepth 1 -delete"), (0, ""))


def rotate_key(host: str) -> None:
    """Rotates the key on the three founders. The commands report db4 as offline."""
    def founders_complete(step: str) -> bool:
        return [n["node"] for n in printed(f"key {step}") if n["outcome"] != "refused"] == ["node1", "node2", "node3"]

    def printed(command: str) -> list[dict[str, str]]:
        return list(json.loads(ssh(host, f"coterie --json {command} 2>/dev/null")[1] or "[]"))

    must_ssh(host, "coterie key generate /tmp/new.key")
    old, new = printed("key list")[0]["sends"], printed("key list /tmp/new.key")[0]["key"]
    for step in ("install /tmp/new.key", f"use {new}", f"remove {old}"):
        check(f"key {step.split()[0]} succeeds", eventually(lambda: founders_complete(step)))


def check_life_after_rotation() -> None:
    node1, node2, db4 = (SETUP / name / "install.sh" for name in ("node1", "node2", "db4"))
    same("db4 stops before the rotation", ssh("db4.example.org", "kill $(cat /run/coterie/pid)"), (0, ""))
    check("db4 is down", eventually(lambda: not re.search(r"db4 .*alive", ssh("10.0.0.1", "coterie key list")[1])))
    rotate_key("10.0.0.1")
    current = ssh("10.0.0.1", f"cat {KEY_FILE}")

    shell(f"coterie init --dir {SETUP} --renew")
    for options in ("", "--force"):
        output = install(f"a renewal {options} with the retired key names it", "10.0.0.1", node1, 0, f"kept {KEY_FILE}", options)
        check("and leaves the member its key", JOINED in output and ssh("10.0.0.1", f"cat {KEY_FILE}") == current, output)
    check("the certificate is renewed", eventually(lambda: serves_its_certificate("10.0.0.1", "node1")))

    output = install("a member that missed the rotation fails", "db4.example.org", db4, 1, "is a member, but its cluster key is refused")
    follow_advice(output, SETUP, "10.0.0.1", "db4.example.org")
    install("and returns after the printed fix", "db4.example.org", db4, 0, JOINED)

    wipe("10.0.0.2")
    output = install("a new disk with the retired key fails", "10.0.0.2", node2, 1, "has not joined, because its cluster key is refused")
    follow_advice(output, SETUP, "10.0.0.1")
    install("and joins after the printed fix", "10.0.0.2", node2, 0, JOINED)
    same("with the cluster's data", ssh("10.0.0.2", "coterie kv get greeting --timeout 1m"), (0, "hello"))
    wipe("db4.example.org")
    output = install("the next replacement joins at once", "db4.example.org", db4, 0, JOINED)
    check("without a remark about the key", KEY_FILE not in output, output)


def check_restore() -> None:
    """Follows the recipe for packaged nodes, and uses the outage to add the production checklist's settings."""
    recipe = PAGE.with_name("backup-and-disaster-recovery.md").read_text().partition("### Restore packaged nodes")[2]
    set_aside, restore = re.findall(r"```sh\n(.*?)```", recipe, re.S)[:2]
    settings = re.findall(r"```toml\n(.*?)```", PAGE.with_name("production-checklist.md").read_text(), re.S)[0]
    must_ssh("10.0.0.1", "coterie cluster snapshot /tmp/backup --timeout 1m && coterie kv put greeting later --timeout 1m")
    for host in MACHINES:
        same(f"{host} sets its data aside", ssh(host, f"set -e; {set_aside} cat >>/etc/coterie/coterie.toml", settings + 'cluster = "shop"\n'), (0, ""))
    must_ssh("10.0.0.1", "set -e; " + restore.replace("FILE", "/tmp/backup"))
    for host in MACHINES:
        must_ssh(host, "systemctl start coterie && coterie status --ready --wait 1m")
        same(f"{host} has the restored data", ssh(host, "coterie kv get greeting --timeout 1m"), (0, "hello"))


def check_corrected_address() -> None:
    typo, corrected, hosts = PLACE / "typo", PLACE / "corrected", ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
    shell(f"coterie init --dir {typo} 10.0.0.1 10.0.0.2 10.0.0.33; coterie init --dir {corrected} {' '.join(hosts)}")
    snapshot = f"cat /etc/coterie/* {KEY_FILE} /run/coterie/pid | cksum"
    before = ssh(hosts[0], snapshot)
    install("a new directory does not take over a member", hosts[0], typo / "node1/install.sh", 1, "whose key is not in this script", "--force")
    same("and changes nothing", ssh(hosts[0], snapshot), before)

    for host in MACHINES:
        wipe(host)
    for number, status, message in ((1, 0, WAITING), (2, 0, WAITING), (3, 1, "did not start")):
        install(f"with a mistyped address, node{number} {message}", hosts[number - 1], typo / f"node{number}/install.sh", status, message, "--force")
    for number, status, message in ((1, 1, "run its scripts on the other machines"), (2, 0, WAITING), (3, 0, JOINED)):
        install(f"with the corrected one, node{number}: {message}", hosts[number - 1], corrected / f"node{number}/install.sh", status, message, "--force")
    for host in hosts:
        same(f"{host} has the new directory's key", ssh(host, f"cat {KEY_FILE}"), (0, (corrected / "cluster.key").read_text()))
        same("and a backup of the old one", ssh(host, f"cat {KEY_FILE}.~1~"), (0, (typo / "cluster.key").read_text()))
        same("and is ready", ssh(host, "coterie status --ready --wait 1m"), (0, ""))


def skip_all(why: str) -> None:
    print(f"this machine cannot simulate a network: {' '.join(why.split())}")
    sys.exit(77)


def main() -> None:
    if sys.argv[1:] != ["isolated"]:
        if missing := [tool for tool in ("unshare", "nsenter", "setpriv", "ip") if not shutil.which(tool)]:
            skip_all(f"{', '.join(missing)} not installed")
        if os.geteuid() != 0 or subprocess.run([*ISOLATED, "true"], capture_output=True).returncode != 0:
            skip_all("namespaces need root")
        os.execvp(ISOLATED[0], [*ISOLATED, sys.executable, __file__, "isolated"])
    if os.getpid() != 1:
        sys.exit(__doc__)
    os.umask(0o022)
    try:
        create_network()
    except subprocess.CalledProcessError as e:
        skip_all(e.stderr)
    steps = steps_of(PAGE.read_text(encoding="utf-8").partition("\n## Configure a node")[0])
    commands = "".join(step.commands for step in steps)
    same("six commands precede the application", commands.partition("python3")[0].count("\n"), 6)
    with workspace("coterie-docs-") as logs:
        try:
            run(steps, PLACE / "page")
            report(PAGE.name, steps, PLACE / "page")
            if (PLACE / f"page/{steps[-1].line}.done").exists():
                check_result()
                check_install_script()
                check_life_after_rotation()
                check_restore()
                check_corrected_address()
        finally:  # The machines' file systems end with this process.
            for host in MACHINES:
                pathlib.Path(logs, f"{host}.log").write_text(ssh(host, "cat /run/coterie/log")[1])
    finish()


main()
