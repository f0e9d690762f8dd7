"""The latency histograms, and the waiters of a lock. http_pages.py runs these checks on three new nodes."""

import re
from collections.abc import Callable

from api import door
from nodes import check, eventually, same
from session_routes import session


class Metrics:
    def __init__(self, scrape: Callable[[str], str]) -> None:
        self.scrape = scrape

    def of(self, node: str) -> dict[str, float]:
        return {series: float(value) for series, value in re.findall(r"^coterie_(.+) (\S+)$", self.scrape(node), re.M)}

    def each(self, series: str) -> list[float]:
        return [self.of(node).get(series, 0) for node in "abc"]

    def expect(self, what: str, series: str, wanted: list[int]) -> None:
        check(what, eventually(lambda: self.each(series) == wanted))

    def expect_sum(self, what: str, series: str, wanted: int) -> None:
        check(what, eventually(lambda: sum(self.each(series)) == wanted))

    def requests(self, node: str) -> dict[str, float]:
        found = re.findall(r'^coterie_api_request_duration_seconds_count\{method="(.*)",route="(.*)"\} (\d+)$', self.scrape(node), re.M)
        return {f"{method} {route}": float(count) for method, route, count in found}


def requests(metrics: Metrics, c: door) -> None:
    before = metrics.of("c")
    for i in range(5):
        c.must("PUT", f"values/key{i}", "value")
        assert c("GET", f"values/missing{i}").status == c("GET", f"unknown{i}").status == 404
    after = metrics.of("c")
    # A node also commits and syncs for its own purposes.
    check("commits are measured", after["commit_duration_seconds_count"] >= before["commit_duration_seconds_count"] + 5)
    check("syncs are measured", sum(metrics.each("fsync_duration_seconds_count")) >= 10 and sum(metrics.each("fsync_duration_seconds_sum")) > 0)

    client = session(c)
    assert c("POST", "session/renew", {}, client.header).code in (None, "no_quorum")  # A refusal during an election is counted too.
    client.poll(c)
    entry, = c("POST", "queues/polled", "message").body["ids"]
    c.must("PATCH", "queues/polled", {"result_ttl_ms": 600_000})
    c.must("GET", "entry/polled", id=entry, wait_ms=10)
    c.must("GET", "entry/polled", id=entry)
    stream = c("GET", "elections/nobody", watch=True)
    stream.line()
    stream.close()
    client.close(c.must)
    once = ["POST /v1/sessions", "POST /v1/session/renew", "POST /v1/session/close", "POST /v1/queues/NAME", "PATCH /v1/queues/NAME", "GET /v1/entry/NAME"]
    same("requests are counted by route, without names, unknown paths, long polls and streams", metrics.requests("c"),
         {"PUT /v1/values/NAME": 5, "GET /v1/values/NAME": 5, **dict.fromkeys(once, 1)})

    buckets = {series.split('"')[1]: n for series, n in after.items() if series.startswith("commit_duration_seconds_bucket")}
    same("the bucket bounds are as documented", " ".join(buckets),
         "0.00025 0.0005 0.001 0.0025 0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 2.5 5 10 30 60 300 900 3600 +Inf")
    same("buckets are cumulative", [list(buckets.values()), buckets["3600"]], [sorted(buckets.values()), after["commit_duration_seconds_count"]])


def locks(metrics: Metrics, a: door, b: door, c: door) -> None:
    waiting: list[dict[str, object]] = []

    def expect_waiter(what: str, **waiter: object) -> None:
        waiting.append(waiter)
        check(what, eventually(lambda: c("GET", "locks/deploy").body["waiting"] == waiting))

    same("a free lock has no waiters", c("GET", "locks/deploy").body["waiting"], [])
    holder = a("POST", "locks/deploy")
    holder.line()
    local = a("POST", "locks/deploy", label="local", beats=True)
    expect_waiter("a caller on the holder's node is listed", node="a", label="local", shared=False)
    reader = b("POST", "locks/deploy", label="reader", shared=True, beats=True)
    expect_waiter("a reader on another node follows", node="b", label="reader", shared=True)
    client = session(c, application="shop", instance="web")
    client.write(c.must, "POST", "session/locks/deploy", label="client")
    expect_waiter("a client session is listed with its instance", node="c", instance="shop/web", label="client", shared=False)
    same("a list of locks omits the waiters", ["waiting" in lock for lock in c("GET", "locks").body["items"]], [False])

    crowd = session(b)
    for i in range(98):
        crowd.write(b.must, "POST", "session/locks/deploy", label=f"w{i}")
    listed = ["local", "reader", "client", *(f"w{i}" for i in range(97))]
    check("only the first 100 are listed",
          eventually(lambda: a("GET", "locks/deploy").body, lambda lock: lock["waiters"] == 101 and [w["label"] for w in lock["waiting"]] == listed))
    crowd.close(b.must)
    same("a try is refused", b.with_quorum("POST", "locks/deploy", wait_ms=0).code, "held")
    metrics.expect("waiting, withdrawn and refused requests are not counted", "lock_wait_seconds_count", [1, 0, 0])

    holder.close()
    for stream in (local, reader):
        stream.line()
        stream.close()
    client.poll_until(c, lambda state: state["locks"][0]["fence"])
    client.write(c.must, "POST", "session/locks/free")
    client.repeat(c.must, "POST", "session/locks/free")
    client.close(c.must)
    metrics.expect("each grant is counted once, by the node that was asked", "lock_wait_seconds_count", [2, 1, 2])


def queues(metrics: Metrics, a: door, b: door) -> None:
    label = '{queue="timed"}'
    a.must("PATCH", "queues/timed", {"paused": True, "result_ttl_ms": 600_000})
    metrics.expect("every node reports a paused queue", f"queue_paused{label}", [1, 1, 1])
    same("its histograms start at zero", metrics.of("a").get(f"queue_wait_seconds_count{label}"), 0)
    a.must("POST", "queues/timed", "cancelled")
    a.must("POST", "entries/timed", action="cancel", state="ready")
    a.must("PATCH", "queues/timed", {"paused": False})

    client = session(b)
    client.write(b.must, "PUT", "session/queues/timed", concurrency=1)
    a.must("POST", "queues/timed", "for a session")
    for outcome in ("requeue", "done"):
        delivery, = client.poll_until(b, lambda state: state["work"])
        client.write(b.must, "POST", "session/entries/timed", {"results": [{"ticket": delivery["ticket"], "what": outcome}]})
    client.close(b.must)

    a.must("PUT", "queues/timed", {"attempts": 1})
    stream = a("POST", "work/queues/timed")
    stream.line()
    a.must("POST", "queues/timed", "for a stream")
    ticket = stream.line()["ticket"]
    a.must("PATCH", "queues/timed", {"handler_timeout_ms": 100})
    same("the handler is asked to stop", stream.line()["type"], "stop")
    a.must("POST", "results", {"ticket": ticket, "what": "requeue"})
    for name, wanted in {"aside": 1, "paused": 0, "finished": 2, "cancelled_total": 1, "timed_out_total": 1}.items():
        metrics.expect(f"coterie_queue_{name} is {wanted}", f"queue_{name}{label}", [wanted] * 3)
    stream.close()
    metrics.expect_sum("each delivery is counted by one node", f"queue_wait_seconds_count{label}", 3)
    metrics.expect_sum("handler time includes timeouts, but not requeued entries", f"queue_handler_duration_seconds_count{label}", 2)
    check("it covers the timeout", sum(metrics.each(f"queue_handler_duration_seconds_sum{label}")) >= 0.1)
    a.must("DELETE", "queues/polled")
    same("a dropped queue has no series", [series for series in metrics.of("a") if "polled" in series], [])


def check_grafana(dashboard: str, scraped: str) -> None:
    histograms = set(re.findall(r"^# TYPE (\w+) histogram$", scraped, re.M))
    same("Grafana shows every histogram", set(re.findall(r"(\w+)_bucket", dashboard)), histograms)
    # A rate needs two samples, and Prometheus scrapes once a minute by default.
    too_short = [n + unit for n, unit in re.findall(r"\[(\d+)([sm])]", dashboard) if int(n) * {"s": 1, "m": 60}[unit] < 240]
    same("its rates span at least four default scrape intervals", too_short, [])


def check_all(scrape: Callable[[str], str], a: door, b: door, c: door) -> None:
    metrics = Metrics(scrape)
    a.must("GET", "status")  # The first call also fetches the OpenAPI document.
    requests(metrics, c)
    locks(metrics, a, b, c)
    queues(metrics, a, b)
