#!/usr/bin/env python3
"""`members`, `status` and `events` against a mock of the HTTP API, which sends what healthy nodes do not."""

import fcntl
import http.server
import json
import os
import pty
import re
import select
import socket
import struct
import subprocess
import tempfile
import termios
import threading
from concurrent.futures import ThreadPoolExecutor

from inspection import cli, refuses
from nodes import COTERIE, TIMING, check, eventually, finish, same, skip

TOKEN = "cot_ops_" + "s" * 43
ESCAPE = "\x1b]0;title\x07"
STATUS = {"node": "a", "node_id": "0" * 32, "state": "active", "ready": True, "quorum": True, "warnings": []}


class mock_api(http.server.ThreadingHTTPServer):
    """Sends the raw response that `responses` has for a path, and closes the connection."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), mock_handler)
        self.responses: dict[str, bytes] = {}
        self.requests: list[str] = []
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def serve(self, path: str, body: object, head: str = "200 OK") -> None:
        self.responses[path] = f"HTTP/1.1 {head}\r\n\r\n".encode() + (body if isinstance(body, bytes) else json.dumps(body).encode())

    def run(self, *words: str) -> tuple[int, str, str]:
        return cli("--node", self.url, *words)


class mock_handler(http.server.BaseHTTPRequestHandler):
    server: mock_api

    def do_GET(self) -> None:
        self.server.requests.append(self.path)
        try:
            self.wfile.write(self.server.responses.get(self.path.partition("?")[0], b""))
        except ConnectionError:  # The CLI rejects some responses before their end.
            pass


def member(name: str, **more: object) -> dict[str, object]:
    return {"name": name, "address": f"{name}:7400", "state": "alive", "role": "voter", "self": name == "a", **more}


def link(target: str, text: str) -> dict[str, object]:
    return {"to": target, "tcp": True, "udp": False, "one_way": True, "text": text}


MEMBERS = [member("a", lag=0, broken_links=[link("b", "UDP between a and b is blocked"), link("c", "UDP from a to c is blocked")]),
           member("b", lag=0, leader=True, broken_links=[link("a", "UDP between a and b is blocked")]),
           member("c", lag=312, tags={"zone": "2"}), member("d", lag=None)]


def tables(api: mock_api) -> None:
    api.serve("/v1/members", {"items": MEMBERS})
    lines = api.run("members")[1].splitlines()
    same("the table has roles and lag", [line.split()[4:6] for line in lines[:5]],
         [["ROLE", "LAG"], ["voter", "0"], ["leader", "0"], ["voter", "312"], ["voter", "-"]])
    same("each broken link is listed once", lines[5:], ["", "Broken links:", "  UDP between a and b is blocked", "  UDP from a to c is blocked"])
    same("a filter keeps the links of its members",
         api.run("members", "--tag", "zone")[1].splitlines()[2:], ["", "Broken links:", "  UDP from a to c is blocked"])
    same("the JSON is unchanged", json.loads(api.run("members", "--json")[1]), MEMBERS)
    api.serve("/v1/status", {**STATUS, "ready": False, "warnings": ["the disk is nearly full"]})
    same("status --ready prints nothing", api.run("status", "--ready"), (1, "", ""))
    api.serve("/v1/replaceable", {"code": "not_found", "detail": "no such route"}, "404 Not Found")
    refuses("an unknown route approves no stop", api.run("status", "--replaceable"), 1, "no such route")
    api.serve("/v1/replaceable", {"code": "no_quorum", "detail": "no majority"}, "503 Unavailable")
    refuses("a lost quorum has its exit status", api.run("status", "--replaceable"), 4, "no majority")
    api.serve("/coterie/v1/status", STATUS)
    same("an address may have a path", cli("--node", f"{api.url}/coterie/", "status", "--ready")[0], 0)


def wait_deadline(api: mock_api) -> None:
    """The CLI knows the warnings only if its last requests finish within a second."""
    api.serve("/v1/members", {"items": MEMBERS})
    api.serve("/v1/status", {**STATUS, "ready": False, "warnings": ["the disk is nearly full", "UDP is blocked"]})
    refuses("--wait requires readiness, and reports every warning",
            cli("--node", api.url, "members", "--wait", "4", "--timeout", "1s"), 5, "a is not ready", "the disk is nearly full", "UDP is blocked")


def partitioned_address(api: mock_api) -> None:
    for prefix, node, has_quorum in (("/x", "x", False), ("/y", "y", False), ("/z", "z", True)):
        api.serve(f"{prefix}/v1/status", {**STATUS, "node": node, "node_id": node, "quorum": has_quorum})
        api.serve(f"{prefix}/v1/members", {"items": [member(node, conditions=["disk_full"])]})
    for listed, wanted in (("xyz", "z"), ("xy", "x")):
        addresses = ",".join(f"{api.url}/{node}" for node in listed)
        same(f"status of {listed} prefers a node with a quorum", json.loads(cli("--node", addresses, "status", "--json")[1])["node"], wanted)
        _, out, err = cli("--node", addresses, "members")
        check("so does members, which lists the conditions on standard error", f"\n{wanted} " in out and f"disk_full: {wanted}" in err, (out, err))


def terminal(api: mock_api) -> None:
    api.serve("/v1/members", {"items": MEMBERS + [member(f"node-{i}", tags={"note": "x" * 60}) for i in range(40)] + [member("z", state="unreachable")]})
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, 80, 0, 0))
    received = bytearray()

    def draws(text: str) -> str:
        """Waits for a frame that contains the text, and returns it."""
        def frame() -> str:
            if select.select([ours], [], [], 0)[0]:
                received.extend(os.read(ours, 65536))
            return next((f for f in received.decode(errors="replace").split("\x1b[J")[:-1] if text in f), "")
        found = eventually(frame, closely=True)
        received.clear()
        return found

    with subprocess.Popen([COTERIE, "--node", api.url, "members", "--watch", "--timeout", "30s"], stdout=theirs, stderr=theirs) as watch:
        try:
            first = draws("Reported by a")
            check("--watch fits the terminal, and keeps the broken links",
                  first.count("\n") == 23 and "more lines" in first and "a to c is blocked" in first, first)
            rows = re.sub(r"\x1b\[[?\d;]*\w|\r", "", first).splitlines()
            check("it counts the states, and lists trouble first", rows[1] == "Members: 44 alive, 1 unreachable" and rows[4].startswith("z "), rows)
            check("it truncates long rows", max(map(len, rows)) == 80, rows)
            del api.responses["/v1/members"]
            check("the table stays during an outage", "leader" in draws("No response since"))
            api.serve("/v1/members", {"items": [member("returned")]})
            check("and is redrawn afterwards", "Reported by" in draws("returned"))
        finally:
            watch.kill()
    os.close(ours)
    os.close(theirs)


def waiting_for_votes(api: mock_api) -> None:
    def ask(third: dict[str, object]) -> int:
        api.serve("/v1/members", {"items": [member("a"), member("b", role="standby"), third]})
        return api.run("status", "--replaceable", "--wait", "60s")[0]

    def checks() -> int:
        return sum(path.startswith("/v1/replaceable") for path in api.requests)

    api.serve("/v1/status", {**STATUS, "voters": 1})
    api.serve("/v1/replaceable", {"replaceable": False, "why": "three machines or more are needed"})
    for third in (member("c", state="left"), member("c", tags={"coterie.non-voter": "true"})):
        api.requests.clear()
        same("--replaceable does not wait if no third member may vote", (ask(third), checks()), (1, 1))
    api.requests.clear()
    with ThreadPoolExecutor() as pool:
        status = pool.submit(ask, member("c", role="standby"))
        eventually(lambda: checks() > 1)
        api.serve("/v1/replaceable", {"replaceable": True})
        same("--replaceable waits for the votes of a new third member", status.result(), 0)
    api.serve("/v1/status", STATUS)


def pending_levels(api: mock_api) -> None:
    for member, text in {"a": "feature level 6 is held by a", "b": "level 7 needs an upgrade"}.items():
        api.serve("/v1/status", {**STATUS, "node": "a", "level": 6, "level_supported": 7, "level_waits_for": [member]})
        got = api.run("status")
        check(f"status says '{text}'", text in got[1], got)
    api.serve("/v1/status", STATUS)


def untrusted_responses(api: mock_api) -> None:
    keys = ["name", "id", "address", "state", "role", "version", "since", "lag", "rtt_ms", "leader"]
    api.serve("/v1/members", {"items": [{**dict.fromkeys(keys, ESCAPE), "tags": {ESCAPE: ESCAPE}, "broken_links": [link(ESCAPE, ESCAPE)]},
                                        {**dict.fromkeys(keys, [{}]), "tags": 1, "broken_links": 1}, None]})
    api.serve("/v1/status", {**dict.fromkeys(["node", "node_id", "state", "cluster", "leader", "leader_reason", "lead_zone", "role", "parent"], ESCAPE),
                             "voters": 3, "warnings": [ESCAPE], "passive": [ESCAPE], "level": 1, "level_supported": 2, "level_waits_for": [ESCAPE]})
    api.serve("/v1/events", json.dumps({"type": "event", "event": {"index": 1, "time": ESCAPE, "kind": ESCAPE, ESCAPE: ESCAPE}}).encode() + b"\nnot JSON\n")
    for command, wanted in (("members", 0), ("status --verbose", 0), ("events", 1)):
        status, out, errors = api.run(*command.split())
        check(f"{command} escapes control characters", status == wanted and "\\x1b" in out and "\x1b" not in out + errors, (status, out, errors))
    api.serve("/v1/status", {"code": "not_allowed", "detail": f"{ESCAPE} Bearer {TOKEN}"}, "403 Forbidden")
    refuses("an error shows neither control characters nor the token", api.run("status"), 1, "\\x1b]0;title\\x07 Bearer TOKEN")
    api.serve("/v1/status", b"", f"302 Found\r\nLocation: {api.url}/coterie/v1/status")
    refuses("a redirect is not followed", api.run("status"), 1, "HTTP status 302")
    for what, body, head, error in (("a web page", b"<html>", "200 OK", "not a document"),
                                    ("deep nesting", b'{"node_id":' + b"[" * 200_000 + b"]" * 200_000 + b"}", "200 OK", "not a document"),
                                    ("a truncated body", b"{", "200 OK\r\nContent-Length: 9", "before the response was complete"),
                                    ("a huge body", b" " * (33 << 20), "200 OK", "too large"),
                                    ("another protocol", b"", "junk", "not HTTP")):
        api.serve("/v1/status", body, head)
        refuses(f"{what} is refused", api.run("status"), 3, error)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for scheme in ("http", "https"):
            refuses(f"a silent {scheme} server times out", cli("--node", f"{scheme}://127.0.0.1:{silent.getsockname()[1]}", "status", "--timeout", "300ms"),
                    3, "time")


def credentials(api: mock_api, folder: str) -> None:
    api.serve("/v1/status", STATUS)
    api.requests.clear()
    # This address reaches the mock, but is not a loopback address.
    remote = f"http://0.0.0.0:{api.server_port}"
    refuses("the token is not sent unencrypted", cli("--node", f"{api.url},{remote}", "status"), 2, "--allow-http")
    refuses("a token is required", cli("--node", api.url, "status", COTERIE_TOKEN=""), 2, "--token-file", "COTERIE_TOKEN")
    refuses("a missing CA file is named", cli("--node", f"https://127.0.0.1:{api.server_port}", "--ca-file", f"{folder}/no.pem", "status"), 2, "no.pem")
    refuses("--token-file needs an API address", cli("--node", folder, "--token-file", "x", "status"), 2, "https://HOST:PORT")
    for what, result in {"a token in the address": cli("--node", f"http://{TOKEN}@127.0.0.1:{api.server_port}", "status"),
                         "a token instead of its file": api.run("--token-file", TOKEN, "status"),
                         "a token with a line break": cli("--node", api.url, "status", COTERIE_TOKEN=f"{TOKEN}\r\nHeader: 1")}.items():
        check(f"{what} is refused without printing it", result[0] == 2 and TOKEN not in result[2], result)
    same("none of them sent a request", api.requests, [])
    same("--allow-http permits it", cli("--node", remote, "--allow-http", "status", "--ready")[0], 0)


def without_local_node(api: mock_api) -> None:
    """Runs the CLI under another user ID, so that it does not discover the nodes of other tests."""
    def laptop(*words: str, token: str = TOKEN) -> tuple[int, str, str]:
        done = subprocess.run(["unshare", "--user", "--map-user=54321", COTERIE, *words], capture_output=True, text=True, timeout=90,
                              env=os.environ | {"COTERIE_API": api.url, "COTERIE_TOKEN": token})
        return done.returncode, done.stdout, done.stderr

    if laptop("--version")[0] != 0:
        skip("COTERIE_API without a local node", "user namespaces are not available")
        return
    check("COTERIE_API applies without a local node", laptop("status", "--timeout", "60s")[1].startswith("Healthy: node a"), laptop("status"))
    for words in ("status --ready", "status --replaceable", "members --wait 1 --timeout 100ms"):
        refuses(f"{words} does not fall back to it", laptop(*words.split()), 3, '--node "$COTERIE_API"')
    refuses("other commands cannot use it", laptop("kv", "get", "x"), 3, "control socket or the cluster key")
    refuses("its errors keep the exit status of a missing node", laptop("status", token=""), 3, "COTERIE_TOKEN")
    status, _, errors = laptop("--node", "127.0.0.1", "members")
    check("an address without a key is told how to connect",
          status == 3 and "--cluster-key" in errors and "https://" in errors and "coterie run" not in errors, errors)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        for variable in ("COTERIE_NODE", "COTERIE_API", "COTERIE_CA"):
            os.environ.pop(variable, None)
        os.environ.update(COTERIE_TOKEN=TOKEN, XDG_RUNTIME_DIR=folder)
        api = mock_api()
        if TIMING:
            wait_deadline(api)
            finish()
        tables(api)
        partitioned_address(api)
        terminal(api)
        waiting_for_votes(api)
        pending_levels(api)
        untrusted_responses(api)
        credentials(api, folder)
        without_local_node(api)
    finish()


if __name__ == "__main__":
    main()
