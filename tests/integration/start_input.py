#!/usr/bin/env python3
"""Seed lists work as people type them, and the mistakes of a first start are named."""

import os
import pathlib
import subprocess

from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, workspace


def command(*words: object, **variables: str) -> tuple[int, str]:
    done = subprocess.run([COTERIE, *map(str, words)], capture_output=True, text=True, timeout=TIMEOUT, env={**os.environ, **variables})
    return done.returncode, done.stderr


def interfaces(folder: pathlib.Path) -> None:
    file, config = folder / "node.toml", ("config", "--data", folder / "unused")
    for seeds, cause in {"a, b": "", "a:1;b:1": "", "[::1],[::2]": "", "21501": "a number instead of a host", "http://a": "URL"}.items():
        file.write_text(f'seeds = ["{seeds}"]\n')
        got = [command(*config, "--seeds", seeds), command(*config, "--config", file), command(*config, COTERIE_NODE_SEEDS=seeds)]
        check(f"the option, the file and the variable agree on {seeds}",
              [status for status, _ in got] == ([1, 1, 2] if cause == "URL" else [0, 0, 0])
              and all(cause in errors if cause else not errors for _, errors in got), got)


def first_start(c: cluster) -> None:
    key = c.folder / "key"
    key.touch(0o600)
    key.write_text(os.urandom(32).hex() + "\n")
    a, b = c.seeds.split(",")
    for name, seeds in {"a": f"{a};{b}", "b": f"a={a}, b={b}"}.items():
        c.seeds = seeds
        c.start(name, "--key", str(key))
    check("two spellings of a list form one cluster", c.all_ready("ab") and c.wait(2))

    c.seeds = f"{a},0:{c.ports['b']}"  # The host 0 leads to this machine, so the test needs no name server.
    c.start("c", "--key", str(key), "--node", "c")
    check("a node joins despite a mistaken seed", c.all_ready("c"))
    for warning in ["has a number instead of a host", "ignores --node"]:
        check(f"its log says '{warning}'", eventually((c.folder / "c.log").read_text, lambda log: warning in log))

    def warnings_after_wrong_port() -> str:
        command("--node", a, "--cluster-key", key, "status")
        return str(c.json("a", "status")["warnings"])

    check("a node explains the CLI on its cluster port", eventually(warnings_after_wrong_port, lambda text: "the CLI, which must use" in text))


def damaged_record(c: cluster) -> None:
    (c.folder / "a/run/settings.json").write_text('{"settings":' + "[" * 200_000 + "]" * 200_000 + ',"a":1,"b":2}')
    got = command("config", "--node", c.folder / "a")
    check("a deeply nested record of settings counts as missing", got[0] == 1 and "has not recorded" in got[1], got)


def main() -> None:
    with workspace("coterie-input-") as folder:
        c = cluster(folder, "ab")
        try:
            interfaces(c.folder)
            first_start(c)
            damaged_record(c)
        finally:
            c.end()
    finish()


main()
