#!/usr/bin/env python3
"""Checks that the generated pages in docs/reference match the built CLI. With --write, regenerates them.

usage: COTERIE=build/tools/coterie/coterie tests/docs/references.py [--write]
"""

import difflib
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/integration"))
from nodes import COTERIE, check, cluster, eventually, finish, workspace  # noqa: E402
from ports import free_ports  # noqa: E402


def output(*words: str | pathlib.Path, text: str = "") -> str:
    return subprocess.run(words, input=text, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def fetch(*words: str | pathlib.Path) -> str:
    return output("curl", "--silent", "--show-error", "--fail", "--noproxy", "*", *words)


def pages_from_help(folder: pathlib.Path) -> dict[str, str]:
    output(ROOT / "tools/cli_reference", COTERIE, folder)
    return {name: (folder / "reference" / name).read_text(encoding="utf-8") for name in ("cli.md", "configuration.md")}


def metrics_page(address: str) -> str:
    """Returns an empty string while the node does not export all its conditional metrics yet."""
    try:
        return output(ROOT / "tools/metrics_reference", text=fetch(f"http://{address}/metrics"))
    except subprocess.CalledProcessError:
        return ""


def pages_from_node(folder: pathlib.Path) -> dict[str, str]:
    nodes, address = cluster(folder), f"127.0.0.1:{free_ports(1)[0]}"
    try:
        nodes.start("a", "--http", address)
        nodes.start("b")
        nodes.start("c")
        nodes.all_ready()
        for command in ("queue add mail welcome ada", "job add report --every 1h --runner report", "token add web --role read --ttl 90d",
                        "journal append orders created 17", "journal reset orders"):
            nodes.must("a", *command.split())
        openapi = fetch("--unix-socket", folder / "a/api.sock", "http://localhost/v1/openapi.json")
        metrics = eventually(lambda: metrics_page(address))
        return {"metrics.md": metrics, "http-api.md": output(ROOT / "tools/api_reference", text=openapi)}
    finally:
        nodes.end()


def main(write: bool) -> None:
    with workspace("coterie-docs-") as folder:
        pages = pages_from_help(pathlib.Path(folder)) | pages_from_node(pathlib.Path(folder))
    for name, generated in pages.items():
        path = ROOT / "docs/reference" / name
        if write:
            path.write_text(generated, encoding="utf-8")
        stored = path.read_text(encoding="utf-8")
        difference = "\n".join(difflib.unified_diff(stored.splitlines(), generated.splitlines(), n=0))
        check(f"{name} is up to date", stored == generated, f"run COTERIE={COTERIE} tests/docs/references.py --write: {difference[:500]}")
    finish()


if __name__ == "__main__":
    if sys.argv[1:] not in ([], ["--write"]):
        sys.exit(__doc__)
    main("--write" in sys.argv)
