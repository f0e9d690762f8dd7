#!/usr/bin/env python3
"""Tests the examples and snippets of the previous release's manual, as they are in git, with this version.

usage: COTERIE=build/tools/coterie/coterie manual.py [--long] [PATH...]

The script looks up the subcommands and options of each shell command, checks the fragments in C and Python, and compiles the C++
examples and fragments that differ from today's. With --long, if a snippet differs from today's, the test of today's page also runs
again, in a copy of the sources that has the released page. PATH selects pages and examples by a glob, and runs their tests even if
they are unchanged.

manual_exceptions.txt lists the snippets that no longer work. Today's version of the snippet takes the place of each.
"""

import dataclasses
import difflib
import fnmatch
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from installed import BUILD, told  # noqa: E402
from nodes import check, finish, skip, workspace  # noqa: E402
from released import ROOT, VERSION, export, upgrade_notes  # noqa: E402

LONG = len(sys.argv) > 1
CC = shlex.split(os.environ.get("CC", "cc"))
CXX = [*shlex.split(os.environ.get("CXX", "c++")), "-DASIO_STANDALONE", "-DBOOST_DISABLE_ASSERTS"]
EXCEPTIONS = pathlib.Path(__file__).with_name("manual_exceptions.txt")
MANUAL = ["README.md", "docs/examples", "docs/how-to", "docs/reference", "docs/services", "docs/tutorial", "src/clients/*/README.md"]
BLOCK = re.compile(r"^( *)```(\w+)\n(.*?)^\1```", re.M | re.S)

# The Meson test that runs each page or example, with further arguments. An example in C or C++ has the test `example_NAME`.
TESTS = {
    "README.md": "docs_readme",
    "docs/tutorial/embed-in-cpp.md": "docs_embed_in_cpp",
    "docs/tutorial/first-cluster.md": "docs_first_cluster",
    "docs/tutorial/python-worker.md": "docs_python_worker",
    "src/clients/java/README.md": "client_java --examples",
    "src/clients/python/README.md": "client_python -k example_of_the_readme",
    "src/clients/typescript/README.md": "client_typescript --examples",
    "docs/how-to/django.md": "frameworks_python test_manual.py",
    "docs/how-to/java-applications.md": "frameworks_java",
    "docs/how-to/moving-from-bullmq.md": "long_frameworks_typescript",
    "docs/how-to/nodejs-applications.md": "long_frameworks_typescript",
    "docs/how-to/python-applications.md": "frameworks_python test_manual.py",
    "docs/examples/django_shop/*": "django_shop",
    "docs/examples/fastapi_archive.py": "long_frameworks_python test_fastapi.py",
    "docs/examples/haproxy.cfg": "long_balancers",
    "docs/examples/java/*": "client_java WikiTest",
    "docs/examples/nginx.conf": "long_balancers",
    "docs/examples/opentelemetry.mjs": "frameworks_typescript",
    "docs/examples/python_fan_in.py": "frameworks_python test_fan_in.py",
    "docs/examples/python_tracing.py": "long_frameworks_python",
    "docs/examples/web_host.cpp": "long_balancers",
}

# The fragments use these names without declaring them.
C_NAMES = """#include <coterie/coterie.h>
#include <stdio.h>
#include <string.h>
extern coterie_node* node;
extern coterie_lease* lease;
extern coterie_index functions;
extern void* user;
extern const char* sku;
#define load_position functions.position
#define add_entries functions.add
extern __typeof__(functions.rebuild) rebuild;
"""
PYTHON_NAMES = "import coterie\ncluster: coterie.Cluster\n"
CLI_COMMAND = re.compile(r"(?:^|[|;&($]|\b(?:sudo(?: -u \w+)?|exec(?: \w+)?|npx|if|until|then|do)\b| --)\s*(?:[\w./~-]*/)?coterie +([a-z-].*)", re.M)


@dataclasses.dataclass(frozen=True)
class Snippet:
    """A code block of a page, or the whole file of an example."""

    path: str
    language: str
    text: str


def snippets_of(root: pathlib.Path) -> list[Snippet]:
    found = []
    for file in sorted(file for pattern in MANUAL for top in root.glob(pattern) for file in (top, *top.rglob("*")) if file.is_file()):
        path = file.relative_to(root).as_posix()
        if file.suffix == ".md":
            found += [Snippet(path, language, text) for _, language, text in BLOCK.findall(file.read_text(encoding="utf-8"))]
        elif path.startswith("docs/examples/") and file.name != "meson.build" and "__pycache__" not in path:
            found.append(Snippet(path, "file", file.read_text(encoding="utf-8", errors="replace")))
    return found


def test_of(path: str) -> str | None:
    default = "example_" + pathlib.Path(path).stem if path.endswith((".c", ".cpp")) else None
    return next((test for pattern, test in TESTS.items() if fnmatch.fnmatch(path, pattern)), default)


def run(what: str, command: Iterable[object], cwd: pathlib.Path, **environment: str) -> bool:
    done = subprocess.run(list(map(str, command)), cwd=cwd, env=os.environ | environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace")
    if done.returncode == 77:
        skip(what, done.stdout.splitlines()[-1])
        return False
    return bool(check(what, done.returncode == 0, re.findall(r"^failed .*", done.stdout, re.M) or done.stdout[-3000:]))


# ---- the released manual --------------------------------------------------------------------------------------------

def export_manual(folder: pathlib.Path) -> None:
    """Changes only the version number, which the pages have in file names and in output."""
    export(folder, *MANUAL)
    version = subprocess.check_output([ROOT / "tools/version"], text=True).strip()
    for page in folder.rglob("*.md"):
        page.write_text(page.read_text(encoding="utf-8").replace(VERSION, version), encoding="utf-8")


def apply_exceptions(manual: pathlib.Path, today: list[Snippet]) -> None:
    """Replaces each listed snippet with the most similar new one of today's page, or with nothing if there is none."""
    released, notes = snippets_of(manual), " ".join(upgrade_notes().split())
    for line in re.findall(r"^[^#\s].*", EXCEPTIONS.read_text(encoding="utf-8"), re.M):
        fields = [field.strip() for field in line.split(" | ", 2)]
        if not check(f"the exception '{line}' has three fields", len(fields) == 3 and all(fields)):
            continue
        path, text, step = fields
        check(f"the changelog has the upgrade step for '{text}' in {path}", " ".join(step.split()) in notes, f"its upgrade notes lack '{step}'")
        matches = {snippet for snippet in released if snippet.path == path and text in snippet.text}
        if not check(f"one snippet of {path} contains '{text}'", len(matches) == 1, f"{len(matches)} do"):
            continue
        [old] = matches
        check("today's manual no longer has that snippet", old not in today, "correct the manual, or remove the exception")
        candidates = [new.text for new in today if (new.path, new.language) == (path, old.language) and new not in released]
        successor = "".join(difflib.get_close_matches(old.text, candidates, n=1, cutoff=0))
        (manual / path).write_text((manual / path).read_text(encoding="utf-8").replace(old.text, successor), encoding="utf-8")


def sources_with(manual: pathlib.Path, tree: pathlib.Path) -> None:
    """Copies today's sources to `tree`, and the released manual over them."""
    for name in ("docs", "include", "src", "tests", "tools"):
        shutil.copytree(ROOT / name, tree / name, ignore=shutil.ignore_patterns("node_modules", "__pycache__", "corpus", "stored"))
    for name in ("CHANGELOG.md", "LICENSE", "meson.build"):
        shutil.copy(ROOT / name, tree)
    shutil.copytree(manual, tree, dirs_exist_ok=True)
    # A guide's test saves its snippets under their names, and may need one that is new. The released ones come last, and so prevail.
    for guide in (path for path in TESTS if path.startswith("docs/how-to/")):
        (tree / guide).write_bytes((ROOT / guide).read_bytes() + (manual / guide).read_bytes())


# ---- snippets that today's tests run --------------------------------------------------------------------------------

def compile_example(source: pathlib.Path) -> None:
    run(f"{source.name} compiles", [*(CC if source.suffix == ".c" else CXX), "-pthread", f"-I{ROOT}/include", source, f"-L{BUILD}/src", "-lcoterie",
                                    f"-Wl,-rpath,{BUILD}/src", "-o", f"example_{source.stem}"], source.parent)


def run_changed(changed: list[Snippet], tree: pathlib.Path) -> None:
    def relocated(word: str) -> str:
        """Turns the path of a source, or of an example that was compiled again, into its path in `tree`."""
        path = pathlib.Path(os.path.normpath(BUILD / word))
        if "/" not in word or not path.is_relative_to(ROOT) and not path.is_relative_to(BUILD):
            return word
        is_built = path.is_relative_to(BUILD)
        copy = tree / path.relative_to(BUILD if is_built else ROOT)
        if copy.exists() and (not is_built or path.name.startswith("example_")):
            return str(copy)
        return str(path) if path.exists() else word

    if any(snippet.language == "cpp" and not test_of(snippet.path) for snippet in changed):
        run("the snippets in C++ compile", [ROOT / "tools/check", "--root", tree, "snippets"], tree)
    paths = sorted({snippet.path for snippet in changed})
    for path in paths:
        if path.endswith((".c", ".cpp")):
            compile_example(tree / path)
        elif path.startswith("docs/examples/"):
            check(f"a test runs {path}", test_of(path), "add it to TESTS")
    declared = {test["name"]: test for test in json.loads((BUILD / "meson-info/intro-tests.json").read_text())}
    for command in sorted(set(filter(None, map(test_of, paths)))):
        name, *arguments = command.split()
        if not (test := declared.get(name)):
            check(f"the test {name} exists", False, "correct TESTS, or keep the test of the released example")
        elif LONG:
            run(f"{command} passes with the manual of {VERSION}", [*map(relocated, test["cmd"]), *arguments], tree,
                **{variable: relocated(value) for variable, value in test["env"].items()})


# ---- snippets that no other test covers -----------------------------------------------------------------------------

def check_fragments(snippets: list[Snippet], folder: pathlib.Path) -> None:
    """Compiles those in C, and checks the types of those in Python. Most of them would run for ever."""
    folder.mkdir()
    for number, snippet in enumerate(snippet for snippet in snippets if not test_of(snippet.path)):
        name = folder / re.sub(r"\W", "_", f"{snippet.path}_{number}")
        if snippet.language == "c":
            name.with_suffix(".c").write_text(f"{C_NAMES}void fragment(void) {{\n{snippet.text}}}\n")
        elif snippet.language == "python":
            name.with_suffix(".py").write_text(("" if re.search(r"import.* cluster\b", snippet.text) else PYTHON_NAMES) + snippet.text)
    run("the fragments in C compile", [*CC, "-Werror", "-fsyntax-only", f"-I{ROOT}/include", *folder.glob("*.c")], folder)
    if shutil.which("mypy"):
        run("the fragments in Python have valid types", ["mypy", "--check-untyped-defs", "--ignore-missing-imports", "--follow-imports=silent",
                                                         "--cache-dir=/dev/null", *folder.glob("*.py")], folder, MYPYPATH=f"{ROOT}/src/clients/python")
    else:
        skip("the fragments in Python", "mypy is not installed")


def words_of(command: str) -> Iterator[str]:
    """Yields the words up to the end of the shell command, or up to the `--` before another program."""
    for word in re.findall(r"""(?:"[^"]*"|'[^']*'|\$\([^)]*\)|[^\s|;&<>)])+|\S""", command):
        if word == "--" or word[0] in "|;&<>)#":
            return
        yield word


def check_commands(snippets: list[Snippet]) -> None:
    cli = told()
    commands = [(snippet.path, command) for snippet in snippets if snippet.language in ("sh", "console")
                for command in CLI_COMMAND.findall(snippet.text.replace("\\\n", " "))]
    unknown = []
    for page, command in commands:
        path: tuple[str, ...] = ()
        follows_option = False
        for word in words_of(command):
            subcommands, options = cli[path]
            is_option = word.startswith("--")
            is_known = word.partition("=")[0] in options + cli[()][1] if is_option else follows_option or not subcommands
            if word in subcommands:
                path += (word,)
            elif not is_known:
                unknown.append(f"{page}: '{word}' in 'coterie {command}'")
                break
            follows_option = is_option
    check(f"the CLI has the subcommands and options of all {len(commands)} commands", commands and not unknown, unknown)


def main() -> None:
    selection = [word for word in sys.argv[1:] if word != "--long"]
    with workspace("coterie-manual-") as name:
        folder, today = pathlib.Path(name).resolve(), snippets_of(ROOT)
        export_manual(folder / "manual")
        apply_exceptions(folder / "manual", today)
        released = snippets_of(folder / "manual")
        if selection:
            changed = [snippet for snippet in released if any(fnmatch.fnmatch(snippet.path, pattern) for pattern in selection)]
            check("the selection has snippets", changed, selection)
        else:
            changed = [snippet for snippet in released if snippet.text and snippet not in today]
        print(f"{len(changed)} of {len(released)} snippets and examples are selected or have changed")
        if not selection:
            check_commands(released)
            check_fragments(released, folder / "fragments")
        if changed:
            sources_with(folder / "manual", folder / "tree")
            run_changed(changed, folder / "tree")
    finish()


if __name__ == "__main__":
    main()
