#!/usr/bin/env python3
"""The CLI refuses the options and the command that were removed, and accepts the second name of a setting."""

import json
import pathlib
import subprocess

from nodes import COTERIE, TIMEOUT, check, finish, same, workspace

# Each removed name, and a command that would be valid with its replacement.
REMOVED = [
    ("--at-a-time", "queue work q {} 2 -- true"),
    *((name, "queue set q {} 5") for name in ("--pause", "--longest-pause", "--key-window", "--most-entries", "--most-bytes")),
    ("--aside", "queue remove q {}"),
    ("--key", "queue add q t m {} k"),
    ("--key", "journal append j t {}=k m"),
    ("--retry-pause", "job add j --every 1h --runner r --param a=1 {} 1s"),
    ("step", "kv {} --put k v"),
    ("--ends-with-node", "kv put {} k v"),
    ("--lasts", "token add t --prefixes a. {} 1d"),
    ("--names", "token add t {} a."),
    ("--mark", "cache invalidate c {} m"),
]
SETTINGS = [("job-concurrency", "job-places", 2), ("ca", "authority", "/ca.pem"), ("drain-delay", "gate-delay", "1s")]


def cli(folder: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([COTERIE, *words], cwd=folder, capture_output=True, text=True, timeout=TIMEOUT)


def removed(folder: str) -> None:
    for name, line in REMOVED:
        done = cli(folder, "--node", f"{folder}/absent.sock", *line.format(name).split())
        check(f"{line.format(name)} is refused", done.returncode == 2 and name in done.stderr, done)


def settings(folder: str) -> None:
    def config(text: str, *options: str) -> subprocess.CompletedProcess[str]:
        pathlib.Path(folder, "node.toml").write_text(text)
        return cli(folder, "config", "--json", "--config", "node.toml", "--bootstrap", "single", "--data", "unused", *options)

    for first, second, value in SETTINGS:
        done = config(f"{first} = {value!r}\n{second} = {value!r}\n")
        check(f"a file with both {first} and {second} is refused", done.returncode == 2 and f"keep only {first}" in done.stderr, done)
    for key, option in (("job-places", "--job-concurrency"), ("job-concurrency", "--job-places")):
        shown = json.loads(config(f"{key} = 2\n", option, "3").stdout)
        same(f"{option} overrides {key}", {s["name"]: s["value"] for s in shown if s["name"].startswith("job-")}, {"job-places": 3})


if __name__ == "__main__":
    with workspace(prefix="coterie-names-") as temporary:
        removed(temporary)
        settings(temporary)
    finish()
