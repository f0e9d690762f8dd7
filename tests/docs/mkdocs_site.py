#!/usr/bin/env python3
"""Checks that the manual lists every page, and builds as a searchable site that needs no network."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/integration"))
os.environ.setdefault("COTERIE", "")  # The module below requires it, but this test starts no node.
from nodes import check, finish, skip  # noqa: E402

DOCS = ROOT / "docs"
CONFIGURATION = ROOT / "tools/mkdocs.yml"


def check_lists(pages: set[pathlib.Path]) -> None:
    navigation = {DOCS / name for name in re.findall(r"^ +- .*?(\S+\.md)$", CONFIGURATION.read_text(), re.M)}
    check("the navigation in tools/mkdocs.yml lists every page", navigation == pages, navigation ^ pages)
    linked = {index.parent / link for index in DOCS.rglob("index.md") for link in re.findall(r"\]\((\S+?\.md)", index.read_text())}
    missing = pages - linked - {DOCS / "index.md"}
    check("an index.md links to every page", not missing, missing)


def check_site(site: pathlib.Path, page_count: int) -> None:
    built = subprocess.run(["mkdocs", "build", "--strict", "-f", CONFIGURATION, "--site-dir", site], capture_output=True, text=True, check=False)
    if not check("mkdocs build --strict succeeds", built.returncode == 0, built.stdout + built.stderr):
        return
    indexed = {entry["location"].partition("#")[0] for entry in json.loads((site / "search/search_index.json").read_text())["docs"]}
    check("the search index covers every page", len(indexed) == page_count, f"{len(indexed)} of {page_count}")
    remote = {url for page in site.rglob("*.html") for url in re.findall(r'<(?:script|link|img)\b[^>]*"((?:https?:)?//[^"]+)', page.read_text())}
    check("no page loads anything from the network", not remote, remote)


def main() -> None:
    pages = set(DOCS.rglob("*.md"))
    check_lists(pages)
    if shutil.which("mkdocs"):
        with tempfile.TemporaryDirectory(prefix="coterie-docs-") as site:
            check_site(pathlib.Path(site), len(pages))
    else:
        skip("the site", "mkdocs is not installed")
    finish()


if __name__ == "__main__":
    main()
