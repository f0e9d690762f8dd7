#!/usr/bin/env python3
"""Settings from environment variables, and configuration files that must be refused."""

import json
import os
import pathlib
import subprocess

from nodes import CLI_TIMEOUT, COTERIE, check, cluster, eventually, finish, same, workspace

KEY = "5e" * 32


def command(*words: str | pathlib.Path, **variables: str) -> tuple[int, str]:
    environment = os.environ | {f"COTERIE_NODE_{name}": value for name, value in variables.items()}
    done = subprocess.run([COTERIE, *words], env=environment, text=True, timeout=120, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


def precedence(folder: pathlib.Path) -> None:
    file = folder / "node.toml"
    file.write_text('gossip-only = true\nname = "file"\ncluster = "file"\nkey = "/no/key"\nsession-ttl = "1m30s"\n')
    _, out = command("config", "--json", "--config", file, "--name", "option", "--call-timeout", "1m1s",
                     NAME="variable", CLUSTER="variable", KEY_DATA=KEY)
    shown = {s["name"]: (s["value"], s["from"]) for s in json.loads(out)}
    same("an option overrides a variable, which overrides the file",
         [shown[name] for name in ("name", "cluster", "session-ttl", "call-timeout", "key", "key-data")],
         [("option", "option"), ("variable", "$COTERIE_NODE_CLUSTER"), ("90s", f"{file}:5"), ("61s", "option"),
          (None, "default"), ("(hidden)", "$COTERIE_NODE_KEY_DATA")])
    # Without any option, `config` would describe whichever node is running on this machine.
    status, out = command("config", "--name", "x", GOSSIP_ONLY="1", IP="10.0.0.1")
    check("config validates variables without a file, and warns of unknown ones", status == 0 and "COTERIE_NODE_IP is not a known" in out, out)
    for word in ("config", "run"):
        status, out = command(word, "--name", "x", SEED="a")
        check(f"{word} refuses a misspelled variable", status == 2 and "did you mean COTERIE_NODE_SEEDS?" in out, out)
        status, out = command(word, "--name", "x", GOSSIP_ONLY="1", KEY_DATA=KEY + "0")
        check(f"{word} refuses a damaged key without showing it", status == 1 and "COTERIE_NODE_KEY_DATA" in out and KEY not in out, out)


def pathological_files(folder: pathlib.Path) -> None:
    file, long_key = folder / "bad.toml", ".".join("a" * 200_000)
    for what, text, said in [
        ("a long key", f"\n{long_key} = 1", "line 2: a key or unquoted value has more than 32 dotted parts"),
        ("a long table name", f"[{long_key}]", "more than 32 dotted parts"),
        ("a long key after quotes", f'x = {{a = """\\"#"""", b = \'\\\', {long_key} = 1}}', "more than 32 dotted parts"),
        ("deep nesting", "x = " + "[{a=" * 100_000, "line 1: arrays and tables are nested more than 32 levels deep"),
        ("a huge file", "#" * (2 << 20), "has more than 1024 KiB"),
        ("a huge name", "a" * 500_000 + " = 1", "is not a known setting"),
        ("the key itself", f'key-data = "{KEY}"', "line 1: key-data cannot be set in a configuration file"),
    ]:
        file.write_text(text)
        status, out = command("config", "--config", file)
        check(f"{what} is refused", status == 2 and said in out and len(out) < 500, (status, out[:500]))
    file.write_text(f"# {'.[' * 50}\ngossip-only = true\nname = '{'.[' * 20}'\ntag = {{a = \"\\\"{'.{' * 50}\"}}\n")
    same("dots and brackets in comments and strings do not count", command("config", "--config", file)[0], 0)


def running_node(c: cluster) -> None:
    data, seen, file, log = c.folder / "a", c.folder / "seen", c.folder / "runner.toml", c.folder / "a.log"
    file.write_text(f'[runner.env]\ncommand = ["sh", "-c", "env >{seen}.part && mv {seen}.part {seen}"]\n')
    variables = {"NAME": "a", "DATA": str(data), "BIND": c.seeds, "BOOTSTRAP": "single", "KEY_DATA": KEY, "LOG": "debug", "SESSION_TTL": "60s"}
    with log.open("w") as output:
        c.nodes["a"] = subprocess.Popen([COTERIE, "run", "--config", file], stdout=output, stderr=output,
                                        env=os.environ | {f"COTERIE_NODE_{name}": value for name, value in variables.items()})
    check("the node starts and encrypts", c.all_ready("a") and "encrypts with the key" in log.read_text(), log.read_text())
    c.must("a", "job", "add", "env", "--every", "1s", "--runner", "env")
    check("a job inherits the variables", eventually(seen.exists) and "COTERIE_NODE_NAME=a" in seen.read_text())
    _, shown = command("config", "--timeout", CLI_TIMEOUT, **variables)
    check("config shows the running node's sources", "$COTERIE_NODE_KEY_DATA" in shown and "is running" in shown, shown)
    _, findings = command("doctor", **variables)
    check("doctor knows that the node has a key", "with the keys in COTERIE_NODE_KEY_DATA" in findings, findings)
    new_key = c.folder / "new.key"
    c.must("a", "key", "generate", new_key)
    status, refusal = command("key", "install", new_key, "--timeout", "60s")
    check("key install names the variable", status != 0 and "COTERIE_NODE_KEY_DATA" in refusal, refusal)
    c.stop("a", 120)
    files = [seen, log, *(path for path in data.rglob("*") if path.is_file())]
    same("no file has the key", [path for path in files if KEY.encode() in path.read_bytes()], [])
    check("no command shows the key", KEY not in shown + findings + refusal)


def main() -> None:
    with workspace("coterie-environment-") as folder:
        c = cluster(folder, "a")
        try:
            precedence(c.folder)
            pathological_files(c.folder)
            running_node(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
