"""Builds the TypeScript and Java clients for the tests that use them.

tools/test names an empty directory in CLIENT_BUILDS, so that all tests of one run share each build, which they must not change.
Without that variable, a test builds in its own directory.
"""

import fcntl
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Callable

from nodes import check, finish

CLIENTS = pathlib.Path(__file__).resolve().parents[2] / "src/clients"
NODE_VERSION = 26
NPM = ["--no-audit", "--no-fund", "--no-update-notifier"]
# npm, tsc and eslint end before V8's optimizer pays, and make much garbage. The client itself runs without these.
QUICK = ["--no-opt", "--min-semi-space-size=64", "--max-semi-space-size=64", "--single-threaded-gc"]
PATIENCE = 900  # This ends only a step that hangs. ESLint alone can take five minutes on a loaded machine.


def skip(why: str) -> None:
    print(why)
    sys.exit(77)


def run(folder: pathlib.Path, *words: object, **environment: str) -> tuple[bool, str]:
    done = subprocess.run([str(w) for w in words], cwd=folder, env=os.environ | environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE)
    return done.returncode == 0, done.stdout


def require(what: str, good: bool, output: str) -> None:
    if not check(what, good, output):
        finish()


def missing_node(node: str = "node") -> str | None:
    """Returns the reason to skip a test that needs Node.js and npm, or None. `node` is checked besides the one on the PATH."""
    needed = f"it needs Node.js {NODE_VERSION} or later with npm"
    for program in ("node", node, "npm"):
        if not shutil.which(program):
            return f"{needed}, but {program} is missing"
    for program in ("node", node):
        version = subprocess.check_output([program, "--version"], text=True).strip()
        if int(re.findall(r"\d+", version)[0]) < NODE_VERSION:
            return f"{needed}, but {program} is {version}"
    return None


def quick_node() -> list[str]:
    """Returns the command that runs a build tool."""
    node = str(shutil.which("node"))
    return [node, *QUICK] if run(CLIENTS, node, *QUICK, "-e", "0")[0] else [node]


def copy_with_dependencies(source: pathlib.Path, folder: pathlib.Path) -> None:
    shutil.copytree(source, folder, ignore=shutil.ignore_patterns("node_modules", "dist", "*.tgz"))
    good, output = run(folder, "npm", "ci", "--prefer-offline", "--ignore-scripts", "--include=dev", "--fetch-retries=0", *NPM)
    if not good and re.search(r"\b(ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ENETUNREACH|ETIMEDOUT|ENOTCACHED)\b", output):
        skip(f"npm cannot fetch the dependencies of {source.name}")
    require(f"npm installs the dependencies of {source.name}", good, output)


def build_once(name: str, own: pathlib.Path, build: Callable[[pathlib.Path], None]) -> pathlib.Path:
    """Returns the directory that `build` has created. If the build fails, the next test repeats it, and so reports the same error."""
    folder = pathlib.Path(os.environ.get("CLIENT_BUILDS", own), name)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            unfinished = folder.with_suffix(".unfinished")
            shutil.rmtree(unfinished, ignore_errors=True)
            build(unfinished)
            unfinished.rename(folder)
    return folder


def typescript_build(own: pathlib.Path) -> pathlib.Path:
    """Returns a copy of the sources with its tools and with `dist`. Only typescript.py checks the types and packs the package."""
    def build(folder: pathlib.Path) -> None:
        copy_with_dependencies(CLIENTS / "typescript", folder)
        require("the TypeScript client compiles", *run(folder, *quick_node(), "node_modules/.bin/tsc", "--noCheck", "--noResolve", "--declaration", "false"))

    return build_once("typescript-client", own, build)


def install_typescript(own: pathlib.Path, package: pathlib.Path) -> None:
    build = typescript_build(own)
    shutil.copytree(build / "dist", package / "dist")
    shutil.copy(build / "package.json", package)


def java_jar(own: pathlib.Path) -> pathlib.Path:
    def build(folder: pathlib.Path) -> None:
        require("the jar is built without a warning", *run(CLIENTS, CLIENTS / "java/build.sh", folder))

    [jar] = build_once("java-client", own, build).glob("*.jar")
    return jar
