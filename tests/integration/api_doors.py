#!/usr/bin/env python3
"""Who gets into the HTTP API: sockets, TLS, tokens and their roles, other sites, limits; and a browser at the page."""

import json
import pathlib
import resource
import socket
import ssl
import stat
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "page"))

import browser  # noqa: E402
from api import door  # noqa: E402
from nodes import COTERIE, TIMING, check, cluster, eventually, finish, same, skip, workspace  # noqa: E402
from operator_ui import operator_ui  # noqa: E402
from ports import free_ports  # noqa: E402


def certify(folder):
    """A client's trust in a new certificate."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost", "-keyout", "api.key", "-out", "api.pem"], cwd=folder, check=True, capture_output=True)
    return ssl.create_default_context(cafile=folder / "api.pem")


def token(nodes, name, *more):
    return nodes.must("a", "token", "add", name, *more).strip()


def starts(folder):
    def says(*words):
        return subprocess.run([COTERIE, "run", "--data", folder / "x", "--bootstrap", "single", "--bind", "127.0.0.1:0", *words],
                              capture_output=True, text=True, timeout=60).stderr
    check("no tokens in the clear beyond loopback", "--api-certificate" in says("--api", "0.0.0.0:0"))
    check("a certificate that is missing is named", "none.pem" in says("--api", "127.0.0.1:0", "--api-certificate", folder / "none.pem"))
    check("a file is not replaced by the socket", "already exists" in says("--api-socket", folder / "api.pem"))


def sockets(nodes):
    own, group = nodes.folder / "a/api.sock", nodes.folder / "group.sock"
    same("the sockets' modes", [stat.S_IMODE(p.stat().st_mode) for p in (own, group)], [0o600, 0o660])
    same("a link leads to the node's own", [p.resolve() for p in (nodes.folder / "run/coterie").glob("a-*.api")], [own.resolve()])
    same("the group has its role", [door(group)("GET", "status").status, door(group)("PUT", "values/x", "1").code], [200, "not_allowed"])


def tokens(nodes, tls, plain, trust):
    secret = token(nodes, "shop", "--prefixes", "shop.,shop_")
    shop, reader = door(tls, secret, trust), door(plain, token(nodes, "look", "--role", "read"))
    same("a token counts at once, at another node and over TLS", shop("PUT", "values/shop.x", "the value").status, 200)
    same("none, a wrong one and half a one do not",
         [door(plain, t)("GET", "status").code for t in (None, secret[:-1] + "x", "cot_shop_", "cot_nobody_" + "a" * 40)], ["no_token"] * 4)
    same("a reader reads", [reader("GET", "values/shop.x").body, reader("PUT", "values/shop.x", "2").code, reader("POST", "locks/x").code,
                            reader("GET", "tokens").code], [b"the value"] + ["not_allowed"] * 3)
    same("names limit a token wherever a name stands",
         [x.code for x in (shop("GET", "values/other"), shop("GET", "values", prefix="shop"), shop("GET", "values", watch=True), shop("GET", "events"),
                           shop("GET", "cluster"), shop("POST", "locks/", name="other"), shop("PUT", "values/shop.x", "1", lock="other", fence=1),
                           shop("POST", "transactions", {"if": [{"key": "other", "revision": 0}], "then": [{"op": "remove", "key": "shop.x"}]}),
                           shop("POST", "transactions", {"then": [{"op": "remove_prefix", "key": "s"}]}),
                           shop("PUT", "jobs/shop.j", {"runner": "other", "every_ms": 1000}), shop("POST", "work/queues/other"))], ["not_allowed"] * 11)
    own = door(nodes.folder / "b/api.sock")
    holds = [own("POST", f"locks/{name}") for name in ("a1", "a2", "shop.own", "z")]
    fence = [h.line() for h in holds][2]["fence"]
    page = shop("GET", "locks", limit=1).body
    same("its lists have no other name", [[x["name"] for x in page["items"]], page["next"]], [["shop.own"], "shop.own"])
    same("it frees no lock of another", shop("DELETE", "locks/shop.own", fence=fence).code, "not_owner")

    nodes.must("a", "token", "remove", "shop")
    brief = door(plain, token(nodes, "brief", "--ttl", "1ms"))
    check("a token ends", eventually(lambda: brief("GET", "status").code == "no_token"))
    given = "cot_given_" + "Ab3" * 11
    (nodes.folder / "given").write_text(f"\ufeff{given}\r\n")
    same("a deployment's is taken, also twice", [nodes.run("a", "token", "add", "given", "--from", str(nodes.folder / "given"))[0] for _ in range(2)], [0, 0])
    check("but no other under its name", "already" in nodes.run("a", "token", "add", "given")[2])
    same("the list", [[t["id"], t["role"]] for t in nodes.json("b", "token", "list")], [["brief", "write"], ["given", "write"], ["look", "read"]])
    log = (nodes.folder / "b.log").read_text()
    check("the audit has who did what, and neither value nor token",
          "token shop at 127.0.0.1" in log and "PUT /v1/values/shop.x: 200" in log and f"fence {fence}" in log
          and "the value" not in log and secret not in log, log)
    return given


def removed_token(nodes, port):
    """The holder may rely on its lock until its lease ends, so the waiter needs a short TTL."""
    nodes.start("a")
    nodes.start("b", "--api", f"127.0.0.1:{port}", "--session-ttl", "2s")
    nodes.all_ready("ab")
    shop, own = door(port, token(nodes, "shop")), door(nodes.folder / "b/api.sock")
    held, waits = shop("POST", "locks/shop.deploy"), own("POST", "locks/shop.deploy", beats=True)
    held.line()
    nodes.must("a", "token", "remove", "shop")
    same("removing it ends its streams and its locks", [held.line()["error"]["code"], shop("GET", "status").code, waits.line()["type"]],
         ["no_token", "no_token", "held"])


def other_sites(plain, secret):
    at = door(plain, secret)
    same("a foreign Host or Origin changes nothing",
         [at("PUT", "values/site", "1", h).code for h in ({"Host": "evil.example"}, {"Origin": "http://evil.example"}, {"Origin": "null"})]
         + [at("GET", "values/site").code], ["not_allowed"] * 3 + ["not_found"])
    own = at("GET", "status", None, {"Host": "Coterie.Example:80", "Origin": "http://coterie.example:80"})
    same("its own names are let in, and there is no CORS", [own.status, own.headers.get("Access-Control-Allow-Origin")], [200, None])


def bad_requests(at):
    same("what is wrong is named",
         [[x.code, word in x.body["detail"]] for word, x in [
             ("wait_ms", at("POST", "locks/x", wait=0)), ("query", at("POST", "locks/x", "wait_ms=0")), ("whole number", at("POST", "locks/x", wait_ms="5s")),
             ("every_ms", at("PUT", "jobs/x", {"runner": "r", "every": 5})), ("UTF-8 JSON", at("POST", "transactions", "{")),
             ("If-Match", at("PUT", "jobs/x", "{}", {"If-Match": "1"})), ("UTF-8", at("POST", "journals/x", b"\xff"))]], [["bad_argument", True]] * 7)
    same("other routes and methods", [at("GET", "nothing").code, at("PUT", "locks/x").headers["Allow"], at("GET", "values/").code],
         ["not_found", "GET, HEAD, POST, DELETE", "bad_name"])
    same("limits", [at("PUT", "values/x", b"x" * ((1 << 20) + 1)).code, at("PUT", "values/x", iter([b"x" * 70_000] * 16)).code,
                    at("GET", "status", None, {"X": "x" * 17_000}).code, at("POST", "transactions", "[" * 100_000).code], ["limit"] * 4)
    same("a body of 1 MiB is taken, in chunks too", [at("PUT", "values/x", iter([b"x" * 65_536] * 16)).status, len(at("GET", "values/x").body)], [200, 1 << 20])
    said = at.raw(b"PUT /v1/values/p HTTP/1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\nhi\r\n"
                  b"HEAD /v1/values/p HTTP/1.1\r\n\r\nGET /v1/values/p HTTP/1.0\r\n\r\n")
    check("requests may follow each other at once",
          said.count(b"HTTP/1.1 200") == 3 and said.count(b"\r\n\r\nhi") == 1 and said.startswith(b"HTTP/1.1 100"), said)


def too_many(nodes, plain, secret):
    """Node a has 512 descriptors."""
    first = door(plain, secret)
    crowd = []
    while (got := first("POST", f"locks/crowd{len(crowd)}")).status == 200 and len(crowd) < 512:
        crowd.append(got)
    check("who is too many is told so", 100 < len(crowd) < 256 and got.code == "limit" and got.headers["Retry-After"], len(crowd))
    strangers = [socket.create_connection(("127.0.0.1", plain)) for _ in range(300)]
    same("and the node's own user still gets in", door(nodes.folder / "a/api.sock")("PUT", "values/still", "1").status, 200)
    for x in crowd + strangers:
        x.close()
    check("then there is room again", eventually(lambda: first("GET", "status").status == 200))


def page(nodes, plain):
    at = door(nodes.folder / "a/api.sock")
    at.must("PUT", "jobs/night & <day>", {"runner": "r", "cron": "0 0 3 29 2 ?"})
    at.must("POST", "queues/mail", "x")
    runner, worker = at("POST", "work/jobs/r"), at("POST", "work/queues/mail")
    runner.line(), worker.line()
    at.must("POST", "results", {"ticket": worker.line()["ticket"], "what": "reject"})
    with browser.browser() as b:
        def shows(words):
            return eventually(lambda: words in b.run("document.body?.innerText ?? ''"))

        def enter(secret):
            b.run(f"document.getElementById('token').value = {json.dumps(secret)}; document.querySelector('#door button').click()")

        def press(words):
            find = f"document.querySelector('[data-act={json.dumps(words)}]')"
            eventually(lambda: b.run(f"{find} !== null"))
            b.run(f"window.confirm = () => true; {find}.click()")
        b.look(1400)
        b.open(f"http://127.0.0.1:{plain}/")
        check("the page asks for a token", shows("requires an API token"))
        enter("cot_look_" + "0" * 64)
        check("a wrong one is refused", shows("token is not valid"))
        enter(token(nodes, "watcher", "--role", "read"))
        offered = "[...document.querySelectorAll('[data-act]')].map(b => b.dataset.act)"
        check("a read token sees no actions", shows("night & <day>") and b.run(offered) == [], b.run(offered))
        nodes.must("a", "token", "remove", "watcher")
        check("a token that is removed closes the page", shows("requires an API token") and "mail" not in b.run("document.body.innerText"))
        enter(token(nodes, "editor", "--role", "write"))
        check("a write token sees only its actions", shows("Pause") and b.run(offered) == ["Run now", "Pause", "Retry dead letters"], b.run(offered))
        nodes.must("a", "token", "remove", "editor")
        shows("requires an API token")
        enter(token(nodes, "admin", "--role", "operate"))
        press("Run now")
        same("it runs a job", runner.line()["run"]["job"], "night & <day>")
        runner.close()
        press("Pause")
        check("pauses it", shows("is paused") and at("GET", "jobs/night & <day>").body["paused"])
        if len(sys.argv) > 1:
            shows("Resume") and b.picture(sys.argv[1])
        press("Retry dead letters")
        operator_ui(b).click("Retry 1 entry", "dialog")
        same("retries what was put aside", worker.line()["entry"]["message"], "x")
        worker.close()
        press("Passivate")
        check("passivates the node", eventually(lambda: at("GET", "status").body["state"] == "passive"))
        press("Activate")
        check("and activates it", shows("is active again"))
        same("the token is kept nowhere", b.run("document.cookie + localStorage.length + sessionStorage.length + location.search + location.hash"), "00")
        same("no other script runs",
             b.run("{ const s = document.createElement('script'); s.text = 'window.ran = 1'; document.body.append(s); !window.ran }"), True)


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with workspace() as name:
        nodes, folder = cluster(name, "ab"), pathlib.Path(name)
        plain, tls = free_ports(2)
        trust = certify(folder)
        a = ["--api", f"127.0.0.1:{plain}", "--api-names", "coterie.example", "--api-socket", str(folder / "group.sock"), "--api-socket-role", "read"]
        b = ["--api", f"127.0.0.1:{tls}", "--api-certificate", str(folder / "api.pem"), "--api-certificate-key", str(folder / "api.key"), "--api-audit"]
        try:
            if TIMING:
                return removed_token(nodes, plain)
            starts(folder)
            nodes.start("b", *b)
            nodes.inside = ["prlimit", "--nofile=512"]
            nodes.start("a", *a)
            nodes.all_ready("ab")
            sockets(nodes)
            secret = tokens(nodes, tls, plain, trust)
            trust = certify(folder)
            other_sites(plain, secret)
            bad_requests(door(folder / "a/api.sock"))
            too_many(nodes, plain, secret)
            if browser.find():
                page(nodes, plain)
            else:
                skip("the actions of the dashboard", "apt-get install chromium")

            def gets_in():
                try:
                    return door(tls, secret, trust)("GET", "status").status == 200
                except OSError:
                    return False
            check("a renewed certificate counts without a restart", eventually(gets_in))
            for n in "ab":
                nodes.kill(n)
            nodes.start("a", *a)
            nodes.start("b", *b)
            check("tokens outlast a crash of all", eventually(gets_in))
        finally:
            nodes.end()


if __name__ == "__main__":
    main()
    finish()
