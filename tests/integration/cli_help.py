#!/usr/bin/env python3
"""The CLI describes itself: help that fits a terminal, suggestions for mistakes, and completion in three shells."""

import json
import os
import pathlib
import shutil
import subprocess
import sys

from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, skip, workspace

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools/packaging"))
from command_help import Command, output, parse  # noqa: E402

# Each script loads the completion, and prints the candidates for the words in its arguments.
SHELLS = {
    "bash": """source <(coterie completion bash); COMP_WORDS=(coterie "$@") COMP_CWORD=$#; _coterie; printf '%s\\n' "${COMPREPLY[@]}" """,
    "zsh": """compdef() { }; _describe() { print -rl -- "${(@)${(@P)2}%%:*}" }; source <(coterie completion zsh)
              words=(coterie "$@") CURRENT=$(($# + 1)); _coterie""",
    "fish": """coterie completion fish | source; complete -C "coterie $argv[2..]" | string replace -r '\\t.*' '' """,
}


def completions(*words: str) -> list[str]:
    return [line.partition("\t")[0] for line in output(COTERIE, "__complete", *words).splitlines()]


def pages(path: list[str]) -> list[tuple[Command, str]]:
    page = output(COTERIE, "help", *path)
    command = parse(path, page)
    return [(command, page)] + [below for name in command.commands for below in pages([*path, name])]


def help_pages() -> None:
    found = pages([])
    check("help lists the commands", len(found) > 80, len(found))
    same("all help fits 80 columns", [line for _, page in found for line in page.splitlines() if len(line) > 80], [])
    for path in ([], ["kv"], ["kv", "put"]):
        same(f"help {' '.join(path)} is the same as --help", output(COTERIE, "help", *path), output(COTERIE, *path, "--help"))
    examples = [example for command, _ in found for example in command.examples]
    check("long examples stay whole", "coterie kv txn --if owner/ann 0 --put owner/ann 17 --put account/17 ann --add accounts 1" in examples)
    check("an example lists crashed members", "coterie members --state unreachable,failed" in examples)
    same("all subcommands are completed", [c.path for c, _ in found if c.commands and set(completions(*c.path, "")) != set(c.commands)], [])
    same("and all options", [c.path for c, _ in found if not {o.name for o in c.options} <= set(completions(*c.path, "--"))], [])
    same("version is the same as --version", output(COTERIE, "version"), output(COTERIE, "--version"))
    same("also in JSON", json.loads(output(COTERIE, "version", "--json"))["version"], output(COTERIE, "version").split()[1])


def mistakes() -> None:
    for words, message in {
        "kv set k v": "did you mean put?", "queue ls": "did you mean list?", "help kv set": "did you mean put?",
        "help nothing": "has no command 'nothing'", "run --seed a": "did you mean --seeds?", "run --seds=a": "did you mean --seeds?",
        "kv get k --jsn": "did you mean --json?", "--nod a status": "did you mean --node?", "kv txn --frobnicate": "has no option --frobnicate",
        "run --join a": "did you mean --seeds?", "run --peers=a,b": "did you mean --seeds?", "run --data-dir a": "did you mean --data?",
        "completion csh": "bash,zsh,fish", "journal add j t m": "'coterie journal append'",
        "force-leave c": "did you mean 'coterie remove NODE'?", "join 10.0.0.1": "'coterie run --seeds HOST:PORT'", "info": "'coterie status'",
        "health": "'coterie status'", "cluster status": "'coterie status'", "monitor": "'coterie events'", "keygen": "'coterie key generate'",
        "snapshot save f": "'coterie cluster snapshot'", "help keygen": "'coterie key generate'", "kv info k": "did you mean get?",
        "members --format json": "did you mean --json?", "members -status=alive": "has no option -status: did you mean --state?",
        "-rpc-addr 10.0.0.1 members": "did you mean --node?", "run -bind=a": "did you mean --bind?", "run -encrypt=x": "did you mean --key?",
        "kv get -recurse k": "has no option -recurse", "kv add k -50 more": "not expected: more",
    }.items():
        done = subprocess.run([COTERIE, *words.split()], capture_output=True, text=True, timeout=60)
        check(f"{words}: {message}", done.returncode == 2 and message in done.stderr, done.stderr)


def completed(c: cluster) -> None:
    for words, expected in {
        "help kv pu": ["put"], "--node job job add --misfire f": ["fire_once", "fire_all"], "run --log = d": ["debug"],
        "run --log=d": ["--log=debug"], "run --config ": [], "--node ": ["a"], "--node a cluster transfer ": ["a"], "why a ": [],
        f"--node {c.folder}/nobody why ": [],
    }.items():
        # Completion gives the node only 500 ms to name its members.
        check(f"'{words}' is completed", eventually(lambda: completions(*words.split(" ")) == expected))
    (c.folder / "bin").mkdir()
    (c.folder / "bin/coterie").symlink_to(os.path.abspath(COTERIE))
    environment = {**os.environ, "PATH": f"{c.folder / 'bin'}:{os.environ['PATH']}", "HOME": str(c.folder)}
    for shell, script in SHELLS.items():
        if not shutil.which(shell):
            skip(f"completion in {shell}", "it is not installed")
            continue
        for words, expected in {"kv pu": "put", "run --seed": "--seeds", "--node a why ": "a"}.items():
            command = [shell, "-c", script, shell, *words.split(" ")]
            done = eventually(lambda: subprocess.run(command, env=environment, capture_output=True, text=True, timeout=TIMEOUT),
                              lambda done: done.stdout.split() == [expected])
            same(f"{shell} completes '{words}'", done.stderr, "")


with workspace("coterie-help-") as folder:
    node = cluster(folder, "a")
    try:
        node.start("a", "--bootstrap", "single")
        help_pages()
        check("the node is ready", node.all_ready("a"))
        mistakes()
        completed(node)
    finally:
        node.end()
finish()
