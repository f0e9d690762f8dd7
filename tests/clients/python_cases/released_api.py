#!/usr/bin/env python3
"""Describes the public API of the Python package, and records that of the previous release.

usage: released_api.py            rewrite ../python-released-api.txt, after a new release
       released_api.py PACKAGE    print the API of the package in this directory

Each line names a module or a class, and lists its members. A function has its parameters, with `=`
after the optional ones.
"""

import ast
import dataclasses
import functools
import importlib
import inspect
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

RECORD = Path(__file__).resolve().parents[1] / "python-released-api.txt"
MODULES = ["coterie", "coterie.aio", "coterie.tasks", "coterie.testing"]
# Applications create these classes and the data classes. They only receive the others.
CREATED = {"Codec", "LocalCluster", "ProcessPool", "TaskResult", "TaskWorker"}
# These modules are read instead of imported, because some need a framework.
SOURCES = ["errors.py", "records.py", "django/[a-z]*.py", "django/management/commands/[a-z]*.py",
           "testing/pytest_plugin.py"]

Api = set[tuple[str, str]]  # Each item is a module or a class, and one of its members.


@functools.cache
def syntax_of(path: Path) -> ast.Module:
    return ast.parse(path.read_text())


def describe_function(name: str, function: Callable[..., object]) -> str:
    parameters = [
        one.replace(annotation=one.empty, default=one.empty if one.default is one.empty else "")
        for one in inspect.signature(function).parameters.values()
        if one.name != "self" and not one.name.startswith("_")]
    return name + str(inspect.Signature(parameters)).replace("''", "").replace(" ", "")


def assigned_attributes(kind: type) -> set[str]:
    """Returns the attributes that the class's methods assign to `self`."""
    return {node.attr for found in syntax_of(Path(inspect.getfile(kind))).body
            if isinstance(found, ast.ClassDef) and found.name == kind.__name__
            for node in ast.walk(found)
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
            and ast.unparse(node.value) == "self"}


def describe_class(kind: type, exported: list[object]) -> Iterator[str]:
    own = [base for base in kind.__mro__ if base.__module__.startswith("coterie")]
    for base in kind.__mro__[1:]:
        if base in exported or issubclass(base, Exception) and base not in own:
            yield f"is:{base.__name__}"
    if "__dataclass_fields__" in vars(kind) or kind.__name__ in CREATED:
        yield describe_function("__init__", kind)
    names = {name for base in own for name in (*vars(base), *assigned_attributes(base))}
    if dataclasses.is_dataclass(kind):
        names |= {field.name for field in dataclasses.fields(kind)}
    protocols = {"__enter__", "__aenter__", "__iter__", "__aiter__", "__await__", "__call__"}
    for name in names:
        if not name.startswith("_") or name in protocols:
            member = getattr(kind, name, None)
            yield describe_function(name, member) if callable(member) else name


def describe_source(path: Path) -> Iterator[str]:
    """Yields the classes and the pytest fixtures."""
    for node in syntax_of(path).body:
        if (isinstance(node, ast.ClassDef) or isinstance(node, ast.FunctionDef)
                and any("fixture" in ast.unparse(one) for one in node.decorator_list)):
            if not node.name.startswith("_"):
                yield node.name


def describe_package(package: Path) -> Api:
    sys.path.insert(0, str(package.parent))
    modules = [importlib.import_module(name) for name in MODULES
               if (package.parent / name.replace(".", "/")).exists()]
    exported = {(module.__name__, name): getattr(module, name) for module in modules
                for name in module.__all__}
    api: Api = set()
    for (module, name), value in exported.items():
        api.add((module, describe_function(name, value) if inspect.isfunction(value) else name))
        if inspect.isclass(value):
            members = describe_class(value, list(exported.values()))
            api.update((f"{module}.{name}", member) for member in members)
    for path in (path for pattern in SOURCES for path in package.glob(pattern)):
        module = ".".join(path.relative_to(package.parent).with_suffix("").parts)
        api.update((module, name) for name in describe_source(path))
    return api


def as_text(api: Api) -> str:
    members: dict[str, list[str]] = {}
    for owner, member in sorted(api):
        members.setdefault(owner, []).append(member)
    return "".join(f"{owner} {' '.join(names)}\n" for owner, names in members.items())


def parse(text: str) -> Api:
    lines = [line.split() for line in text.splitlines() if line and not line.startswith("#")]
    return {(owner, member) for owner, *members in lines for member in members}


def api_of(package: Path) -> Api:
    """Imports the package in another process."""
    return parse(subprocess.check_output([sys.executable, "-B", __file__, package], text=True))


def main() -> None:
    if sys.argv[1:]:
        print(as_text(describe_package(Path(sys.argv[1]))), end="")
        return
    sys.path.insert(0, str(RECORD.parents[1] / "integration"))
    from released import VERSION, export

    with tempfile.TemporaryDirectory() as folder:
        package = "src/clients/python/coterie"
        export(Path(folder), package)
        RECORD.write_text(f"# python_cases/released_api.py generates this file from {VERSION}. "
                          f"Do not edit it.\n{as_text(api_of(Path(folder, package)))}")


if __name__ == "__main__":
    main()
