#!/usr/bin/env python3
"""Each renamed command, option and setting has the same effect under its standard name and under its old name."""

import datetime
import json
import pathlib
import subprocess
import time

from certificates import authority
from nodes import COTERIE, check, cluster, eventually, finish, workspace

SETTINGS = {"job-concurrency": "job-places", "ca": "authority", "drain-delay": "gate-delay"}
# For each command, the old name of each standard name.
OLD_NAMES = {
    "queue work": {"--concurrency": "--at-a-time"},
    "queue set": {"--backoff": "--pause", "--max-backoff": "--longest-pause", "--dedup-window": "--key-window",
                  "--max-entries": "--most-entries", "--max-bytes": "--most-bytes"},
    "queue remove": {"--dead-letters": "--aside"},
    "queue add": {"--idempotency-key": "--key"},
    "journal append": {"--idempotency-key": "--key"},
    "job add": {"--retry-backoff": "--retry-pause"},
    "kv": {"txn": "step"},
    "kv put": {"--ephemeral": "--ends-with-node"},
    "token add": {"--ttl": "--lasts", "--prefixes": "--names"},
    "cache invalidate": {"--tag": "--mark"},
    **{command: {f"--{new}": f"--{old}" for new, old in SETTINGS.items()} for command in ("run", "config", "doctor", "debug")},
}
RUNNERS = '[runner.fail]\ncommand = ["false"]\n[runner.slow]\ncommand = ["sleep", "600"]\n'


class Node:
    """A single node whose commands are spelled with either the standard or the old names."""

    def __init__(self, folder: pathlib.Path, spelling: str) -> None:
        folder.mkdir()
        self.spelling = spelling
        self.cluster = cluster(folder, "a", folder / "node.toml")

    def words(self, command: str, arguments: str) -> list[str]:
        renamed = OLD_NAMES.get(command, {}) if self.spelling == "old" else {}
        return [*command.split(), *(renamed.get(word, word) for word in arguments.split())]

    def call(self, command: str, arguments: str = ""):
        """Returns the JSON output. A failure or a warning ends the test."""
        status, out, errors = self.cluster.run("a", "--json", *self.words(command, arguments))
        assert status == 0 and not errors, (self.words(command, arguments), status, errors)
        return json.loads(out)

    def check(self, what: str, good: object, seen: object = "") -> None:
        check(f"{self.spelling} names: {what}", good, seen)


def queues(node: Node) -> None:
    node.call("queue set", "q --backoff 3s --max-backoff 4s --dedup-window 5m --max-entries 6 --max-bytes 7MiB")
    options = node.call("queue show", "q")["options"]
    wanted = {"pause_ms": 3000, "longest_pause_ms": 4000, "key_window_ms": 300_000, "most_entries": 6, "most_bytes": 7 << 20}
    node.check("queue set stores each option", wanted.items() <= options.items(), options)
    for command in ("queue add", "journal append"):
        added = [node.call(command, f"q t m --idempotency-key {key}") for key in "aab"]
        is_reported = added[1].pop("duplicate", False)
        node.check(f"{command} deduplicates", added[0] == added[1] != added[2] and is_reported == (command == "queue add"), added)
    words = node.cluster.command("a", *node.words("queue work", "q --concurrency 3"), "--", "sh", "-c", "exit 65")
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as worker:
        try:
            rejected = eventually(lambda: {"places": 3, "aside": 2}.items() <= node.call("queue show", "q").items())
            node.check("a worker has three slots, and rejects both entries", rejected)
        finally:
            worker.terminate()
    node.call("queue remove", "q --dead-letters")
    node.check("queue remove deletes the dead letters", node.call("queue show", "q")["aside"] == 0)


def other_services(node: Node) -> None:
    node.call("kv", "txn --if x 0 --put x 1 --put y 2")
    node.check("a transaction writes both keys", [node.call("kv get", key)["value"] for key in "xy"] == ["1", "2"])
    node.call("kv put", "here v --ephemeral")
    node.check("an ephemeral key belongs to the node", node.call("kv get", "here")["node"] == "a")
    node.call("token add", "t --ttl 1d --prefixes a.,b.")
    token = node.call("token list")[0]
    ttl = datetime.datetime.fromisoformat(token["ends"].replace("Z", "+00:00")).timestamp() - time.time()
    node.check("a token has its TTL and prefixes", abs(ttl - 86_400) < 600 and token["names"] == ["a.", "b."], token)
    node.check("an invalidation carries its tag", node.call("cache invalidate", "prices --tag books")["mark"] == "books")
    node.call("job add", "retried --every 1h --runner fail --retries 2 --retry-backoff 100ms")
    node.call("job run", "retried")
    # With the default backoff, the two retries would take 90 s.
    node.check("a job is retried before the default backoff", eventually(lambda: len(node.call("job history", "retried")) == 3, within=60))


def settings(node: Node, source: str, ca: authority) -> None:
    """Starts the node with the three settings as options or in its file, and leaves it running."""
    values = {"job-concurrency": 1, "ca": str(ca.folder / "authority.pem"), "drain-delay": "2500ms"}
    given = {SETTINGS[name] if node.spelling == "old" else name: value for name, value in values.items()}
    lines = [f"{name} = {json.dumps(value)}\n" for name, value in given.items() if source == "file"]
    node.cluster.config.write_text("".join(lines) + RUNNERS)
    options = [f"--{name}={value}" for name, value in given.items() if source == "options"]
    node.cluster.start("a", "--bootstrap", "single", "--key", str(ca.folder / "cluster.key"), "--certificate", str(ca.folder / "a.pem"), *options)
    node.check(f"{source}: a node with a certificate starts, which needs the CA", node.cluster.all_ready("a"))
    shown = {s["name"]: s["value"] for s in node.call("config") if s["from"] != "default"}
    node.check(f"{source}: config --json keeps the released names", all(shown.get(SETTINGS[n]) == v and n not in shown for n, v in values.items()), shown)


def concurrency_and_drain(node: Node) -> None:
    for job in ("first", "second"):
        node.call("job add", f"{job} --every 1s --runner slow")
    node.check("a second job waits for the only slot", eventually(lambda: any(job["waiting"] for job in node.call("job list"))))
    began = time.monotonic()
    node.call("passivate", "--drain 0s")
    node.check("passivation waits for the drain delay", time.monotonic() - began >= 2.4)


def mixed_names(folder: pathlib.Path) -> None:
    def config(text: str, *options: str) -> subprocess.CompletedProcess[str]:
        (folder / "mixed.toml").write_text(text)
        words = [COTERIE, "config", "--config", "mixed.toml", "--bootstrap", "single", "--data", "unused", *options]
        return subprocess.run(words, cwd=folder, capture_output=True, text=True, timeout=60)

    for (new, old), value in zip(SETTINGS.items(), ("2", '"ca.pem"', '"1s"')):
        done = config(f"{new} = {value}\n{old.replace('-', '_')} = {value}\n")
        check(f"a file with both {new} and {old} is refused", done.returncode == 2 and old in done.stderr and f"keep only {new}" in done.stderr, done)
    for key, option in (("job-places", "--job-concurrency"), ("job-concurrency", "--job-places")):
        done = config(f"{key} = 2\n", option, "3")
        check(f"{option} overrides {key}", ["job-concurrency", "3", "option"] in map(str.split, done.stdout.splitlines()), done)


def main(folder: pathlib.Path) -> None:
    ca = authority(folder / "ca")
    ca.give("a")
    subprocess.run([COTERIE, "key", "generate", ca.folder / "cluster.key"], check=True, capture_output=True)
    for spelling in ("standard", "old"):
        node = Node(folder / spelling, spelling)
        try:
            settings(node, "options", ca)
            queues(node)
            other_services(node)
            assert node.cluster.stop("a") == 0
            settings(node, "file", ca)
            concurrency_and_drain(node)
        finally:
            node.cluster.end()
    mixed_names(folder)


if __name__ == "__main__":
    with workspace(prefix="coterie-names-") as temporary:
        main(pathlib.Path(temporary))
    finish()
