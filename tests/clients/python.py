#!/usr/bin/env python3
"""Builds, installs, lints and type-checks the Python client's wheel, and tests it with pytest.

usage: COTERIE=path/to/coterie python.py [--timing | --eager] [PYTEST_OPTION...]

--timing runs only the cases that depend on real time, from a copy of the sources. --eager runs the
cases that use asyncio with eager tasks. Unless Python 3.12 or later is installed with pytest, it
installs both from conda-forge, and keeps them in ~/.cache/coterie (or in $XDG_CACHE_HOME/coterie).
Any option, such as -k caches, skips linting.
python_cases covers what is specific to Python. tests/conformance covers what all clients share.
"""

import fcntl
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[1] / "src/clients/python"
CASES = HERE / "python_cases"
sys.path.insert(0, str(HERE.parent / "integration"))

from nodes import COTERIE, TIMING, check, finish, skip, workspace  # noqa: E402

CAN_BUILD = ("import importlib.metadata as m, pip, wheel;"
             "assert int(m.version('setuptools').split('.')[0]) >= 61")
EAGER = "--eager" in sys.argv
EAGER_VERSION = "3.14"


def start(*words, **options):
    return subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, **options)


def succeeds(what, process):
    output = process.communicate()[0]
    return check(what, process.returncode == 0, output[-3000:])


def python_for(probe, *more):
    for python in filter(shutil.which, (sys.executable, "/usr/bin/python3", *more)):
        if subprocess.run([python, "-c", probe], capture_output=True).returncode == 0:
            return python


def install(python, copy, site):
    pip = [python, "-m", "pip", "--isolated", "--disable-pip-version-check", "--no-cache-dir"]
    version = subprocess.check_output([COTERIE, "--version"], text=True).split()[1]
    wheel = copy.parent / f"coterie-{version}-py3-none-any.whl"
    return (succeeds("the wheel is built", start(*pip, "wheel", "--no-index", "--no-deps",
                                                 "--no-build-isolation", "-w", copy.parent, copy))
            and succeeds("it is installed, and needs nothing else",
                         start(*pip, "install", "--no-index", "--target", site, wheel))
            and check("it says that it is typed", (site / "coterie/py.typed").exists()))


def extract_examples(folder):
    """Writes each program of the README to a file, and its expected output beside it."""
    folder.mkdir()
    text = (SOURCE / "README.md").read_text()
    found = re.findall(r"```python\n([^`]*)```\n\n```text\n([^`]*)```", text)
    check("each example shows what it prints", len(found) == text.count("```python") > 0)
    for number, (program, output) in enumerate(found, 1):
        (folder / f"example_{number}.py").write_text(program)
        (folder / f"example_{number}.txt").write_text(output)


def run_pytest(python, folder):
    """Reports each test in the format that tools/report reads."""
    program, report = os.path.abspath(shutil.which(COTERIE) or COTERIE), folder / "report.xml"
    env = {name: value for name, value in os.environ.items() if not name.startswith("COTERIE_")}
    env.update(COTERIE=program, COTERIE_BIN=program, PYTHONPATH=f"{folder}/site",
               XDG_STATE_HOME=f"{folder}/state", XDG_RUNTIME_DIR=tempfile.mkdtemp(dir=folder),
               README_EXAMPLES=f"{folder}/examples", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1",
               PYTHONDONTWRITEBYTECODE="", EAGER_TASKS="1" if EAGER else "")
    shutil.copy(HERE.parent / "integration/waiting.py", folder / "site")  # Child processes use it.
    selection = "timing" if TIMING else "asyncio and not timing" if EAGER else "not timing"
    options = ["-m", selection,
               *(word for word in sys.argv[1:] if word not in ("--timing", "--eager"))]
    status = subprocess.run([python, "-B", "-m", "pytest", f"--basetemp={folder}/t",
                             f"--junitxml={report}", *options], cwd=CASES, env=env).returncode
    for test in ElementTree.parse(report).iter("testcase") if report.exists() else ():
        what = f"{test.get('classname')}.{test.get('name')}"
        reason = "; ".join(one.get("message", one.tag) for one in test)
        if test.find("skipped") is None:
            check(what, len(test) == 0, reason)
        else:
            skip(what, reason)
    check("pytest succeeds", status == 0, f"it exited with the status {status}")


def install_python(prefix: pathlib.Path) -> bool:
    manager = next(filter(shutil.which, ("micromamba", "mamba", "conda")), None)
    if not manager:
        return False
    # An environment cannot be renamed into place, so a file marks it as complete.
    complete = prefix / "complete"
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{prefix}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            shutil.rmtree(prefix, ignore_errors=True)
            # The installer inherits the lock, because it may outlive this process.
            if subprocess.run([manager, "create", "--yes", "--quiet", "--prefix", prefix,
                               "--override-channels", "--channel", "conda-forge",
                               f"python={EAGER_VERSION}", "pytest"],
                              pass_fds=[lock.fileno()]).returncode:
                return False
            complete.touch()
    return True


def python_with_eager_tasks() -> str:
    """Finds or installs an interpreter, and skips the test if neither is possible."""
    names = (f"python3.{minor}" for minor in range(12, 20))
    if python := python_for("import asyncio, pytest; asyncio.eager_task_factory", *names):
        return python
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    prefix = cache.absolute() / f"coterie/python-{EAGER_VERSION}"
    if not install_python(prefix):
        print("eager tasks need Python 3.12 or later with pytest, or micromamba and conda-forge")
        sys.exit(77)
    return str(prefix / "bin/python")


def run_with_eager_tasks() -> None:
    with workspace("coterie-py-") as name:
        folder = pathlib.Path(name)
        python = python_with_eager_tasks()
        shutil.copytree(SOURCE / "coterie", folder / "site/coterie")
        shutil.copy(CASES / "eager_tasks.py", folder / "site/sitecustomize.py")
        extract_examples(folder / "examples")
        run_pytest(python, folder)
    finish()


def main():
    if EAGER:
        run_with_eager_tasks()
    builder, tester = python_for(CAN_BUILD), python_for("import pytest")
    if not (builder and tester and all(map(shutil.which, ("mypy", "flake8", "openssl")))):
        print("skipped: apt-get install mypy flake8 openssl python3-pip python3-setuptools "
              "python3-wheel python3-pytest")
        sys.exit(77)
    with workspace("coterie-py-") as name:
        folder = pathlib.Path(name)
        if TIMING:
            shutil.copytree(SOURCE / "coterie", folder / "site/coterie")
            run_pytest(tester, folder)
            finish()
        copy, examples = folder / "source", folder / "examples"
        shutil.copytree(SOURCE, copy, ignore=shutil.ignore_patterns("build", "*.egg-info"))
        extract_examples(examples)
        checkers = {} if sys.argv[1:] else {
            "flake8 has no finding": start("flake8", "-j1", "coterie", examples, CASES, __file__,
                                           cwd=copy),
            "mypy --strict has none, in the package and in its users": start(
                "mypy", "--strict", "--cache-dir", os.devnull, "coterie", examples,
                shutil.copy(CASES / "typed.py", folder), cwd=copy)}
        if install(builder, copy, folder / "site"):
            run_pytest(tester, folder)
        for what, process in checkers.items():
            succeeds(what, process)
    finish()


if __name__ == "__main__":
    main()
