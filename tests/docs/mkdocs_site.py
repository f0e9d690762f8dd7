#!/usr/bin/env python3
"""Checks that the manual lists every page, and builds as a searchable site with a C++ reference that needs no network."""

import html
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

# A class of the C++ reference -> members that it must list, and internal ones that it must not list.
MEMBERS = {
    "node": ("start accepting_requests data_directory wait_ready open_queue async_health", ""),
    "node_settings": ("set on_log_message", ""),
    "queue": ("add work details retry_now dead_letters async_add", ""),
    "queue_info": ("length ready dead", "ready_ dead_"),
    "work_result": ("done retry reject postpone", ""),
    "journal": ("append async_append set_retention process", ""),
    "index_feed": ("rebuild wait_current", ""),
    "kv_store": ("put put_with_ttl commit", ""),
    "kv_transaction": ("add_to_queue append_to_journal only_with", ""),
    "job_service": ("register_runner schedule_job set_concurrency", ""),
    "job_options": ("tags keep", ""),
    "lock_service": ("get semaphore", ""),
    "cluster_mutex": ("lock guard async_lock", ""),
    "cache_manager": ("get local remove", ""),
    "cache": ("get remove_tagged", ""),
    "election": ("campaign", ""),
    "messenger": ("ask async_ask_one", ""),
    "member": ("name typed_state", "state_ role_"),
}
NEVER_SHOWN = r"\b(inexact_duration|detail::)"


def check_lists(pages: set[pathlib.Path]) -> None:
    navigation = {DOCS / name for name in re.findall(r"^ +- .*?(\S+\.md)$", CONFIGURATION.read_text(), re.M)}
    check("the navigation in tools/mkdocs.yml lists every page", navigation == pages, navigation ^ pages)
    linked = {index.parent / link for index in DOCS.rglob("index.md") for link in re.findall(r"\]\((\S+?\.md)", index.read_text())}
    missing = pages - linked - {DOCS / "index.md"}
    check("an index.md links to every page", not missing, missing)
    rows = "".join(re.findall(r"^\| (`.*?) \|", (DOCS / "internals/testing.md").read_text(), re.M))
    unlisted = [folder.name for folder in (ROOT / "tests").glob("[a-z]*") if folder.is_dir() and f"`{folder.name}`" not in rows]
    check("testing.md lists every test directory", not unlisted, unlisted)


def check_cpp_reference(site: pathlib.Path) -> None:
    reference = site / "reference/cpp-api"
    for name, (public, internal) in MEMBERS.items():
        pages = reference.glob(f"*coterie_1_1{name.replace('_', '__')}-members.html")
        listed = {member for page in pages for member in re.findall(r'<td class="entry"><a [^>]*>(\w+)</a>', page.read_text())}
        wrong = set(public.split()) - listed | set(internal.split()) & listed
        check(f"the C++ reference has only the public members of {name}", not wrong, wrong)
    texts = {page.name: html.unescape(re.sub(r"<[^>]*>", "", page.read_text())) for page in reference.glob("*.html")}
    shown = {(name, word) for name, text in texts.items() for word in re.findall(NEVER_SHOWN, text)}
    check("the C++ reference mentions no internals", not shown, shown)
    item = texts.get("structcoterie_1_1queue__item.html", "")
    check("a comment that follows a trailing one describes its own member", re.search(r"key \{\}\s+The idempotency key", item), item)
    check("its main page shows the plugin", "class catalogue_plugin" in texts.get("index.html", ""))
    links = {page.parent / link for page in reference.glob("*.html") for link in re.findall(r'href="(\.\./[^"#]+)', page.read_text())}
    links |= {site / "reference/cpp" / link for link in re.findall(r'href="(\S*cpp-api\S*)"', (site / "reference/cpp/index.html").read_text())}
    broken = {link for link in links if not link.exists()}
    check("the links between the manual and the C++ reference work", links and not broken, broken)


def check_site(site: pathlib.Path, page_count: int) -> None:
    built = subprocess.run(["mkdocs", "build", "--strict", "-f", CONFIGURATION, "--site-dir", site], capture_output=True, text=True, check=False)
    if not check("mkdocs build --strict succeeds", built.returncode == 0, built.stdout + built.stderr):
        return
    indexed = {entry["location"].partition("#")[0] for entry in json.loads((site / "search/search_index.json").read_text())["docs"]}
    check("the search index covers every page", len(indexed) == page_count, f"{len(indexed)} of {page_count}")
    remote = {url for page in site.rglob("*.html") for url in re.findall(r'<(?:script|link|img)\b[^>]*"((?:https?:)?//[^"]+)', page.read_text())}
    check("no page loads anything from the network", not remote, remote)
    check_cpp_reference(site)


def main() -> None:
    pages = set(DOCS.rglob("*.md"))
    check_lists(pages)
    if shutil.which("mkdocs") and shutil.which("doxygen"):
        with tempfile.TemporaryDirectory(prefix="coterie-docs-") as site:
            check_site(pathlib.Path(site), len(pages))
    else:
        skip("the site", "mkdocs or doxygen is not installed")
    finish()


if __name__ == "__main__":
    main()
