#!/usr/bin/env python3
"""Tests the Python client's tasks, Django back ends and test fixtures against real nodes.

usage: COTERIE=path/to/coterie python.py [--long] [PYTEST_OPTION...]

--long adds the expensive cases. To test another Django version, run this script with a Python that has it and pytest.
tests/clients/python.py runs the linter and the type checker on the package itself.
"""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
CASES = HERE / "python_cases"
SOURCE = HERE.parents[1] / "src/clients/python"


def has_pytest(python):
    probe = "import importlib.util, sys; sys.exit(not importlib.util.find_spec('pytest'))"
    return shutil.which(python) and subprocess.run([python, "-c", probe]).returncode == 0


def main():
    python = next(filter(has_pytest, (sys.executable, "/usr/bin/python3")), None)
    if not python or not shutil.which("flake8"):
        print("skipped: apt-get install python3-pytest python3-django flake8")
        return 77
    options = [word for word in sys.argv[1:] if word != "--long"]
    selection = [] if "--long" in sys.argv else ["-m", "not long"]
    lint = subprocess.run(["flake8", "--isolated", "-j1", "--max-line-length=160", CASES, __file__])
    with tempfile.TemporaryDirectory(prefix="coterie-py-") as folder:
        # Child processes share the bytecode of these copies, and the source tree stays clean.
        cases = shutil.copytree(CASES, pathlib.Path(folder, "cases"))
        shutil.copytree(SOURCE / "coterie", cases / "coterie")
        shutil.copy(HERE.parents[1] / "docs/how-to/python-applications.md", cases)
        env = {**os.environ, "COTERIE_BIN": os.path.abspath(os.environ["COTERIE"]), "PYTHONDONTWRITEBYTECODE": "", "XDG_STATE_HOME": f"{folder}/state",
               "PYTHONPATH": os.pathsep.join(filter(None, [str(cases), os.environ.get("PYTHONPATH")])),
               "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_PLUGINS": "coterie.testing.pytest_plugin"}
        tests = subprocess.run([python, "-m", "pytest", f"--basetemp={folder}/tmp", *selection, *options], cwd=cases, env=env)
    return lint.returncode or tests.returncode


if __name__ == "__main__":
    sys.exit(main())
