#!/usr/bin/env python3
"""Client sessions as an operator sees them: in the CLI, the dashboard's data and the metrics."""

import json
import secrets
import subprocess

from api import door, monitoring
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports


def open_session(api: door, application: str, instance: str) -> tuple[int, str]:
    opened = api("POST", "sessions", {"key": secrets.token_hex(16), "application": application, "instance": instance, "named": True,
                                      "ttl_ms": 600_000, "address": "web:80", "tags": {"zone": "east"}}).body
    return opened["id"], opened["handle"]


def listing(nodes: cluster, api: door) -> None:
    same("a new cluster has no instances", nodes.json("b", "instances"), [])
    session, handle = open_session(api, "shop", "web-1")
    open_session(api, "mail", "sender")
    api.must("POST", "session/locks/import", headers={"Coterie-Session": handle, "Coterie-Sequence": "1 0 0"})
    same("the CLI and the HTTP API list the same", nodes.json("b", "instances"), api("GET", "instances").body["items"])
    same("the table has the application's sessions", [line.split() for line in nodes.run("b", "instances", "shop")[1].splitlines()[1:]],
         [["shop/web-1", str(session), "active", "web:80", "0", "0", "import", "zone=east"]])
    for words, message in [(["passivate", "shop"], "APPLICATION/INSTANCE"), (["activate", "shop/none"], "there is no instance"),
                           (["revoke", "999999"], "there is no client session")]:
        status, _, errors = nodes.run("b", "instance", *words)
        check(f"instance {' '.join(words)} is refused", status != 0 and message in errors, errors)


def watching(nodes: cluster, api: door) -> None:
    output = nodes.folder / "watch.out"

    def shows(*states: str) -> bool:
        lines = output.read_text().split("\n")[:-1]
        return bool(lines) and tuple(i["state"] for i in json.loads(lines[-1])) == states

    with output.open("w") as file, subprocess.Popen(nodes.command("b", "instances", "search", "--watch", "--json"), stdout=file) as watch:
        try:
            check("a watch starts with the current list", eventually(shows))
            session, handle = open_session(api, "search", "rack/1")
            for command, subject, state in [("passivate", "search/rack/1", "passive"), ("activate", "search/rack/1", "active"),
                                            ("revoke", str(session), "revoked")]:
                same(f"instance {command} succeeds", nodes.run("c", "instance", command, subject)[0], 0)
                check(f"the watch shows the session as {state}", eventually(lambda: shows(state)))
            nodes.stop("b")
            nodes.start("b")
            api.must("POST", "session/close", {"started": []}, {"Coterie-Session": handle})
            check("the watch continues after its node restarts", eventually(shows))
        finally:
            watch.kill()


def many_sessions(nodes: cluster, api: door, port: int) -> None:
    sessions = [open_session(api, "batch", str(i))[0] for i in range(1001)]
    same("the CLI reads all pages", [i["session"] for i in nodes.json("a", "instances", "batch")], sessions)
    oldest = nodes.json("a", "instances")[:200]
    for name in "bc":
        nodes.kill(name)
    same("the dashboard has the oldest sessions, without a quorum", api.must("GET", "cluster").body["instances"],
         {"total": 1003, "shown": oldest})
    check("the gauge counts all sessions", "coterie_client_sessions 1003" in monitoring(port, "/metrics")[1].splitlines())


def main() -> None:
    with workspace() as folder:
        nodes, port = cluster(folder), free_ports(1)[0]
        try:
            for name in "abc":
                nodes.start(name, *(["--http", f"127.0.0.1:{port}"] if name == "a" else []))
            nodes.wait(3)
            check("the cluster is ready", nodes.all_ready() and eventually(lambda: all(nodes.json(n, "status")["level"] >= 5 for n in "abc")))
            api = door(nodes.folder / "a" / "api.sock")
            listing(nodes, api)
            watching(nodes, api)
            many_sessions(nodes, api, port)
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
