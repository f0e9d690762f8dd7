"""Builds each client with its driver. tests/clients checks the packaging, the types and the style of the clients."""

import compileall
import pathlib
import re
import shutil
import sys

from client_builds import CLIENTS, build_once, install_typescript, java_jar, missing_node, require, run, skip
from typescript import NODE

DRIVERS = pathlib.Path(__file__).resolve().parent / "drivers"
QUICK_JVM = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]


def need(tool: str, version: tuple[int, ...] = ()) -> None:
    if not shutil.which(tool):
        skip(f"{tool} is not installed")
    if version:
        found = re.search(r"^javac ([\d.]+)", run(DRIVERS, tool, "--version")[1], re.M)
        if not found or tuple(map(int, found[1].split("."))) < version:
            skip(f"{tool} is older than {'.'.join(map(str, version))}")


def build_python(folder: pathlib.Path) -> list[str]:
    shutil.copytree(CLIENTS / "python/coterie", folder / "coterie")
    compileall.compile_dir(folder, quiet=1)  # With PYTHONDONTWRITEBYTECODE, each driver would compile the client again.
    return [sys.executable, str(shutil.copy(DRIVERS / "driver.py", folder))]


def build_typescript(folder: pathlib.Path) -> list[str]:
    if why := missing_node(NODE):
        skip(why)
    install_typescript(folder.parent, folder)
    return ["env", "-u", "NODE_EXTRA_CA_CERTS", NODE, str(shutil.copy(DRIVERS / "driver.mjs", folder))]


def build_java(folder: pathlib.Path) -> list[str]:
    def build(classes: pathlib.Path) -> None:
        require("the Java driver compiles",
                *run(DRIVERS, "javac", *("-J" + word for word in QUICK_JVM), "-proc:none", "-Xlint:all", "-Werror", "-cp", jar, "-d", classes, "Driver.java"))

    need("javac", (17,))
    folder.mkdir()
    jar = java_jar(folder)
    # Java 17 encodes file names according to the locale.
    return ["env", "LC_ALL=C.UTF-8", "java", *QUICK_JVM, "-cp", f"{jar}:{build_once('java-driver', folder, build)}", "Driver"]


# Each function builds in a new folder, and returns the command that starts the driver.
LANGUAGES = {"Python": build_python, "TypeScript": build_typescript, "Java": build_java}
