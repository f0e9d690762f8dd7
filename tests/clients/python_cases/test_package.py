"""The README's examples, the layers of the package's imports, and how it creates tasks."""

import ast
import graphlib
import os
import pathlib
import re

import pytest

import coterie
from support import PAUSE_WARNING, python

EXAMPLES = sorted(pathlib.Path(os.environ["README_EXAMPLES"]).glob("*.py"))
LAYERS = ["errors", "_outcomes", "records", "_core.common", "_core.managed", "_core.transport",
          "_core.session", "_core.services", "aio", "_blocking"]


def imports_in(package):
    """Returns each module's imports from the package, including those for type checking."""
    files = {".".join(path.relative_to(package).with_suffix("").parts): path
             for path in package.rglob("*.py")}

    def targets(module, node):
        if isinstance(node, ast.Import):
            assert not any(one.name.split(".")[0] == package.name for one in node.names), module
        elif isinstance(node, ast.ImportFrom) and node.level:
            base = module.split(".")[:-node.level] + (node.module.split(".") if node.module else [])
            for one in node.names:
                candidates = ([*base, one.name], [*base, one.name, "__init__"], base,
                              [*base, "__init__"])
                yield next(name for name in map(".".join, candidates) if name in files)
        elif isinstance(node, ast.ImportFrom):
            assert node.module.split(".")[0] != package.name, f"{module}: use a relative import"

    return {module: {target for node in ast.walk(ast.parse(path.read_text()))
                     for target in targets(module, node)} for module, path in files.items()}


def layer_of(module):
    return next((rank for rank, layer in enumerate(LAYERS)
                 if f"{module}.".startswith(f"{layer}.")), len(LAYERS))


def test_imports_have_no_cycle_and_point_downwards():
    imports = imports_in(pathlib.Path(coterie.__file__).parent)
    assert "_core.transport.transport" in imports["_core.session.session"]
    assert layer_of("_core.transport.transport") < layer_of("_core.session.session")
    graphlib.TopologicalSorter(imports).prepare()
    assert [(module, target) for module, targets in imports.items() for target in targets
            if layer_of(target) > layer_of(module)] == []


def test_no_index_is_an_assignment() -> None:
    """Python 3.9 cannot parse `items[key := value]`, and mypy does not report that."""
    assert [(path.name, node.lineno) for path in pathlib.Path(coterie.__file__).parent.rglob("*.py")
            for node in ast.walk(ast.parse(path.read_text()))
            if isinstance(node, ast.Subscript) and isinstance(node.slice, ast.NamedExpr)] == []


def test_no_task_comes_from_the_task_factory_of_the_application() -> None:
    """These functions use that factory, unless they get tasks."""
    calls = re.compile(r"create_task\(|ensure_future\(|TaskGroup|asyncio\.(gather|wait_for)\(")
    package = pathlib.Path(coterie.__file__).parent
    assert {str(path.relative_to(package)) for path in package.rglob("*.py")
            if calls.search(path.read_text())} == {"_core/common/waiting.py"}


@pytest.mark.parametrize("path", EXAMPLES, ids=[path.stem for path in EXAMPLES])
def test_an_example_of_the_readme_prints_what_it_says(nodes, folder, path):
    # A node that an example starts must not appear beside those of the live cluster.
    env = {**nodes.for_programs("ab"), "XDG_RUNTIME_DIR": folder, "COTERIE_DEVELOPMENT": "1"}
    output = python("-X", "dev", path, cwd=path.parent, env=env)
    # On a loaded machine, -X dev reports slow callbacks of asyncio.
    output = re.sub(rf"(?m)^(Executing .* took|this is a development node|.*{PAUSE_WARNING}).*\n",
                    "", output)
    # The node warns of the dead letter that one example creates.
    output = re.sub(r"(?m)^.*the queue mail has 1 dead letter.*\[dead_letters\]\n", "", output)
    assert output == path.with_suffix(".txt").read_text()
