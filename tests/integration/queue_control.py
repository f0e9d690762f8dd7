#!/usr/bin/env python3
"""Queue controls, bulk changes, results and transactions through the CLI and HTTP, with their guards and permissions."""

import itertools
import json
import os
import pathlib
import pty
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from typing import Any

from api import door
from background import background
from managed_apps import released_program
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, workspace
from ports import free_ports
from released import VERSION

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class Node:
    """A cluster of one node."""

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir()
        self.cluster, self.port = cluster(folder, "a"), free_ports(1)[0]
        self.api = door(folder / "a/api.sock")

    def start(self) -> None:
        self.cluster.start("a", "--bootstrap", "single", "--gate-delay", "0s", "--api", f"127.0.0.1:{self.port}")
        check("the node is ready", self.cluster.all_ready("a"))

    def run(self, line: str, *more: str, data: bytes = b"", **environment: str) -> tuple[int, str, str]:
        done = subprocess.run(self.cluster.command("a", *line.split(), *more), input=data, capture_output=True,
                              env={**os.environ, **environment}, timeout=TIMEOUT)
        return done.returncode, done.stdout.decode("latin-1"), done.stderr.decode()

    def out(self, line: str, *more: str, data: bytes = b"", **environment: str) -> str:
        status, out, errors = self.run(line, *more, data=data, **environment)
        assert status == 0, (line, status, errors)
        return out

    def json(self, line: str) -> Any:
        return json.loads(self.out(line, "--json"))

    def fails(self, line: str, status: int, message: str, *more: str) -> None:
        done = self.run(line, *more)
        check(f"{line}: {message}", done[0] == status and message in done[2], done)

    def add(self, words: str, data: bytes = b"", **environment: str) -> list[int]:
        return [int(line) for line in self.out("queue add " + words, data=data, **environment).split()]

    def entries(self, words: str, key: str = "id") -> list[Any]:
        return [json.loads(line)[key] for line in self.out(f"queue entries {words} --json").splitlines()]

    def entry(self, queue: str, number: int, *keys: str) -> list[Any]:
        status = self.json(f"queue entry {queue} {number}")
        return [status.get(key) for key in keys]

    def work(self, words: str, script: str) -> background:
        return background(self.cluster, "a", "queue", "work", *words.split(), "--", "sh", "-c", script, str(self.cluster.folder))

    def reject_all(self, queue: str) -> None:
        self.out(f"queue work {queue} --drain -- sh -c", "echo No Route; exit 65")


def controls(n: Node) -> None:
    n.out("queue set mail --attempts 3 --max-concurrency 2 --rate-limit 600 --rate-period 1m --handler-timeout 1h --result-ttl 2h")
    same("a queue is paused", n.json("queue pause mail"), {"queue": "mail", "paused": True})
    now = n.json("queue set mail --max-concurrency 0")
    same("set changes only what it names", [now["options"]["attempts"], now["controls"]],
         [3, {"paused": True, "max_concurrency": 0, "rate_limit": 600, "rate_period_ms": 60_000, "handler_timeout_ms": 3_600_000, "result_ttl_ms": 7_200_000,
              "on_failure": ""}])
    entry, = n.add("mail t m")
    worker = n.work("mail --concurrency 3", "echo log line")
    same("a paused queue has idle workers", eventually(lambda: n.json("queue show mail")["workers"]),
         [{"name": "a", "concurrency": 3, "active": 0, "stopping": 0}])
    for line in ("queue list", "queue show mail"):
        text = n.out(line)
        check(f"{line} shows the controls", "paused" in text and "rate limit 600 per" in text, text)
    n.fails(f"queue wait mail {entry} --max-wait 20ms", 5, "did not finish")
    n.fails("queue add mail t m --wait --max-wait 0", 7, "was added")
    n.out("queue resume mail")
    same("a resumed queue delivers, and output is not a result by default", n.run(f"queue wait mail {entry}"), (0, "", ""))
    worker.end()


def dead_letters(n: Node) -> None:
    ids = n.add("hooks t -", b"1\n2\n", TRACEPARENT=TRACE)
    n.add("hooks t later --delay 1h")
    n.reject_all("hooks")
    same("retry --all lists the dead letters", n.json("queue retry hooks --all"), {"queue": "hooks", "retried": ids})
    n.reject_all("hooks")
    same("remove --dead-letters counts them", n.out("queue remove hooks --dead-letters"), "2 entries are removed\n")
    ids = n.add("hooks t -", b"3\n4\n")
    n.reject_all("hooks")
    same("remove --dead-letters lists them in order", n.json("queue remove hooks --dead-letters"), {"queue": "hooks", "removed": ids})
    same("both leave delayed entries alone", n.json("queue show hooks")["later"], 1)


def failure_notices(n: Node) -> None:
    n.out("queue set orders --on-failure orders.failures")
    check("queue show names the target", "failure notices to orders.failures" in n.out("queue show orders"))
    n.fails("queue set orders.failures --on-failure orders", 1, "would return to it")
    n.fails("queue remove orders.failures --whole-queue", 6, "receives the failure notices of 'orders'")
    n.out("queue set orders.failures --max-entries 1")
    first, second = n.add("orders t - --group g", b"1\n2\n")
    n.out("queue work orders --drain -- sh -c", r"""printf 'a "quote" \377'; exit 65""")
    notice, = map(json.loads, n.entries("orders.failures", "message"))
    same("a notice names the entry and the cause", {**notice, "error": notice["error"][:9]},
         {"queue": "orders", "id": first, "cause": "rejected", "attempt": 1, "group": "g", "error": 'a "quote"'})
    check("a waiting notice is reported", "1 failure notice for which the queue orders.failures has no room" in n.out("status"))
    n.out("queue remove orders.failures", *map(str, n.entries("orders.failures")))
    same("it arrives once there is room", [json.loads(m)["id"] for m in n.entries("orders.failures", "message")], [second])
    same("the dead letters stay", n.entries("orders --state dead"), [first, second])
    at = door(n.port, n.api("POST", "tokens/orders", {"role": "write", "names": ["orders"]}).body["token"])
    same("naming a target needs permission to write to it",
         [at("PATCH", "queues/orders", {"on_failure": target}).status for target in ("mail", "orders.other")], [403, 204])
    same("an empty name switches the notices off", json.loads(n.out("queue set orders --json --on-failure", ""))["controls"]["on_failure"], "")


def filters(n: Node) -> None:
    dead, = n.add("mixed hook x --idempotency-key k")
    n.reject_all("mixed")
    ready, blocked = n.add("mixed letter - --group g", b"one\n\x1b[2Jtwo\n")
    delayed, = n.add("mixed letter x --delay 1h --idempotency-key d")
    for words, wanted in [("", [dead, ready, blocked, delayed]), ("--state blocked,delayed", [blocked, delayed]), ("--failed", [dead]),
                          ("--search ROUTE", [dead]), ("--group g --newest-first", [blocked, ready]), ("--type letter --max 1", [ready])]:
        same(f"queue entries {words}", n.entries("mixed " + words), wanted)
    for line in ("queue entries mixed", f"queue entry mixed {blocked}"):
        text = n.out(line)
        check(f"{line} escapes control characters", r"\x1b[2Jtwo" in text and "\x1b" not in text, text)
    same("a dead letter has its worker and error", n.entry("mixed", dead, "state", "worker", "error"), ["dead", "a", "No Route"])
    same("retry --all obeys a filter", n.json("queue retry mixed --all --type letter")["retried"], [])
    n.out(f"queue retry mixed {delayed}")
    same("a delayed entry is retried now", n.entry("mixed", delayed, "state"), ["ready"])
    n.out(f"queue remove mixed {delayed}")
    same("a removed entry keeps its key", n.add("mixed t x --idempotency-key d"), [delayed])
    n.out("queue release-key mixed d")
    n.out(f"queue remove mixed {dead} --release-key")
    again = n.add("mixed t x --idempotency-key d") + n.add("mixed t x --idempotency-key k")
    same("cancel --all obeys a filter", n.json("queue cancel mixed --all --group g --yes")["cancelled"], 2)
    same("released keys add new entries", n.entries("mixed"), again)
    n.out("queue purge mixed --yes --release-keys")
    check("a purge can release keys", n.add("mixed t x --idempotency-key k")[0] > max(again))


def bulk(n: Node) -> None:
    ids = n.add("bulk t - --delay 1h", b"m\n" * 1_100)
    kept = n.add("bulk other m")
    same("a listing spans pages", n.entries("bulk --all"), ids + kept)
    check("a truncated listing says so", "--all" in n.run("queue entries bulk")[2])
    same("a retry spans pages", n.json("queue retry bulk --all --state delayed")["retried"], ids)
    same("a dry run counts", n.out("queue purge bulk --type t --dry-run"), "1100 entries would be purged\n")
    same("a purge spans pages", [n.json("queue purge bulk --type t --yes")["purged"], n.entries("bulk")], [1_100, kept])
    n.out("queue set empty")
    for words, typed, status in [("purge bulk", b"yes\n", 1), ("purge bulk", b"bulk\n", 0), ("cancel bulk --all", b"bulk\n", 0),
                                 ("purge empty", b"empty\n", 0)]:
        queue, (keyboard, terminal) = words.split()[1], pty.openpty()
        left = n.entries(queue) if status else []
        with subprocess.Popen(n.cluster.command("a", "queue", *words.split()), stdin=terminal, stdout=terminal, stderr=terminal) as asking:
            os.close(terminal)
            os.read(keyboard, 1)
            left += n.add(f"{queue} t newer")
            os.write(keyboard, typed)
            same(f"{words}, answered with {typed!r}, keeps an entry that was added after the question", [asking.wait(TIMEOUT), n.entries(queue)],
                 [status, left])
        os.close(keyboard)


def concurrent_retries(n: Node) -> None:
    ids = [number for kind in "abcd" * 4 for number in n.add(f"shared {kind} - --delay 1h", b"m\n" * 200)]
    lines = [f"queue retry shared --all --state delayed {words}" for words in ("", "--type a", "--type b", "--type c")]
    with ThreadPoolExecutor(len(lines)) as threads:
        retried = sorted(number for output in threads.map(n.json, lines) for number in output["retried"])
    check("each of several concurrent retries lists only the entries that it changed", retried == ids, f"{len(retried)} of {len(ids)}")


def mistakes(n: Node) -> None:
    kept = n.add("safe t m")
    for line, status, message in [
        ("queue purge safe", 2, "--yes"), ("queue cancel safe --all", 2, "--yes"), ("queue cancel safe", 2, "--all"),
        (f"queue purge safe --yes {kept[0]}", 2, "not expected"), (f"queue cancel safe {kept[0]} --dry-run", 2, "requires --all"),
        ("queue purge safe --yes --state raedy", 2, "not one of ready"), ("queue retry safe --all --state active", 2, "not one of delayed, dead"),
        ("queue pause saef", 1, "there is no queue"), ("queue entries saef", 1, "there is no queue"), ("queue entry safe 0", 1, "no entry 0"),
        ("queue cancel safe 0", 1, "no entry 0"), ("queue release-key safe k", 1, "no idempotency key"), ("queue set safe --rate-limit=-1", 2, "whole number"),
        ("queue add safe t m --wait", 1, "nothing was added"), (f"queue wait safe {kept[0]}", 1, "--result-ttl"), ("queue add safe t - --wait", 2, "single"),
        ("queue add safe t m --traceparent x", 1, "W3C"), ("queue progress 5", 2, "needs a delivery"), ("kv txn --complete", 2, "needs a delivery"),
        ("kv txn --enqueue safe t --complete", 2, "value is missing"), ("queue purge safe --yes --search --dry-run", 2, "value is missing"),
        ("kv txn --enqueue safe t", 2, "--enqueue"), ("kv txn --put k v --result r", 2, "requires --complete"),
        ("kv txn --if absent 7 --enqueue safe t m", 6, "nothing was changed"),
        ("kv txn --put k v --lock a --fence 1 --lock b --fence 2", 2, "--lock"), ("kv txn --put k v --if absent 7 --if absent 0", 6, "nothing was changed"),
    ]:
        n.fails(line, status, message)
    for option in ("state", "group", "type", "search"):
        n.fails(f"queue purge safe --yes --{option}", 2, "must not be empty", "")
    for query in ({}, {"state": ""}, {"state": "raedy"}, {"state": "all", "group": ""}, {"state": "all", "after": "7"}):
        same(f"an HTTP purge with {query} is refused", n.api("POST", "entries/safe", action="purge", **query).code, "bad_argument")
    same("no mistake has changed the queue", n.entries("safe"), kept)


def results(n: Node) -> None:
    n.out("queue set calls --result-ttl 1h")
    os.environ.update(TRACEPARENT=TRACE[:-2] + "00", TRACESTATE="of=worker")
    worker = n.work("calls --result", r"""entry=$(cat); case $entry in
        *'"type":"trace"'*) printf %s "$TRACEPARENT$TRACESTATE";;
        *'"type":"bytes"'*) printf '\377\0\n';;
        *'"type":"full"'*) head -c 65536 /dev/zero;;
        *'"type":"huge"'*) head -c 200000 /dev/zero;;
        *'"type":"bad"'*) echo no such user >&2; exit 65;;
        *) printf %s "$entry";; esac""")
    del os.environ["TRACEPARENT"], os.environ["TRACESTATE"]
    same("only the entry's valid TRACEPARENT reaches the command",
         [n.out("queue add calls trace m --wait", TRACEPARENT=t) for t in (TRACE, "invalid", f"01{TRACE[2:]}-more")], [TRACE, "", TRACE])
    same("TRACESTATE accompanies a valid TRACEPARENT",
         [n.out("queue add calls trace m --wait", TRACEPARENT=t, TRACESTATE="a=1") for t in (TRACE, "invalid")], [TRACE + "a=1", ""])
    same("--traceparent overrides it", n.out(f"queue add calls trace m --wait --traceparent {TRACE}", TRACEPARENT=TRACE[:-1] + "0"), TRACE)
    same("a result keeps its bytes", n.out("queue add calls bytes m --wait"), "\xff\0\n")
    same("a result may have 64 KiB", len(n.out("queue add calls full m --wait")), 65_536)
    n.fails("queue add calls huge m --wait", 1, "completed, but the result was discarded")
    echoed = json.loads(n.out("queue add calls echo - --binary --wait", data=b"\xff\n\0\n"))
    same("binary input is one message", [echoed["binary"], echoed["message"]], [True, "ff0a000a"])
    check("a result is not logged as a failure", "failed" not in worker.errors(), worker.errors())
    n.fails("queue add calls bad m --wait", 1, "no such user")
    worker.end()


def stopping(n: Node) -> None:
    n.out("queue set slow --result-ttl 1h --attempts 2 --backoff 1ms")
    first, second = n.add("slow t - --group g", b"1\n2\n")
    other, = n.add("slow t 3")
    worker = n.work("slow --concurrency 3 --result", """grep -q hang && exec sleep 600
        trap 'echo stop $COTERIE_ENTRY' TERM; echo begun; until [ -e "$0/finish" ]; do sleep 0.1; done; exit 0""")
    eventually(lambda: worker.out().count("begun") == 2)
    n.fails(f"queue remove slow {first} --release-key", 6, "queue cancel")
    n.out(f"queue cancel slow {first}")
    check("a cancelled command receives SIGTERM", eventually(lambda: f"stop {first}" in worker.out()))
    same("its group stays blocked while it runs", [n.entry("slow", e, "state", "stopping") for e in (first, second, other)],
         [["active", True], ["blocked", False], ["active", False]])
    (n.cluster.folder / "finish").touch()
    n.fails(f"queue wait slow {first}", 1, "is cancelled")
    same("the other entries are undisturbed", [n.out(f"queue wait slow {e}") for e in (second, other)], ["begun\n"] * 2)
    n.fails("queue add slow hang m --handler-timeout 100ms --wait", 1, "timed out")
    same("each timeout counts as an attempt", n.entries("slow --state dead", "attempt"), [2])
    check("the worker has all its slots again",
          eventually(lambda: n.json("queue show slow")["workers"] == [{"name": "a", "concurrency": 3, "active": 0, "stopping": 0}]))
    worker.end()


def transactions(n: Node) -> None:
    n.out("queue set pay --result-ttl 1h")
    entry, = n.add(f"pay t m --traceparent {TRACE}")
    worker = n.work("pay", """cli() { "$COTERIE" --timeout 60s "$@"; }
        cli queue progress 40%; cli kv txn --if-current --add balance 1 >&2
        for twice in 1 2; do
            printf paid | cli lock exec account -- "$COTERIE" --timeout 60s kv txn --add balance 5 --append ledger paid 5 --complete --result - \\
                --enqueue receipts t '[1,2]' --enqueue receipts '' '' --group ann >&2; echo $?
        done
        cli kv txn --if-current --add balance 100; echo $?; exit 1""")
    same("a command completes its entry in a transaction", n.out(f"queue wait pay {entry}"), "paid")
    eventually(lambda: len(worker.out().split()) == 3)
    worker.end()
    same("later transactions of the delivery fail", worker.out().split(), ["0", "1", "1"])
    same("the exit status is then ignored", n.entry("pay", entry, "state", "attempt", "progress"), ["completed", 1, "40%"])
    same("the effects happened once", [n.out("kv get balance"), [e["message"] for e in n.api("GET", "journals/ledger").body["items"]]], ["6", ["5"]])
    same("new entries have their options and the trace", [n.entries("receipts", key) for key in ("message", "group", "traceparent")],
         [["[1,2]", ""], ["ann"] * 2, [TRACE] * 2])
    done = n.json("kv txn --enqueue single t m --append single t m")
    same("--json prints the new IDs", [done["enqueued"], done["appended"]],
         [n.entries("single"), [e["id"] for e in n.api("GET", "journals/single").body["items"]]])


def duplicate_transactions(n: Node) -> None:
    credit = "kv txn --add credits 1 --enqueue credited t m --idempotency-key payment"
    [first] = n.json(credit)["enqueued"]
    status, _, errors = n.run(credit, "--json")
    same("a used idempotency key fails kv txn", [status, *map(json.loads(errors).get, ("code", "id"))], [1, "exists", first])
    same("--skip-if-duplicate returns the earlier ID", n.json(f"{credit} --skip-if-duplicate")["enqueued"], [first])

    def post(rule: str | None, **option: bool) -> Any:
        body = {"then": [{"op": "add", "key": "credits"}], "enqueue": [{"queue": "credited", "message": "m", "key": "payment", **option}]}
        return n.api("POST", "transactions", body, {"Coterie-If-Duplicate": rule} if rule else {})

    same("a request can ask to fail", [(got.status, got.code, got.body["id"]) for got in (post("fail"), post(None, skip_if_duplicate=False))],
         [(409, "exists", first)] * 2)
    same("other requests skip the entry", [got.body["enqueued"] for got in (post(None), post("skip"), post("fail", skip_if_duplicate=True))],
         [[first]] * 3)
    same("an unknown rule is refused", post("ignore").code, "bad_argument")
    same("only the successful transactions were applied", n.out("kv get credits"), "5")


def limits_and_backoff(n: Node) -> None:
    def limit(path: str, body: Any) -> tuple[int, bool]:
        response = n.api("POST", path, body)
        return response.status, "Retry-After" in response.headers

    n.api.must("PUT", "queues/full", {"most_entries": 1})
    n.api.must("POST", "queues/full", b"first")
    same("a full queue is a temporary limit, also in a transaction",
         [limit("queues/full", b"m"), limit("transactions", {"enqueue": [{"queue": "full", "message": "m"}]})], [(429, True)] * 2)
    same("an oversized journal message is final, also in a transaction",
         [limit("journals/short", b"m" * 3000), limit("transactions", {"append": [{"journal": "short", "message": "m" * 3000}]})],
         [(413, False)] * 2)
    day = 86_400_000
    same("a long backoff raises the default maximum", n.api("PUT", "queues/slow", {"pause_ms": day}).body["longest_pause_ms"], day)
    same("a backoff above a given maximum is refused", n.api("PUT", "queues/slow", {"pause_ms": day, "longest_pause_ms": 1}).code, "bad_argument")
    n.fails("queue set slow --max-backoff 1m", 1, "longer than the maximum backoff")


def absolute_times(n: Node) -> None:
    future = "2100-01-01T00:00:00.000Z"
    n.api.must("POST", "queues/timed", b"m", not_before=future)
    n.api.must("POST", "queue-batches/timed", {"entries": [{"message": "m", "not_before": future}]})
    n.api.must("POST", "transactions", {"then": [], "enqueue": [{"queue": "timed", "message": "m", "not_before": future}]})
    n.add(f"timed t m --not-before {future}")
    same("each interface schedules an entry", [due[:19] for due in n.entries("timed --state delayed", "due")], [future[:19]] * 4)
    same("a time excludes a delay", n.api("POST", "queues/timed", b"m", not_before=future, delay_ms=1).code, "bad_argument")
    n.out("queue set timed --result-ttl 1h")
    soon = (datetime.now(timezone.utc) + timedelta(milliseconds=300)).isoformat(timespec="milliseconds")
    entry = n.api("POST", "queues/timed", b"m", not_before=soon).body["ids"][0]
    check("a scheduled entry becomes ready", eventually(lambda: n.entry("timed", entry, "state") == ["ready"]))


def resends(n: Node) -> None:
    session = n.api("POST", "sessions", {"key": "5" * 32, "application": "shop", "ttl_ms": 600_000}).body
    numbers = itertools.count(1)

    def resend(path: str, after: int) -> Any:
        headers = {"Idempotency-Key": "k", "Coterie-Session": session["handle"], "Coterie-Sequence": f"{next(numbers)} 0 0"}
        return n.api("POST", path, b"m", headers, resent_after=after)

    for path in ("journals/resent", "queues/resent"):
        refused = resend(path, 0)
        same(f"{path}: a resend without a proof has a final outcome",
             [refused.code, refused.body["repeat"], "Coterie-Index" in refused.headers], ["indeterminate", "no", True])
        applied = resend(path, session["id"])
        same(f"{path}: a known key needs no proof", resend(path, 0).body["ids"], applied.body["ids"])


def permissions(n: Node) -> None:
    entry, = n.add("shop.mail t m")

    def statuses(name: str, **token: object) -> list[int]:
        at = door(n.port, n.api("POST", f"tokens/{name}", token).body["token"])
        parts = [{"enqueue": [{"queue": q, "message": name} for q in ("own.log", "shop.log")]},
                 {"append": [{"journal": j, "message": name} for j in ("own.log", "shop.log")]},
                 {"delivery": {"queue": "shop.mail", "id": entry, "fence": "1"}}]
        return [x.status for x in (
            at("GET", "entries/shop.mail"), at("GET", "entry/shop.mail", id=entry), at("GET", "entry/own.log", id=entry),
            at("PATCH", "queues/shop.mail", {"paused": True}), at("POST", "entries/shop.mail", action="retry", state="all"),
            at("DELETE", "queue-keys/shop.mail", key="k"), at("PUT", "progress/shop.mail", "x", id=entry, fence=1),
            *(at("POST", "transactions", {"then": [{"op": "add", "key": "own.count", "amount": 1}], **part}) for part in parts))]

    same("the role write suffices", statuses("writer", role="write", names=["own.", "shop."]), [200, 200, 404, 204, 200, 200, 409, 200, 200, 409])
    same("the role read changes nothing", statuses("reader", role="read"), [200, 200, 404] + [403] * 7)
    same("prefixes apply to each route and transaction part", statuses("other", role="write", names=["own."]), [403, 403, 404] + [403] * 7)
    same("refused transactions have no effect", [n.out("kv get own.count"), n.entries("own.log", "message")], ["2", ["writer"]])


def mixed_versions(n: Node, node_program: str, cli_program: str) -> None:
    n.cluster.inside, n.cluster.program = ["sh", "-c", 'shift; exec "$0" "$@"', node_program], cli_program
    n.start()
    dead_letters(n)
    transactions(n)


def main() -> None:
    os.environ.pop("TRACEPARENT", None)
    os.environ.pop("TRACESTATE", None)
    with workspace() as folder:
        new, old_node, old_cli = nodes = [Node(pathlib.Path(folder) / name) for name in ("new", "old_node", "old_cli")]
        try:
            new.start()
            for part in (controls, dead_letters, failure_notices, filters, bulk, concurrent_retries, mistakes, results, stopping,
                         transactions, duplicate_transactions, limits_and_backoff, absolute_times, resends, permissions):
                part(new)
            if old := released_program(pathlib.Path(folder), VERSION):
                mixed_versions(old_node, old, COTERIE)
                mixed_versions(old_cli, COTERIE, old)
        finally:
            for n in nodes:
                n.cluster.end()
    finish()


if __name__ == "__main__":
    main()
