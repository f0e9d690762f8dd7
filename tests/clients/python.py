#!/usr/bin/env python3
"""The client for Python: its wheel is built, installed and checked, and then used as the README
says, against scripted nodes, and against a live cluster through freezes and kills.

usage: COTERIE=path/to/coterie python.py [WORD]    with a word only the cases that have it
"""

import faulthandler
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[1] / "src/clients/python"
CASES = HERE / "python_cases"
sys.path.insert(0, str(HERE.parent / "integration"))

from nodes import COTERIE, check, finish  # noqa: E402


def start(*words, **how):
    return subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **how)


def ends_well(what, process, prints=None):
    try:
        out = process.communicate(timeout=240)[0]
    except subprocess.TimeoutExpired:
        process.kill()
        out = process.communicate()[0] + " (it did not end)"
    # On a loaded machine, -X dev reports slow callbacks of asyncio.
    out = re.sub(r"(?m)^Executing .* took [\d.]+ seconds\n", "", out)
    out = re.sub(r"(?m)^this is a development node.*\n", "", out)
    return check(what, process.returncode == 0 and prints in (None, out), out[-3000:])


def builder():
    """A Python that can build a wheel. Ends the test when a tool is missing."""
    has_all = ("import importlib.util as u, importlib.metadata as m;"
               "assert u.find_spec('pip') and u.find_spec('wheel');"
               "assert int(m.version('setuptools').split('.')[0]) >= 61")
    missing = [tool for tool in ("mypy", "flake8", "openssl") if not shutil.which(tool)]
    for python in filter(shutil.which, (sys.executable, "/usr/bin/python3")):
        if subprocess.run([python, "-c", has_all], capture_output=True).returncode == 0:
            break
    else:
        missing += ["python3-pip", "python3-setuptools", "python3-wheel"]
    if missing:
        print("skipped: apt-get install " + " ".join(missing))
        sys.exit(77)
    return python


def install(python, copy, site):
    pip = [python, "-m", "pip", "--isolated", "--disable-pip-version-check", "--no-cache-dir"]
    wheel = copy.parent / "coterie-0.6.0-py3-none-any.whl"
    return (ends_well("the wheel is built", start(*pip, "wheel", "--no-index", "--no-deps",
                                                  "--no-build-isolation", "-w", copy.parent, copy))
            and ends_well("it is installed, and needs nothing else",
                          start(*pip, "install", "--no-index", "--target", site, wheel))
            and check("it says that it is typed", (site / "coterie/py.typed").exists()))


def examples_in(folder):
    """Each program of the README as a file, with what it prints."""
    folder.mkdir()
    text = (SOURCE / "README.md").read_text()
    found = re.findall(r"```python\n([^`]*)```\n\n```text\n([^`]*)```", text)
    check("each example shows what it prints", len(found) == text.count("```python") > 0)
    for number, (program, prints) in enumerate(found, 1):
        (folder / f"example_{number}.py").write_text(program)
        yield folder / f"example_{number}.py", prints


def run_cases(module, word, *given):
    from python_cases.support import Skipped

    mode = ", without sessions" if "COTERIE_SESSIONS" in os.environ else ""
    for name, case in list(vars(module).items()):
        if name.startswith("case_") and word in f"{module.__name__}.{name}":
            what, began = name[5:].replace("_", " ") + mode, time.monotonic()
            faulthandler.dump_traceback_later(200)  # shows where it hangs
            try:
                case(*given)
                check(f"{what} ({time.monotonic() - began:.1f} s)", True)
            except Skipped as remedy:
                print(f"skipped: {what}: {remedy}")
            except Exception:
                check(what, False, traceback.format_exc(limit=-4))
            faulthandler.cancel_dump_traceback_later()


def use(folder, site, examples, word):
    sys.path.insert(0, str(site))
    from python_cases import caches, failures, instances, processes, scripted, servers, services
    from python_cases import batches, concurrency, direct, fallbacks, queues, session_races, support
    from python_cases import middleware
    from python_cases import bursts, cache_polls, lanes, layers, managed, native, network
    from python_cases import cache_settings, files, health, local_jobs, shared_state

    with support.live_cluster(folder) as nodes:
        with support.without_sessions():
            for module in (scripted, network):
                run_cases(module, word, folder)
        for module in (layers, session_races, caches, cache_polls, queues, batches, lanes, direct,
                       fallbacks, managed, cache_settings, files):
            run_cases(module, word, folder)
        run_cases(middleware, word, folder)
        if not check("three nodes are ready", nodes.is_ready(), nodes.logs()):
            return
        for path, prints in examples if word in "readme" else []:
            program = start(sys.executable, "-X", "dev", path, cwd=path.parent,
                            env=nodes.for_programs("ab"))
            ends_well(f"the README's {path.stem} prints what it says", program, prints)
        for module in (services, processes, servers, instances, concurrency, bursts, native, health,
                       local_jobs, shared_state):
            run_cases(module, word, nodes)

    # The service cases expect an empty cluster.
    (folder / "2").mkdir()
    with support.without_sessions(), support.live_cluster(folder / "2") as nodes:
        if check("three new nodes are ready", nodes.is_ready(), nodes.logs()):
            for module in (services, failures):
                run_cases(module, word, nodes)


def main():
    python, word = builder(), "".join(sys.argv[1:])
    for name in [name for name in os.environ if name.startswith("COTERIE_")]:
        del os.environ[name]
    with tempfile.TemporaryDirectory(prefix="coterie-py-") as name:
        folder = pathlib.Path(name)
        os.environ.update(COTERIE_BIN=os.path.abspath(shutil.which(COTERIE) or COTERIE),
                          XDG_STATE_HOME=str(folder / "state"))
        copy, site = folder / "source", folder / "site"
        shutil.copytree(SOURCE, copy, ignore=shutil.ignore_patterns("build", "*.egg-info"))
        examples = list(examples_in(folder / "examples"))
        checkers = {} if word else {
            "flake8 has no finding": start("flake8", "-j1", "coterie", folder / "examples", CASES,
                                           __file__, cwd=copy),
            "mypy --strict has none, in the package and in its users": start(
                "mypy", "--strict", "--cache-dir", os.devnull, "coterie", folder / "examples",
                shutil.copy(CASES / "typed.py", folder), cwd=copy)}
        try:
            if install(python, copy, site):
                use(folder, site, examples, word)
        finally:
            for what, process in checkers.items():
                ends_well(what, process)
    finish()


if __name__ == "__main__":
    main()
