#!/usr/bin/env python3
"""`coterie dev`: shows all four services on real processes, survives the death of one, and leaves nothing behind.

usage: COTERIE=path/to/coterie dev_once.py
"""

import os
import pathlib
import re
import signal
import subprocess

from nodes import COTERIE, TIMEOUT, alive, check, eventually, finish, workspace


def all_end(pids):
    return eventually(lambda: not any(map(alive, pids)))


def read_until(stream, pattern):
    """Lines up to the first that fits; the watchdog ends a read that never comes."""
    seen = ""
    for line in stream:
        seen += line
        if re.search(pattern, line):
            return seen, True
    return seen, False


def pids_of(text):
    return [int(p) for p in re.findall(r" pid (\d+)", text.split("\n")[0])]


def start(*more):
    return subprocess.Popen([COTERIE, "dev", *more], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)


def addresses_of(dev):
    """Reads the first line of `dev`, and returns the addresses of its nodes."""
    return {address_of(pid) for pid in pids_of(dev.stdout.readline())}


def address_of(pid):
    # Until exec has finished, the command line is that of `dev`, or empty.
    arguments = eventually(lambda: pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0"), lambda words: "--bind" in words)
    return arguments[arguments.index("--bind") + 1]


def concurrent():
    for dev in [start("--once"), start("--once")]:
        text = dev.stdout.read()
        check("a demo that starts together with another keeps its nodes", dev.wait() == 0 and "exited" not in text, text)


def once(folder):
    done = subprocess.run([COTERIE, "dev", "--once"], capture_output=True, text=True, timeout=90)
    check("--once sees all four", done.returncode == 0, done.stdout + done.stderr)
    check("no process is left", all_end(pids_of(done.stdout)))
    check("no data is left", not list(folder.glob("coterie-dev-*")))
    done = subprocess.run([COTERIE, "dev", "--once", "--nodes", "1"], capture_output=True, text=True, timeout=90)
    check("--once refuses a single node", done.returncode == 2 and "at least 2 nodes" in done.stderr, done.stderr)


def survives(folder):
    dev = start()
    text, formed = read_until(dev.stdout, r"formed:")
    pids = pids_of(text)
    check("three nodes", formed and len(pids) == 3, text)
    addresses = set(map(address_of, pids))
    os.kill(pids[1], signal.SIGKILL)
    text, noticed = read_until(dev.stdout, r"b is unreachable")
    check("a killed node is shown", noticed, text)
    text, goes_on = read_until(dev.stdout, r"(lock|job) .* (a|c)")
    check("the others go on", goes_on, text)
    second = start("--once")
    shared = addresses & addresses_of(second)
    check("a second demo does not take the killed node's port", not shared, shared)
    text = second.stdout.read()
    check("the second demo succeeds", second.wait() == 0, text)
    dev.send_signal(signal.SIGINT)
    check("Ctrl-C ends it with 0", dev.wait(TIMEOUT) == 0)
    check("no process is left after Ctrl-C", all_end(pids))
    check("no data is left after Ctrl-C", not list(folder.glob("coterie-dev-*")))


def killed(folder):
    dev = start()
    text, _ = read_until(dev.stdout, r" pid ")
    dev.kill()
    dev.wait()
    check("no process outlives a killed dev", all_end(pids_of(text)))
    check("nor its data", eventually(lambda: not list(folder.glob("coterie-dev-*"))))


def main():
    signal.alarm(280)
    with workspace("coterie-test-") as name:
        folder = pathlib.Path(name)
        os.environ["TMPDIR"] = os.environ["XDG_RUNTIME_DIR"] = name
        once(folder)
        concurrent()
        survives(folder)
        killed(folder)
    finish()


if __name__ == "__main__":
    main()
