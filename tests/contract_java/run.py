#!/usr/bin/env python3
"""Checks what a clustered Java plugin expects of the services, against three managed nodes.

usage: COTERIE=path/to/coterie run.py [WORDS]
With words, such as "local job", it runs only the checks whose names contain them. Many checks have time bounds, so use a quiet machine.
JOBS (10000) is the number of jobs for one runner. The status is 0 if no check fails, 1 if some do, and 2 if they could not run.
"""

import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "integration"))

from nodes import workspace  # noqa: E402
from ports import free_ports  # noqa: E402

CLIENT = HERE.parents[1] / "src/clients/java"
QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]


def require(what: str, *words: object) -> str:
    """Runs a step of the build, and returns its output."""
    done = subprocess.run([str(word) for word in words], stdout=subprocess.PIPE, text=True, timeout=600)
    if done.returncode != 0:
        print(f"{done.stdout}could not run: {what} has failed")
        sys.exit(2)
    return done.stdout.strip()


def main() -> None:
    missing = [tool for tool in ("java", "javac", "jar", "checkstyle") if not shutil.which(tool)]
    if missing:
        print("not installed: " + ", ".join(missing))
        sys.exit(77)
    selection = sys.argv[1:]
    with workspace("coterie-contract-") as name:
        folder = pathlib.Path(name)
        (folder / "run").mkdir(mode=0o700)
        jar = require("building the client", CLIENT / "build.sh", folder)
        require("compiling the check", "javac", *("-J" + word for word in QUICK), "-encoding", "UTF-8", "-proc:none", "-Xlint:all,-try", "-Werror",
                "-cp", jar, "-d", folder / "classes", *HERE.glob("*.java"), HERE.parent / "clients/java/Waiting.java")
        if not selection:
            require("Checkstyle", "checkstyle", "-c", CLIENT / "checkstyle.xml", *HERE.glob("*.java"))
        environment = {key: value for key, value in os.environ.items() if not key.startswith("COTERIE_") and key != "NOTIFY_SOCKET"}
        environment.update(COTERIE_BIN=os.path.abspath(os.environ["COTERIE"]), PORTS=",".join(map(str, free_ports(40))),
                           XDG_RUNTIME_DIR=str(folder / "run"), XDG_STATE_HOME=str(folder / "state"))
        status = subprocess.run(["java", *QUICK, "-cp", f"{jar}:{folder / 'classes'}", "contract.Contract", *selection],
                                cwd=folder, env=environment, timeout=1100).returncode
        if status != 0:
            print("the end of the clients' log:", (folder / "client.log").read_text(errors="replace")[-3000:], file=sys.stderr)
        sys.exit(status)


if __name__ == "__main__":
    main()
