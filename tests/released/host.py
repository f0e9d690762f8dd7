#!/usr/bin/env python3
"""A program of a user, built with a released library, runs with today's. LIBRARY is today's."""

import os
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))
os.environ.setdefault("COTERIE", "")  # This test does not run the CLI.
from nodes import check, finish, workspace  # noqa: E402
from released import released  # noqa: E402

with workspace("coterie-released-") as folder:
    hosts = released(folder, "host")
    library = pathlib.Path(os.environ["LIBRARY"]).resolve().parent  # the loader looks there before it does beside the program
    for name, host in hosts.items():
        home = pathlib.Path(folder) / f"home-{name}"
        home.mkdir()
        environment = {**os.environ, "LD_LIBRARY_PATH": str(library)}
        done = subprocess.run([host, str(home)], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        check(f"the program of {name} runs with today's library", done.returncode == 0, (done.returncode, done.stdout))
finish()
