#!/usr/bin/env python3
"""An operator finds every journal consumer that has stopped, and the CLI and the HTTP API report a gap until it is handled."""

import json
import re
import shlex

from api import door, monitoring
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports
from session_routes import session

ACKNOWLEDGE = {"Coterie-Gaps": "acknowledge"}


def append(api, journal, count=1):
    return api.must("POST", f"journal-batches/{journal}", {"entries": [{"message": "m"}] * count}).body["ids"]


def expire(c, api, journal):
    c.must("a", "journal", "set", journal, "--retention", "1s")
    check(f"the entries of {journal} expire", eventually(lambda: api("GET", f"cursors/{journal}").body["retained"] == 0))
    c.must("a", "journal", "set", journal, "--retention", "48h")


def with_gap(c, api, journal, *consumers):
    """Returns the ids that the consumers have missed, and the id of the retained entry that follows them."""
    append(api, journal)
    for name in consumers:
        c.must("a", "journal", "reset", journal, "--consumer", name)
    lost = append(api, journal, 3)
    expire(c, api, journal)
    return lost, append(api, journal)[0]


def command_line(c, api):
    _, retained = with_gap(c, api, "cli", "mail", "audit")

    def process(consumer, *options):
        status, out, errors = c.run("a", "journal", "process", "cli", "--consumer", consumer, *options, "--", "cat")
        return status, [json.loads(line)["id"] for line in out.splitlines()], errors

    for options in ([], [], ["--follow"]):
        status, ids, errors = process("mail", *options)
        check(f"process {options} stops at the gap", (status, ids) == (1, []) and "journal skip-gap cli --consumer mail" in errors, errors)
    same("skip-gap prints what it did", c.json("a", "journal", "skip-gap", "cli", "--consumer", "mail"),
         {"journal": "cli", "consumer": "mail", "skipped": True})
    same("and skips no retained entry", process("mail"), (0, [retained], ""))
    status, ids, errors = process("audit", "--skip-gaps")
    check("--skip-gaps warns and continues", (status, ids) == (0, [retained]) and "3 entries of cli" in errors, errors)

    ids = api.must("POST", "journal-batches/cli", {"entries": [{"message": "m"}] * 2}, {"Idempotency-Key": "k"}).body["ids"]
    refused = api("POST", "journals/cli", "m", {"Idempotency-Key": "k"})
    same("an append of another length gets the stored ids", [refused.code, refused.body["ids"]], ["exists", ids])
    status, _, errors = c.run("a", "journal", "append", "cli", "t", "m", "--idempotency-key", "k", "--json")
    same("also from the CLI", [status, json.loads(errors)["ids"]], [1, ids])


def streams(c, api):
    lost, retained = with_gap(c, api, "http", "asks", "plain")

    def first_line(consumer, headers=None):
        stream = api("POST", "work/journals/http", None, headers, consumer=consumer)
        stream.line()
        return stream, stream.line()

    stream, gap = first_line("plain")
    same("a stream without the header passes the gap", [gap, stream.line()["entries"][0]["id"]],
         [{"type": "gap", "first": lost[0], "last": lost[-1]}, retained])
    stream.close()
    first_line("asks", ACKNOWLEDGE)[0].close()
    stream, gap = first_line("asks", ACKNOWLEDGE)
    for result, first in (({"what": "retry", "pause_ms": 0}, lost[0]), ({"what": "done", "upto": lost[0]}, lost[1])):
        api.must("POST", "results", {"ticket": gap["ticket"], **result})
        gap = stream.line()
        same(f"after {result}, the rest of the gap is reported again", [gap["type"], gap["first"], gap["last"]], ["gap", first, lost[-1]])
    api.must("POST", "results", {"ticket": gap["ticket"], "what": "done"})
    same("done passes it", stream.line()["entries"][0]["id"], retained)
    stream.close()
    stream = api("POST", "work/journals/later", consumer="early")
    check("a stream creates its cursor before the first entry",
          eventually(lambda: [x["name"] for x in c.json("a", "journal", "consumers", "later")] == ["early"]))
    stream.close()
    same("an unknown rule is refused", api("POST", "work/journals/http", None, {"Coterie-Gaps": "yes"}, consumer="asks").code, "bad_argument")


def lag(c, api, port):
    def consumers():
        return {(x["name"], x["node"] or x["instance"]): x["count"] for x in c.json("a", "journal", "consumers", "orders")}

    def conditions():
        return {x["code"]: x for x in c.json("a", "status")["conditions"] if x["code"].endswith(("journal_lag", "instance_lag"))}

    def follow_remedy(node, code):
        command = re.findall("`coterie (.*?)`", conditions()[code]["remedy"])[-1]
        c.must(node, *shlex.split(command))

    ids = append(api, "orders", 2)
    c.must("b", "journal", "reset", "orders")
    web = session(api, application="shop", instance="web 1", named=True)
    web.write(api.must, "POST", "session/cursors/orders", consumer="index")
    web.write(api.must, "PUT", "session/cursors/orders", consumer="index", position=ids[0], release=True)
    append(api, "other", 500)
    append(api, "orders", 5)
    c.must("a", "journal", "reset", "orders", "--consumer", "mail")
    append(api, "orders")
    exact = {("mail", "a"): 1, ("-", "b"): 6, ("index", "shop/web 1"): 7}
    same("consumers counts the entries of every cursor exactly", eventually(consumers, lambda found: found == exact), exact)
    row = next(line for line in c.must("a", "journal", "list").splitlines() if line.startswith("orders"))
    check("list names them", all(part in row for part in ("index on shop/web 1: ", "b: 6", "mail on a: 1")), row)
    metrics = monitoring(port, "/metrics")[1]
    check("the metrics have the worst lag", re.search(r'^coterie_journal_lag_entries\{journal="orders"\} 7$', metrics, re.M)
          and 'coterie_journal_lag_seconds{journal="orders"}' in metrics, metrics)
    same("recent entries cause no condition", eventually(conditions, lambda found: not found), {})

    expire(c, api, "orders")
    c.must("a", "journal", "skip-gap", "orders", "--consumer", "mail")
    check("status names the other node and the running instance",
          eventually(lambda: {code: x["subjects"] for code, x in conditions().items()} == {"journal_lag": ["b"], "instance_journal_lag": ["shop"]}))
    web.close(api.must)
    check("a stopped instance is a notice", eventually(lambda: conditions().get("stopped_instance_lag", {}).get("severity") == "notice"))
    follow_remedy("a", "stopped_instance_lag")
    follow_remedy("b", "journal_lag")
    check("the commands of the remedies remove both cursors", eventually(lambda: not conditions() and consumers() == {("mail", "a"): 0}))


def main():
    with workspace() as folder:
        c, port = cluster(folder), free_ports(1)[0]
        try:
            for name in "abc":
                c.start(name, *(["--http", f"127.0.0.1:{port}"] if name == "a" else []))
            check("the cluster is ready", c.wait(3) and c.all_ready())
            api = door(c.folder / "a" / "api.sock")
            command_line(c, api)
            streams(c, api)
            lag(c, api, port)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
