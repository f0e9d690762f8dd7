#!/usr/bin/env python3
"""A temporary read error at any point of a node's startup is reported as such, and the next start finds all data."""

import itertools
import os
import pathlib
import shutil
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import shim  # noqa: E402
from harness import default_cluster  # noqa: E402
from nodes import check, eventually, finish, workspace  # noqa: E402


class shimmed(default_cluster):
    def __init__(self, folder):
        super().__init__(folder, "a")
        self.shim = shim.control(self.folder / "a.shim")

    def environment(self, name):
        return {**os.environ, **self.shim.environment(os.environ["CHAOS_SHIM"], self.folder / name)}

    def try_start(self, failing_read):
        """Starts the node and kills it again. Returns whether it served the stored value, and its log."""
        self.shim.forget_files()
        self.shim.set(fail_reads=failing_read)
        (self.folder / "a.log").unlink()
        self.start("a", "--bootstrap", "single")
        eventually(lambda: not self.running() or self.run("a", "kv", "get", "k")[1].strip() == "v")
        served = bool(self.running())
        self.kill("a")
        return served, (self.folder / "a.log").read_text()


def fail_each_read(c):
    data, saved = c.folder / "a", c.folder / "saved"
    data.rename(saved)
    misleading, lost = [], []
    for read in itertools.count(1):
        shutil.copytree(saved, data, ignore=shutil.ignore_patterns("*.sock", "reserve"))
        served, log = c.try_start(read)
        if served or read == 500:
            break
        if "Input/output error" not in log or "move it away" in log:
            misleading.append((read, log[-300:]))
        served, log = c.try_start(0)
        if not served:
            lost.append((read, log[-300:]))
        shutil.rmtree(data)
    check(f"each of the {read - 1} reads of a startup has failed once", 5 < read < 500, read)
    check("the node names the I/O error, and does not advise discarding the data", not misleading, misleading)
    check("the next start finds the data", not lost, lost)


def main():
    with workspace("coterie-reads-") as folder:
        c = shimmed(folder)
        try:
            c.start("a", "--bootstrap", "single")
            check("a node stores a value", c.wait(1) and c.run("a", "kv", "put", "k", "v")[0] == 0 and c.stop("a") == 0)
            fail_each_read(c)
        finally:
            c.end()
    finish()


main()
