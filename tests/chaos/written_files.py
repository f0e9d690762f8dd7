#!/usr/bin/env python3
"""What the command says it has written is there after a loss of power: the folder is synced, too, that has the name."""

import os
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import shim
from harness import default_cluster  # noqa: E402
from nodes import check, finish, workspace  # noqa: E402


def main():
    with workspace("coterie-snapshot-") as folder:
        c = default_cluster(folder, names="a")
        c.start("a", "--bootstrap", "single")
        try:
            check("the node is a cluster", c.wait(1))
            backups = pathlib.Path(folder) / "backups"
            backups.mkdir()
            control = shim.control(pathlib.Path(folder) / "shim")
            environment = {**os.environ, **control.environment(os.environ["CHAOS_SHIM"], backups)}
            for words in (["cluster", "snapshot"], ["key", "generate"]):
                name = words[0]
                done = subprocess.run(c.command("a", *words, str(backups / name)), env=environment, capture_output=True, text=True)
                check(f"{' '.join(words)} writes a file", done.returncode == 0 and (backups / name).exists(), done.stderr)
                check("its name is on the disk", control.keeps_name(name), list(control.files()))
        finally:
            c.end()
    finish()


main()
