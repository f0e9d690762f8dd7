#!/usr/bin/env python3
"""The HTTP routes for journal cursors and options, job output and excluded dates: values, refusals and permissions."""

import pathlib

from api import door
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports

SETTINGS = r"""
[runner.say]
command = ["sh", "-c", "echo $COTERIE_PARAM_word"]
"""
DAILY = {"runner": "say", "cron": "0 0 3 * * ?", "begin": "2090-12-24T00:00:00Z"}


def cursors(a: door, b: door) -> None:
    def pending(**options: object) -> list[str]:
        return [e["message"] for e in b("GET", "pending/orders", **options).body["items"]]

    history = a("GET", "cursors/orders").body["history"]
    same("an unused journal is empty", [pending(), b("GET", "cursors/orders").body, b("GET", "consumers/orders").body["items"]],
         [[], {"count": 0, "retained": 0, "cursor": 0, "last": 0, "history": history}, []])
    ids = a("POST", "journal-batches/orders", {"entries": [{"message": m} for m in "123"]}).body["ids"]
    same("another node sees the entries at once, and peeking consumes none", [pending(limit=2), pending()], [["1", "2"], ["1", "2", "3"]])
    work = b("POST", "work/journals/orders", consumer="index", limit=1)
    work.line()
    b.must("POST", "results", {"ticket": work.line()["ticket"], "what": "done"})
    same("peek and count start at the consumer's cursor", [pending(consumer="index"), b("GET", "cursors/orders", consumer="index").body],
         [["2", "3"], {"count": 2, "retained": 3, "cursor": ids[0], "last": ids[2], "history": history}])
    same("only its node lists the consumer", [n("GET", "consumers/orders").body["items"] for n in (a, b)],
         [[], [{"name": "index", "cursor": ids[0], "count": 2}]])
    same("a running consumer cannot be removed", b("DELETE", "consumers/orders", consumer="index").code, "unavailable")
    work.close()
    same("a reset moves only that cursor",
         [b("POST", "cursors/orders", consumer="index").status, b("GET", "cursors/orders", consumer="index").body, pending()],
         [204, {"count": 0, "retained": 3, "cursor": ids[2], "last": ids[2], "history": history}, ["1", "2", "3"]])
    check("a stopped consumer can be removed", eventually(lambda: b("DELETE", "consumers/orders", consumer="index").status == 204))
    same("its cursor is then gone", [b("DELETE", "consumers/orders", consumer="index").code, pending(consumer="index")], ["not_found", ["1", "2", "3"]])
    for method, route in (("GET", "pending"), ("GET", "cursors"), ("POST", "cursors"), ("DELETE", "consumers")):
        same(f"{method} {route} refuses invalid names",
             [b(method, f"{route}/{journal}", consumer=name).code for journal, name in (("orders", ""), ("orders", "a/b"), ("a/b", "index"))],
             ["bad_name"] * 3)
    same("changes require a consumer", [b("POST", "cursors/orders").code, b("DELETE", "consumers/orders").code], ["bad_argument"] * 2)
    same("a limit of 0 is refused", b("GET", "pending/orders", limit=0).code, "bad_argument")


def journal_options(a: door, b: door) -> None:
    for body in ({}, {"retention_ms": 999}, {"retention_ms": -1}, {"max_message_length": 2046}, {"max_message_length": 2**20 + 1},
                 {"max_message_length": 2**32 + 3000}, {"retention_ms": 60_000, "max_message_length": 3000}, {"retention": 1000}):
        same(f"the options {body} are refused", a("PATCH", "journals/long", body).code, "bad_argument")
    same("a long message is refused by default", a("POST", "journals/long", "x" * 3000).code, "limit")
    same("the message limit is raised", a("PATCH", "journals/long", {"max_message_length": 3000}).status, 204)
    check("another node accepts that length", eventually(lambda: b("POST", "journals/long", "x" * 3000).status == 201))
    same("but no more", b("POST", "journals/long", "x" * 3001).code, "limit")
    same("the retention is shortened", a("PATCH", "journals/long", {"retention_ms": 1000}).status, 204)
    check("the entry expires", eventually(lambda: b("GET", "cursors/long").body["retained"] == 0))


def output(a: door, b: door) -> None:
    def latest() -> list[dict]:
        return a("GET", "runs/say", limit=1).body["items"]

    def run() -> dict:
        before = latest()  # A run appears in the history only when a node has claimed it.
        eventually(lambda: a("POST", "runs/say").status == 202)
        return eventually(lambda: next((r for r in latest() if r["outcome"] and r not in before), None))

    same("an unknown job has no output", b("GET", "output/say").code, "not_found")
    a.must("PUT", "jobs/say", {**DAILY, "params": {"word": "first"}})
    same("nor has a job that never ran", b("GET", "output/say").code, "not_found")
    first = run()
    a.must("PUT", "jobs/say", {**DAILY, "params": {"word": "second"}})
    second = run()
    same("the default is the latest run", b("GET", "output/say").body, {"run": second, "output": "second\n"})
    same("a fencing token selects a run", b("GET", "output/say", fence=first["fence"]).body, {"run": first, "output": "first\n"})
    same("other tokens are refused", [b("GET", "output/say", fence=f).code for f in (0, 2**63, "x")], ["not_found", "not_found", "bad_argument"])
    for _ in range(19):
        run()
    same("only 20 runs retain their output", [b("GET", "output/say", fence=r["fence"]).status for r in (first, second)], [404, 200])


def excluded_dates(a: door, b: door) -> None:
    days = ["2090-12-24", "12-25", "02-29"]
    for name, job in (("cron", DAILY), ("interval", {"runner": "say", "every_ms": 86_400_000, "begin": "2090-12-24T03:00:00Z"})):
        same(f"the {name} job starts on its first day", [a("PUT", f"jobs/{name}", job).body["next"], "except" in b("GET", f"jobs/{name}").body],
             ["2090-12-24T03:00:00Z", False])
        same(f"the {name} job skips and shows excluded dates",
             [a("PUT", f"jobs/{name}", {**job, "except": days}).body["next"], b("GET", f"jobs/{name}").body["except"]], ["2090-12-26T03:00:00Z", days])
    for wrong in ("12-24", [1224], [""], ["02-30"], ["2090-02-29"], ["0000-12-24"], ["year-12-24"], ["2090-12-24T00:00:00Z"]):
        same(f"except={wrong} is refused", a("PUT", "jobs/bad", {**DAILY, "except": wrong}).code, "bad_argument")
    same("too many dates are refused", a("PUT", "jobs/bad", {**DAILY, "except": ["12-24"] * 367}).code, "limit")
    same("a single run has no excluded dates", a("PUT", "jobs/bad", {"runner": "say", "at": DAILY["begin"], "except": days}).code, "bad_argument")


def permissions(a: door, port: int, log: pathlib.Path) -> None:
    def statuses(name: str, **token: object) -> list[int]:
        at = door(port, a("POST", f"tokens/{name}", token).body["token"])
        return [x.status for x in (*(at("GET", path) for path in ("pending/orders", "cursors/orders", "consumers/orders", "output/say")),
                                   at("POST", "cursors/orders", consumer="mail"), at("DELETE", "consumers/orders", consumer="mail"),
                                   at("PATCH", "journals/orders", {"retention_ms": 3_600_000}))]

    same("the role read changes nothing", statuses("reader", role="read"), [200] * 4 + [403] * 3)
    same("the role write suffices", statuses("writer", role="write", names=["ord", "say"]), [200] * 4 + [204] * 3)
    same("prefixes apply", statuses("other", role="write", names=["mail"]), [403] * 7)
    for change in ("POST /v1/cursors", "DELETE /v1/consumers", "PATCH /v1/journals"):
        check(f"the audit log has {change}",
              eventually(lambda: any("token writer" in line and f"{change}/orders: 204" in line for line in log.read_text().splitlines())))


def without_quorum(b: door) -> None:
    for route in ("pending", "cursors", "consumers"):
        check(f"{route} needs a quorum", eventually(lambda: b("GET", f"{route}/orders", timeout_ms=200).code in ("no_quorum", "timeout")))
        same(f"{route} allows a stale read", b("GET", f"{route}/orders", stale=True).status, 200)
    for route in ("pending", "cursors"):
        same(f"{route} reports and limits the age of a stale read",
             ["as_of" in b("GET", f"{route}/orders", stale=True).body, b("GET", f"{route}/orders", max_age_ms=1).code], [True, "unavailable"])


def main() -> None:
    with workspace() as folder:
        config = pathlib.Path(folder) / "nodes.toml"
        config.write_text(SETTINGS)
        nodes, port = cluster(folder, config=config), free_ports(1)[0]
        try:
            for name in "abc":
                nodes.start(name, *(["--api", f"127.0.0.1:{port}", "--api-audit"] if name == "a" else []))
            nodes.wait(3)
            check("the cluster is ready", nodes.all_ready() and eventually(lambda: all(nodes.json(n, "status")["level"] >= 4 for n in "abc")))
            a, b = (door(nodes.folder / n / "api.sock") for n in "ab")
            for part in (cursors, journal_options, output, excluded_dates):
                part(a, b)
            permissions(a, port, nodes.folder / "a.log")
            for name in "ac":
                nodes.kill(name)
            without_quorum(b)
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
