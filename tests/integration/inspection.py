#!/usr/bin/env python3
"""`members`, `status` and `events` against real nodes, over the control socket and over HTTPS with a read-only token.

Many checks need the leader to stay and the members to remain unsuspected, so the whole script belongs to the suite `timing`.
"""

import json
import os
import re
import subprocess

from background import background
from nodes import CLI_TIMEOUT, COTERIE, check, cluster, eventually, finish, same, workspace
from ports import free_ports


class api_cluster(cluster):
    """Three nodes with HTTPS, and a machine without nodes from which to inspect them."""

    def __init__(self, folder: str) -> None:
        super().__init__(folder)
        self.api_ports = dict(zip("abc", free_ports(3)))
        self.urls = {name: f"https://localhost:{port}" for name, port in self.api_ports.items()}
        self.ca, self.token_file = self.certify("api"), self.folder / "ops.token"
        self.credentials = ["--ca-file", self.ca, "--token-file", str(self.token_file)]

    def certify(self, name: str) -> str:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                        "-addext", "subjectAltName=DNS:localhost", "-keyout", f"{name}.key", "-out", f"{name}.pem"],
                       cwd=self.folder, check=True, capture_output=True)
        return str(self.folder / f"{name}.pem")

    def launch(self, name: str) -> None:
        tags = {"a": ["--tag", "zone=1", "--tag", "rack=7"], "b": ["--tag", "zone=1"], "c": ["--tag", "zone=2"]}[name]
        self.start(name, *tags, "--api", f"127.0.0.1:{self.api_ports[name]}", "--api-certificate", self.ca,
                   "--api-certificate-key", str(self.folder / "api.key"))

    def command(self, name: str, *words: str) -> list[str]:
        """A name such as "api:ab" selects the HTTP API of a, and then that of b."""
        if not name.startswith("api:"):
            return super().command(name, *words)
        return [COTERIE, "--node", ",".join(self.urls[n] for n in name[4:]), *self.credentials, *words]

    def names(self, node: str, *words: str) -> str:
        return "".join(m["name"] for m in self.json(node, "members", *words) or [])


def cli(*words: str, **variables: str) -> tuple[int, str, str]:
    timeout = [] if "--timeout" in words else ["--timeout", CLI_TIMEOUT]
    done = subprocess.run([COTERIE, *timeout, *words], env=os.environ | variables, capture_output=True, text=True, timeout=90)
    return done.returncode, done.stdout, done.stderr


def refuses(what: str, result: tuple[int, str, str], status: int, *words: str) -> None:
    check(what, result[0] == status and all(word in result[2] for word in words), result)


def starting(c: api_cluster) -> None:
    ready = background(c, "a", "status", "--ready", "--wait", "90s")
    c.launch("a")
    eventually(lambda: c.json("a", "status"))
    refuses("status --ready --wait says why the node is not ready", c.run("a", "status", "--ready", "--wait", "100ms"), 1, "a is not ready", "a warns")
    refuses("members --wait reports the warnings", c.run("a", "members", "--wait", "3", "--timeout", "1s"), 5, "1 of 3 members", "a warns")
    c.launch("b")
    c.launch("c")
    for name in "abc":
        waited = c.run(name, "members", "--wait", "3", "--timeout", "90s", seconds=120)
        check(f"{name} is ready when members --wait returns", waited[0] == 0 and c.run(name, "status", "--ready")[0] == 0, waited)
    same("status --ready --wait waits for the node to start", ready.process.wait(90), 0)
    refuses("status --wait needs a check", c.run("a", "status", "--wait", "1s"), 2, "--ready or --replaceable")


def filters(c: api_cluster) -> None:
    same("--wait counts the members that pass a filter", c.names("a", "--wait", "3", "--role", "voter", "--timeout", "60s"), "abc")
    c.must("a", "cluster", "transfer", "c")
    for words in (["members"], ["cluster", "voters"]):
        check(f"{words[-1]} shows the leader on a follower", eventually(lambda: re.findall(r"^(\w) .* leader ", c.run("a", *words)[1], re.M) == ["c"]))
    for options, wanted in {"--role leader": "c", "--role standby,observer": "", "--state failed --state alive": "abc", "--tag rack": "a",
                            "--tag zone=1": "ab", "--tag zone=1 --tag rack=8": "", "--tag zone=2 --role voter": "c"}.items():
        same(f"members {options}", c.names("a", *options.split()), wanted)
    refuses("a filtered wait times out", c.run("a", "members", "--wait", "3", "--tag", "zone=1", "--timeout", "1s"), 5, "2 of 3 members match")
    for option, value, advice in (("--state", "dead", "unreachable"), ("--role", "follower", "voter"), ("--tag", "=1", "KEY=VALUE")):
        refuses(f"{option} {value} is refused", c.run("a", "members", option, value), 2, value, advice)
    c.must("b", "passivate")
    same("a passive node does not block --wait", c.names("b", "--wait", "3", "--timeout", "30s"), "abc")
    same("members --state passive", c.names("b", "--state", "passive"), "b")
    c.must("b", "activate")


def over_https(c: api_cluster) -> None:
    same("members works with a read-only token", c.names("api:a", "--wait", "3", "--timeout", "30s"), "abc")
    same("the JSON has the same keys over both connections",
         [list(c.json("api:a", "status")), list(c.json("api:a", "members")[0])], [list(c.json("a", "status")), list(c.json("a", "members")[0])])
    same("status prints the same text", c.run("api:b", "status")[1].split("\n")[0], c.run("b", "status")[1].split("\n")[0])
    for name in ("--ready", "--replaceable"):
        same(f"status {name} works over HTTPS", c.run("api:b", "status", name, "--wait", "50s"), (0, "", ""))
    token_only = ["--token-file", str(c.token_file), "members"]
    refuses("an unknown CA is refused", cli("--node", c.urls["a"], *token_only, COTERIE_CA=c.certify("other")), 3, "not trusted", "--ca-file")
    refuses("a private CA is not trusted by default", cli("--node", c.urls["a"], *token_only), 3, "not trusted")
    refuses("a certificate for another host is refused", cli("--node", f"https://127.0.0.1:{c.api_ports['a']}", *c.credentials, "members"), 3, "another host")
    refuses("an unknown token is refused",
            cli("--node", c.urls["a"], "status", COTERIE_CA=c.ca, COTERIE_TOKEN="cot_ops_" + "x" * 43), 1, "unknown, expired or revoked")
    refuses("other commands say what they need", c.run("api:a", "kv", "get", "x"), 2, "control socket or the cluster key")


def precedence(c: api_cluster) -> None:
    """Runs while only one node is up, so that the CLI finds it without --node."""
    variables = {"COTERIE_API": c.urls["b"], "COTERIE_CA": c.ca, "COTERIE_TOKEN": c.token_file.read_text()}
    same("a local node takes precedence over COTERIE_API", json.loads(cli("--json", "status", **variables)[1] or "{}").get("node"), "c")
    refuses("--token-file selects COTERIE_API", cli("status", "--token-file", str(c.token_file), **variables), 3, c.urls["b"])


def outages(c: api_cluster) -> None:
    watch = background(c, "a", "members", "--watch", "--json", "--tag", "rack")
    events = background(c, "api:ab", "events", "--json", "--timeout", "30s")
    check("the streams start", eventually(lambda: watch.out() and '"member.joined"' in events.out()))
    c.kill("a")
    status, out, errors = c.run("api:ab", "status", "--timeout", "30s")
    check("a request fails over to the next address", status == 0 and "node b of" in out and f"using {c.urls['b']}" in errors, errors)
    same("--wait can wait for a state", c.names("api:b", "--wait", "1", "--state", "unreachable,failed", "--timeout", "50s"), "a")
    check("events continues on the next node", eventually(lambda: '"member.unreachable"' in events.out()))
    times = [json.loads(line)["time"] for line in events.out().splitlines()]
    check("events does not replay that node's history", times == sorted(times), events.out())
    before = len(watch.out())
    c.launch("a")
    check("members --watch survives a restart", eventually(lambda: "connected again" in watch.errors() and len(watch.out()) > before))
    watch.end()
    same("members --watch applies its filter", {m["name"] for line in watch.out().splitlines() for m in json.loads(line)}, {"a"})
    c.must("b", "token", "remove", "ops")
    check("events fails when its token is revoked", events.process.wait(60) == 1 and "revoked" in events.errors(), events.errors())


def main() -> None:
    for variable in ("COTERIE_API", "COTERIE_TOKEN", "COTERIE_CA"):
        os.environ.pop(variable, None)
    with workspace() as folder:
        c = api_cluster(folder)
        try:
            starting(c)
            c.token_file.write_text(c.must("a", "token", "add", "ops", "--role", "read"))
            filters(c)
            over_https(c)
            outages(c)
            c.kill("a")
            c.kill("b")
            precedence(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
