#!/usr/bin/env python3
"""Runs tools/version on a copy of the sources and pages."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]

sys.dont_write_bytecode = True
os.environ.setdefault("COTERIE", "")  # No node runs here.
sys.path.append(str(ROOT / "tests/integration"))
from nodes import check, finish, same  # noqa: E402


def main(copy: pathlib.Path) -> None:
    def version(*words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, str(copy / "tools/version"), *words], capture_output=True, text=True, check=False)

    def texts() -> dict[str, str]:
        return {str(path.relative_to(copy)): path.read_text(errors="replace") for path in copy.rglob("*") if path.is_file()}

    for name in ("docs", "include", "src/clients", "tools"):
        shutil.copytree(ROOT / name, copy / name, ignore=shutil.ignore_patterns("node_modules", "build", "dist", "target", "__pycache__"))
    for name in ("README.md", "meson.build"):
        shutil.copy(ROOT / name, copy)
    old = version().stdout.strip()
    (copy / "docs/remark.md").write_text(f"Nodes before {old} lack this.\n")
    before = texts()
    same("an incomplete version is a usage error", version("1.2").returncode, 2)

    done = version("98.76.54")
    check("all files agree on the old version", done.returncode == 0, done.stderr)
    after = texts()
    same("it prints the new version", version().stdout, "98.76.54\n")
    same("the header has its parts", re.findall(r"#define COTERIE_VERSION_\w+ (\d+)", after["include/coterie/version.h"]), ["98", "76", "54"])
    same("no manifest keeps the old version", [name for name in after if re.search(r"(pom\.xml|\.MF|\.toml|/package\.json)$", name)
                                               and name.startswith("src/") and old in after[name]], [])
    same("no page names an old package", [name for name in after if name.endswith(".md") and re.search(rf"[-_:=]{re.escape(old)}", after[name])], [])
    same("a remark about the old version stays", after["docs/remark.md"], before["docs/remark.md"])
    version(old)
    check("setting the old version restores every file", texts() == before)

    (copy / "src/clients/typescript/package.json").write_text("{}\n")
    before = texts()
    done = version("98.76.54")
    check("if a file lacks the version, it is named and nothing changes", "package.json" in done.stderr and texts() == before, done.stderr)


with tempfile.TemporaryDirectory(prefix="coterie-version-") as folder:
    main(pathlib.Path(folder))
finish()
