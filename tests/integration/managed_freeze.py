#!/usr/bin/env python3
"""A frozen managed node is replaced, and no other node is ever killed (docs/reference/managed-node.md).

usage: COTERIE=path/to/coterie managed_freeze.py
"""

import os
import signal
import subprocess

from managed_apps import Application, cli, must, next_node, run_parts, single, told
from nodes import COTERIE, alive, check, eventually, never

LONGER_THAN_A_FREEZE = 36


def frozen(folder):
    application = Application(single(folder))
    pid = application.ready()["pid"]
    must(folder, "kv", "put", "k", "kept")
    os.kill(pid, signal.SIGSTOP)
    check("a frozen node is killed", eventually(lambda: not alive(pid)))
    check("and restarted with its data", next_node(folder, pid) and cli(folder, "kv", "get", "k") == "kept", application.lines)
    check("the log says why", application.logged("has not responded for 30"), application.lines)


def survives_a_pause(what, folder, node, *others):
    for pid in (node, *others):
        os.kill(pid, signal.SIGSTOP)
    never(lambda: not alive(node), LONGER_THAN_A_FREEZE)
    for pid in others:
        os.kill(pid, signal.SIGCONT)
    check(f"{what} is not killed", never(lambda: not alive(node), 2))
    os.kill(node, signal.SIGCONT)
    check("and it resumes", eventually(lambda: told(folder, "status").get("ready")) and alive(node))


def paused_container(folder):
    application = Application(single(folder))
    survives_a_pause("a node that was paused with its application", folder, application.ready()["pid"], application.process.pid)


def external(folder):
    node = subprocess.Popen([COTERIE, "run", "--data", folder, "--bind", "127.0.0.1:0", "--bootstrap", "single"], stderr=subprocess.DEVNULL)
    must(folder, "status", "--ready", "--wait", "60s")
    Application(single(folder)).ready()
    survives_a_pause("an external node", folder, node.pid)


if __name__ == "__main__":
    run_parts(frozen, paused_container, external)
