"""Builds each client and its benchmark driver in a copy of the source tree."""

import dataclasses
import importlib.metadata
import json
import os
import pathlib
import platform
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
DRIVERS = HERE.relative_to(ROOT)
JAVA_WARM_UP, NODE_WARM_UP = 10_000, 5000


@dataclasses.dataclass
class Driver:
    command: list[str]
    versions: list[str]
    missing: dict[str, str] = dataclasses.field(default_factory=dict)  # Maps an unavailable system to the remedy.
    environment: dict[str, str] = dataclasses.field(default_factory=dict)


def output(*command: object, cwd: pathlib.Path | None = None) -> str:
    words = list(map(str, command))
    done = subprocess.run(words, cwd=cwd, capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"{' '.join(words)} failed:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def copy_tree(commit: str | None, tree: pathlib.Path) -> None:
    """Combines the clients of a commit, or else of the working tree, with the current drivers."""
    products = shutil.ignore_patterns("node_modules", "dist", "target", "__pycache__", ".mypy_cache")
    shutil.copytree(HERE, tree / DRIVERS, ignore=products)
    shutil.copy(ROOT / "LICENSE", tree)
    if commit:
        output("git", "archive", "--output", tree / "clients.tar", commit, "src/clients", cwd=ROOT)
        output("tar", "-xf", "clients.tar", cwd=tree)
    else:
        shutil.copytree(ROOT / "src/clients", tree / "src/clients", ignore=products)


def python(tree: pathlib.Path, scale: float) -> Driver:
    driver = Driver([sys.executable, str(tree / DRIVERS / "python_driver.py")], [f"Python {platform.python_version()}"])
    driver.environment["PYTHONPATH"] = os.pathsep.join(filter(None, [str(tree / "src/clients/python"), os.environ.get("PYTHONPATH")]))
    for package in ("redis", "hiredis", "rq", "celery"):
        try:
            driver.versions.append(f"{package} {importlib.metadata.version(package)}")
        except importlib.metadata.PackageNotFoundError:
            driver.missing[package] = f"install the package {package} for {sys.executable}"
    return driver


def node(tree: pathlib.Path, scale: float) -> Driver:
    client, folder = tree / "src/clients/typescript", tree / DRIVERS / "node"
    for package in (client, folder):
        output("npm", "ci", "--ignore-scripts", "--include=dev", "--prefer-offline", "--no-audit", cwd=package)
    output(client / "node_modules/.bin/tsc", cwd=client)
    installed = json.loads(output("npm", "ls", "--json", cwd=folder))["dependencies"]
    versions = [f"Node.js {output('node', '--version')[1:]}", *(f"{name} {package['version']}" for name, package in installed.items())]
    return Driver(["node", str(folder / "driver.mjs")], versions, environment={"WARM_UP": str(max(100, int(NODE_WARM_UP * scale)))})


def java(tree: pathlib.Path, scale: float) -> Driver:
    classes = tree / "classes"
    path = os.pathsep.join([str(classes), output(tree / "src/clients/java/build.sh", classes)])
    output("javac", "-cp", path, "-d", classes, *HERE.glob("*.java"))
    return Driver(["java", f"-Dwarmup={max(100, int(JAVA_WARM_UP * scale))}", "-cp", path, "Driver"], [output("java", "--version").splitlines()[0]])


LANGUAGES = {"python": python, "node": node, "java": java}
