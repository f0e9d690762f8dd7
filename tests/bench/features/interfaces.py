"""Builds the driver of each interface against one source tree and its build directory."""

import dataclasses
import functools
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Callable
from typing import Literal, NamedTuple

from builds import output
from client_builds import copy_with_dependencies, missing_node, quick_node

DRIVERS = pathlib.Path(__file__).resolve().parent / "drivers"
ROOT = DRIVERS.parents[3]
SPRING = [f"/usr/share/java/{name}.jar" for name in ("spring3-core", "spring3-context", "commons-logging")]


class Missing(Exception):
    """This machine lacks what an interface needs."""


@dataclasses.dataclass(frozen=True)
class Tree:
    label: str
    source: pathlib.Path
    build: pathlib.Path
    folder: pathlib.Path  # Receives the drivers.

    @property
    def program(self) -> str:
        return str(self.build / "tools/coterie/coterie")


def native(compiler: str, standard: str, source: str, tree: Tree) -> list[str]:
    driver, library = tree.folder / source.replace(".", "_"), tree.build / "src"
    flags = output("pkg-config", "--cflags", tree.build / "meson-uninstalled/coterie-uninstalled.pc").split()
    output(compiler, f"-std={standard}", "-O2", "-Wall", "-Wextra", "-Werror", *flags, f"-I{tree.source}/include", DRIVERS / source, "-o", driver,
           f"-L{library}", f"-Wl,-rpath,{library}", "-lcoterie")
    return [str(driver)]


def python(module: str, tree: Tree, *arguments: str, interpreter: str = sys.executable) -> list[str]:
    path = f"{tree.source}/src/clients/python:{ROOT}/tests/bench/clients"
    return ["env", f"PYTHONPATH={path}", f"PYTHONPYCACHEPREFIX={tree.folder}/bytecode", "PYTHONDONTWRITEBYTECODE=",
            interpreter, str(DRIVERS / module), *arguments]


def django(store: str, tree: Tree) -> list[str]:
    for interpreter in (sys.executable, "/usr/bin/python3"):
        if shutil.which(interpreter) and subprocess.run([interpreter, "-c", "import django"], capture_output=True).returncode == 0:
            return python("django_stores.py", tree, store, interpreter=interpreter)
    raise Missing("it needs Django")


@functools.cache
def node(tree: Tree) -> list[str]:
    if why := missing_node():
        raise Missing(why)
    application = tree.folder / "node"
    package = application / "node_modules/coterie"
    copy_with_dependencies(ROOT / "tests/frameworks/typescript_cases", application)
    copy_with_dependencies(tree.source / "src/clients/typescript", package)
    output(*quick_node(), "node_modules/.bin/tsc", "--noCheck", "--noResolve", "--declaration", "false", cwd=package)
    return ["env", "-u", "NODE_EXTRA_CA_CERTS", "node", str(shutil.copy(DRIVERS / "driver.mjs", application))]


@functools.cache
def java(tree: Tree) -> list[str]:
    if not shutil.which("javac") or not all(map(os.path.exists, SPRING)):
        raise Missing("it needs a JDK and libspring-context-java")
    client, classes = tree.source / "src/clients/java", tree.folder / "classes"
    path = os.pathsep.join([str(classes), *SPRING])
    output("javac", "-J-XX:TieredStopAtLevel=1", "-encoding", "UTF-8", "-proc:none", "-cp", path, "-d", classes, DRIVERS / "Driver.java",
           *client.glob("src/**/*.java"), *client.glob("spring/src/**/*.java"))
    # The compiler starts early to shorten the warm-up. Its threads must not exit, because their time is subtracted.
    return ["java", "-XX:CompileThresholdScaling=0.1", "-XX:-UseDynamicNumberOfCompilerThreads", "-cp", path, "Driver"]


class Interface(NamedTuple):
    build: Callable[[Tree], list[str]]  # Returns the driver's command.
    kind: Literal["embedded", "cli", "http", "client"] = "client"
    warm_up: float = 0.05  # Seconds of CPU time.


INTERFACES = {
    "C++": Interface(lambda tree: native("c++", "c++23", "driver.cpp", tree), "embedded"),
    "C": Interface(lambda tree: native("cc", "c23", "driver.c", tree), "embedded"),
    "CLI": Interface(lambda tree: python("cli.py", tree, tree.program), "cli"),
    "HTTP": Interface(lambda tree: python("plain_http.py", tree), "http"),
    "Python": Interface(lambda tree: python("blocking.py", tree)),
    "asyncio": Interface(lambda tree: python("aio.py", tree)),
    "TypeScript": Interface(lambda tree: [*node(tree), "client"], warm_up=0.7),
    "Java": Interface(lambda tree: [*java(tree), "client"], warm_up=2),
    "Django cache": Interface(lambda tree: django("cache", tree)),
    "Django sessions": Interface(lambda tree: django("sessions", tree)),
    "Keyv": Interface(lambda tree: [*node(tree), "keyv"], warm_up=0.7),
    "Spring": Interface(lambda tree: [*java(tree), "spring"], warm_up=2),
}
