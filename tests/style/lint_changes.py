#!/usr/bin/env python3
"""Checks where tools/lint_changes starts, and what it finds, in a small repository."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tools/lint_changes"
# The unit compiles whatever its later files include, because the first one supplies <cstdint>.
FILES = {
    ".gitignore": "/build\n",
    "src/first.cpp": "#include <cstdint>\n",
    "src/old.cpp": "std::int8_t exempt_until_it_changes;\nint  *unformatted = 0;\n",
    "script.py": "import os\nimport sys\nif True:\n    print()\nprint(sys)\n",
    "src/shared.hpp": "#pragma once\n#include <cstdint>\n",
    "src/middle.hpp": '#pragma once\n#include "shared.hpp"\n',
    "src/user.cpp": '#include "middle.hpp"\nstd::int8_t used;\n',
    **{f"src/many_{number}.cpp": '#include "shared.hpp"\n#include <cstdint>\n' for number in range(130)},
}

sys.dont_write_bytecode = True
os.environ.setdefault("COTERIE", "")  # No node runs here.
sys.path.append(str(TOOL.parents[1] / "tests/integration"))
from nodes import check, finish  # noqa: E402


class Repository:
    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        for name, text in FILES.items():
            self.write(name, text)
        self.write("tools/lint_changes", TOOL.read_text())
        for name in (".clang-format", ".clang-tidy"):
            self.write(name, (TOOL.parents[1] / name).read_text())
        (self.path / "tools/jobs").symlink_to(TOOL.with_name("jobs"))
        self.write("build/unit.cpp", "".join(f"#include<{path / name}>\n" for name in FILES if name.endswith(".cpp")))
        unit = {"directory": str(path / "build"), "file": "unit.cpp", "command": "c++ -I../src -MD -o unit.o -c unit.cpp"}
        self.write("build/compile_commands.json", json.dumps([unit]))
        self.git("init", "--initial-branch=main")
        self.release = self.commit()
        self.write("tests/released/versions.txt", f"0.1.0 0000000\n0.2.0 {self.release}\n")

    def write(self, name: str, text: str) -> None:
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def git(self, *words: str) -> str:
        identity = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *identity, *words], cwd=self.path, text=True)

    def commit(self) -> str:
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=change")
        return self.git("rev-parse", "HEAD")[:12]

    def push(self) -> str:
        commit = self.commit()
        self.git("update-ref", "refs/remotes/origin/main", commit)
        return commit

    def forget(self) -> None:
        shutil.rmtree(self.path / "build/cache")

    def expect(self, what: str, status: int, *phrases: str) -> None:
        done = subprocess.run([sys.executable, "tools/lint_changes", "build"], cwd=self.path, capture_output=True, text=True, check=False,
                              env=os.environ | {"XDG_CACHE_HOME": str(self.path / "build/cache")})
        check(what, done.returncode == status and all(phrase in done.stdout for phrase in phrases), done.stdout + done.stderr)


def main(repository: Repository) -> None:
    repository.write("src/first.cpp", "#include <cstdint>\nint first;\n")
    pushed = repository.commit()
    repository.expect("main without a remote is checked since the release", 0, repository.release, "1 files compiled")
    repository.git("update-ref", "refs/remotes/origin/main", pushed)
    repository.forget()
    repository.expect("so is a clean clone of main on a new machine", 0, repository.release, "1 files compiled")
    repository.expect("a commit that has passed is not checked again", 0, pushed, "0 changed files in 0 runs", "0 files compiled")

    repository.write("src/first.cpp", "#include <cstdint>\nint* first = 0;\n")
    repository.push()
    for attempt in ("a later commit is checked from there", "a commit that has failed is checked again"):
        repository.expect(attempt, 1, pushed, "src/first.cpp:2: error: use nullptr")
    repository.write("src/first.cpp", "#include <cstdint>\nint* first = nullptr;\n")
    repository.expect("an uncommitted correction passes", 0)
    repository.git("restore", "src")
    repository.expect("but not for its commit", 1, pushed, "use nullptr")
    repository.write("notes.txt", "")
    repository.commit()
    repository.expect("a local commit after it is checked alone", 0)
    repository.push()
    repository.expect("but does not excuse it on main", 1, pushed, "use nullptr")
    repository.write("src/first.cpp", "#include <cstdint>\nint* first = nullptr;\n")
    pushed = repository.push()

    repository.write("src/old.cpp", "#include <cstdint>\n" + FILES["src/old.cpp"].replace("exempt_until_it_changes", "changed"))
    repository.write("script.py", FILES["script.py"] + "print()\n")
    repository.expect("findings in unchanged lines are not reported", 0, "2 changed files in 2 runs")
    repository.write("src/old.cpp", "#include <cstdint>\n" + FILES["src/old.cpp"] + "int  added;\n")
    repository.expect("a changed line must be formatted", 1, "src/old.cpp:4:4: error: code should be clang-formatted")
    repository.git("restore", "src")
    repository.write("script.py", FILES["script.py"].replace("    print()\n", ""))
    repository.expect("a deletion after which flake8 cannot parse a script fails", 1, "script.py:4: E999")
    repository.write("script.py", FILES["script.py"].replace("import sys\n", ""))
    repository.expect("so does one that leaves a name undefined", 1, "script.py:4: F821")
    repository.git("restore", "script.py")
    repository.write("src/first.cpp", "#include <cstdint>\nint* first = nullptr;\nvoid exempt_until_it_changes();\n")
    repository.expect("so does an error of clang-tidy outside the changed lines", 1, "src/old.cpp:1: error: redefinition", "0 failed")
    repository.git("restore", "src")

    repository.write("src/middle.hpp", FILES["src/middle.hpp"] + "std::string name();\n")
    repository.expect("an uncommitted header with a missing include fails", 1, pushed, "src/middle.hpp does not compile alone")
    repository.write("src/middle.hpp", FILES["src/middle.hpp"] + "int size();\n")
    repository.commit()
    repository.expect("local commits on main are checked since origin/main, with a header's users", 0, pushed, "2 files compiled")

    repository.git("switch", "--quiet", "--create", "topic")
    repository.write("src/shared.hpp", "#pragma once\n")
    repository.commit()
    repository.expect("a source that loses an include fails, although the header has too many users to compile", 1, pushed,
                      "src/user.cpp does not compile alone", "1 failed; only a full default build checks")


if missing := [tool for tool in ("git", "clang-format-22", "clang-tidy-22", "flake8") if not shutil.which(tool)]:
    print("it needs", ", ".join(missing))
    sys.exit(77)
with tempfile.TemporaryDirectory(prefix="coterie-lint-") as folder:
    main(Repository(pathlib.Path(folder).resolve()))
finish()
