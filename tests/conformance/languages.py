"""Builds each client with its driver. tests/clients checks the packaging, the types and the style of the clients."""

import pathlib
import re
import shutil
import sys

from nodes import check, finish
from typescript import NODE, NPM, QUICK, run, skip

DRIVERS = pathlib.Path(__file__).resolve().parent / "drivers"
CLIENTS = DRIVERS.parents[2] / "src/clients"
QUICK_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]


def require(tool: str, version: tuple[int, ...] = ()) -> None:
    if not shutil.which(tool):
        skip(f"{tool} is not installed")
    if version:
        found = re.search(r"^(?:v|javac )([\d.]+)", run(DRIVERS, tool, "--version")[1], re.M)
        if not found or tuple(map(int, found[1].split("."))) < version:
            skip(f"{tool} is older than {'.'.join(map(str, version))}")


def step(what: str, good: bool, output: str) -> None:
    if not check(what, good, output):
        finish()


def build_python(folder: pathlib.Path) -> list[str]:
    shutil.copytree(CLIENTS / "python/coterie", folder / "coterie")
    return [sys.executable, str(shutil.copy(DRIVERS / "driver.py", folder))]


def build_typescript(folder: pathlib.Path) -> list[str]:
    require("node", (18, 18))
    require("npm")
    shutil.copytree(CLIENTS / "typescript", folder, ignore=shutil.ignore_patterns("node_modules", "dist", "*.tgz"))
    good, output = run(folder, "npm", "ci", "--prefer-offline", "--ignore-scripts", "--include=dev", "--fetch-retries=0", *NPM)
    if not good and re.search(r"\b(ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ENETUNREACH|ETIMEDOUT|ENOTCACHED)\b", output):
        skip("npm cannot fetch TypeScript")
    step("npm installs TypeScript", good, output)
    quick = QUICK if run(folder, "node", *QUICK, "-e", "0")[0] else []
    step("the TypeScript client compiles", *run(folder, "node", *quick, "node_modules/.bin/tsc", "--noCheck", "--declaration", "false"))
    return [NODE, str(shutil.copy(DRIVERS / "driver.mjs", folder))]


def build_java(folder: pathlib.Path) -> list[str]:
    require("javac", (17,))
    step("the Java client compiles", *run(DRIVERS, CLIENTS / "java/build.sh", folder))
    path = f"{next(folder.glob('*.jar'))}:{folder}"
    step("the Java driver compiles",
         *run(DRIVERS, "javac", *("-J" + word for word in QUICK_JVM), "-proc:none", "-Xlint:all", "-Werror", "-cp", path, "-d", folder, "Driver.java"))
    # Java 17 encodes file names according to the locale.
    return ["env", "LC_ALL=C.UTF-8", "java", *QUICK_JVM, "-cp", path, "Driver"]


# Each function builds in a new folder, and returns the command that starts the driver.
LANGUAGES = {"Python": build_python, "TypeScript": build_typescript, "Java": build_java}
