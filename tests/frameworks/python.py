#!/usr/bin/env python3
"""Tests the Python client's tasks, Django back ends and test fixtures against real nodes.

usage: COTERIE=path/to/coterie python.py [--long | --timing] [PYTEST_OPTION...]

--timing runs only the cases that depend on real time.
--long adds the expensive cases, and those for Python 3.14, Django 6 and OpenTelemetry, which it installs temporarily from conda-forge.
To test another Django version, run this script with a Python that has it and pytest.
The cases with the previous release take its client from git, and its node from COTERIE_RELEASED.
tests/clients/python.py runs the linter and the type checker on the package itself.
"""

import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
CASES = HERE / "python_cases"
SOURCE = HERE.parents[1] / "src/clients/python"
EXAMPLES = sorted((HERE.parents[1] / "docs/examples").glob("*.py"))
CONDA_CASES = ["test_django_tasks.py", "test_django_results.py", "test_tracing.py", "test_fastapi.py", "test_managed_node.py",
               "test_async_calls.py", "test_task_definitions.py"]

sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parent / "integration"))

from nodes import TIMING, workspace  # noqa: E402
from released import COMMIT, VERSION, export, has_sources, released  # noqa: E402


def has_pytest(python):
    probe = "import importlib.util, sys; sys.exit(not importlib.util.find_spec('pytest'))"
    return shutil.which(python) and subprocess.run([python, "-c", probe]).returncode == 0


def released_parts(folder: pathlib.Path) -> dict[str, str]:
    """Returns variables with the paths of the previous release's client and node, as far as they are available."""
    folder.mkdir()
    parts = {"RELEASED_VERSION": VERSION}
    if has_sources():
        export(folder, "src/clients/python")
        parts["RELEASED_CLIENT"] = str(folder / "src/clients/python")
    if COMMIT in os.environ.get("COTERIE_RELEASED", ""):
        [parts["RELEASED_NODE"]] = released(folder / "nodes", "coterie", only=COMMIT).values()
    return parts


def run_with_conda_packages(folder: str, cases: pathlib.Path, env: dict[str, str]) -> int:
    if not shutil.which("micromamba"):
        print("skipped: the cases for Python 3.14, Django 6 and OpenTelemetry need micromamba")
        return 0
    subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", f"{folder}/conda", "--override-channels", "--channel", "conda-forge",
                    "python=3.14", "django>=6", "opentelemetry-sdk", "pytest", "fastapi", "uvicorn", "httpx"], check=True)
    return subprocess.run([f"{folder}/conda/bin/python", "-m", "pytest", f"--basetemp={folder}/t", *CONDA_CASES], cwd=cases, env=env).returncode


def main():
    python = next(filter(has_pytest, (sys.executable, "/usr/bin/python3")), None)
    if not python or not shutil.which("flake8"):
        print("skipped: apt-get install python3-pytest python3-django flake8")
        return 77
    options = [word for word in sys.argv[1:] if word not in ("--long", "--timing")]
    selection = "timing" if TIMING else "not timing" if "--long" in sys.argv else "not timing and not long"
    lint = 0 if TIMING else subprocess.run(["flake8", "--isolated", "-j1", "--max-line-length=160", CASES, __file__, *EXAMPLES]).returncode
    with workspace("coterie-py-") as folder:
        # Child processes share the bytecode of these copies, and the source tree stays clean.
        cases = shutil.copytree(CASES, pathlib.Path(folder, "cases"))
        shutil.copytree(SOURCE / "coterie", cases / "coterie")
        shutil.copy(HERE.parent / "integration/waiting.py", cases)
        for page in ("python-applications.md", "django.md", "moving-from-redis-and-celery.md", "install.md"):
            shutil.copy(HERE.parents[1] / "docs/how-to" / page, cases)
        for example in EXAMPLES:
            shutil.copy(example, cases)
        env = {**os.environ, "COTERIE_BIN": os.path.abspath(os.environ["COTERIE"]), "PYTHONDONTWRITEBYTECODE": "", "XDG_STATE_HOME": f"{folder}/state",
               "PYTHONPATH": os.pathsep.join(filter(None, [str(cases), os.environ.get("PYTHONPATH")])),
               "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_PLUGINS": "coterie.testing.pytest_plugin"}
        if not TIMING:
            env.update(released_parts(pathlib.Path(folder, "released")))
        tests = subprocess.run([python, "-m", "pytest", f"--basetemp={folder}/tmp", "-m", selection, *options], cwd=cases, env=env)
        conda = run_with_conda_packages(folder, cases, env) if sys.argv[1:] == ["--long"] else 0
        sys.exit(lint or tests.returncode or conda)


if __name__ == "__main__":
    sys.exit(main())
