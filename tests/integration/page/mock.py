#!/usr/bin/env python3
"""Serves the page with invented clusters behind it: /NAME/ is the page, /NAME/v1/cluster the document that it reads.

usage: mock.py [PORT]
"""

import datetime
import http.server
import json
import pathlib
import random
import re
import sys
import threading
import time

SOURCES = pathlib.Path(__file__).resolve().parents[3] / "src/render/page"
POLICY = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'; img-src data:"
EVIL = "<img src=x onerror=document.title='broken'>"


def page():
    """Assembles the dashboard from its sources, as src/render/meson.build does."""
    def included(match):
        lines = map(str.strip, (SOURCES / match[1]).read_text(encoding="utf-8").split("\n"))
        return "\n".join(line.removeprefix("export ") for line in lines if not line.startswith(("import ", "//")))
    return re.sub(r"^#include (.*)", included, (SOURCES / "index.html").read_text(encoding="utf-8"), flags=re.M).encode()


def text(at):
    return datetime.datetime.fromtimestamp(at, datetime.timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def draw(*what):
    return random.Random(repr(what))


# Job, runner, schedule, period and offset in seconds, how long a run takes.
JOBS = [
    ("shop.backup.nightly", "backup", "0 30 2 * * ?", 86400, 9000, 1900),
    ("shop.cart.expire", "cart.expire", "every 30 s", 30, 4, 0.8),
    ("shop.feed.import", "feed.import", "0 */5 * * * ?", 300, 0, 140),
    ("shop.index.rebuild", "index", "0 0/15 * * * ?", 900, 0, 260),
    ("shop.mail.hourly", "mail", "0 0 * * * ?", 3600, 0, 45),
    ("shop.mail.queue", "mail", "every 60 s", 60, 17, 6),
    ("shop.prices.refresh", "prices", "0 */2 * * * ?", 120, 0, 21),
    ("shop.report.daily", "report", "0 0 6 * * ?", 86400, 21600, 300),
    ("shop.sessions.sweep", "sweep", "every 2 min", 120, 44, 3),
]


class world:
    """A cluster of `names` in which `killed`, the leader until then, died at `died`."""

    def __init__(self, start, names="abcde", killed=None, died=0.0):
        self.names, self.killed, self.died, self.began = list(names), killed, died, start - 3 * 86400
        self.start = start

    def owner(self, job, at):
        there = [n for n in self.names if n != self.killed or at < self.died]
        return there[draw(job, len(there)).randrange(len(there))]

    def runs_of(self, job, period, offset, lasts, now):
        """Those that ended, and those under way."""
        done, running = [], []
        last = (now - offset) // period * period + offset
        for at in (last - i * period for i in range(max(3, int(7200 / period)))):
            r, node, attempt = draw(job, int(at)), self.owner(job, at), 1
            took, outcome = lasts * r.uniform(0.7, 1.3), "failed" if r.random() < 0.04 and at < self.start - 3 * period else "success"
            if node == self.killed and at < self.died < at + took:
                took, outcome = None, "lost"
            run = {"job": job, "node": node, "scheduled": text(at), "started": text(at + 0.02), "attempt": attempt}
            if outcome == "lost" or at + took < now:
                done.append({**run, "took_ms": took and round(took * 1000), "outcome": outcome})
            else:
                running.append({k: run[k] for k in ("scheduled", "started", "node", "attempt")})
        return done, running

    def events(self, now):
        all_events = [(self.began, "leader.changed", {"leader": "b", "term": "4"})]
        all_events += [(self.began + i, "member.joined", {"node": n, "evidence": "it said hello"}) for i, n in enumerate(self.names)]
        if self.killed:
            k, d = self.killed, self.died
            all_events += [
                (d + 0.9, "member.suspect", {"node": k, "by": "d", "evidence": "no answer to 2 probes of d, nor to those of a and e"}),
                (d + 1.3, "leader.changed", {"leader": "", "term": "5"}), (d + 1.6, "leader.changed", {"leader": "d", "term": "5"}),
                (d + 2.4, "member.unreachable", {"node": k, "by": "d", "evidence": "suspected for 1.5 s, and 3 members confirmed it"}),
                (d + 5.2, "session.ended", {"node": k, "epoch": "3", "how": "expired"}),
                (d + 5.21, "lock.released", {"lock": "shop.deploy", "fence": "8812"}),
                (d + 5.22, "lock.granted", {"lock": "shop.deploy", "node": "a", "fence": "8840", "label": "deploy 2026.51"}),
                (d + 5.3, "view.changed", {"view": "8", "node": k, "change": "failed"})]
        for job, _, _, period, offset, lasts in JOBS:
            for run in self.runs_of(job, period, offset, lasts, now)[0][:12]:
                end = datetime.datetime.fromisoformat(run["started"].replace("Z", "+00:00")).timestamp() + (run["took_ms"] or 5000) / 1000
                all_events.append((end, "job.finished", {"job": job, "node": run["node"], "outcome": run["outcome"]}))
        all_events = sorted((e for e in all_events if e[0] <= now), key=lambda e: e[0])
        return [{"index": int((at - self.began) * 1000), "time": text(at), "kind": kind, **more} for at, kind, more in all_events][-100:]

    def document(self, now):
        dead = self.killed if now > self.died + 2.4 else None
        index = int((now - self.began) * 7 + 3 * (now % 5))
        leader = "b" if not self.killed or now < self.died else "d"
        members = [{
            "name": n, "id": f"{i:032x}", "address": f"10.0.0.{i + 1}:7400", "state": "unreachable" if n == dead else "alive",
            "role": "voter" if i < 5 else "observer", "leader": n == leader, "self": n == "a",
            "since": text(self.died + 2.4 if n == dead else self.began + i), "version": "0.2.0", "tags": {"zone": f"eu-{i % 3 + 1}"},
            "rtt_ms": None if n in ("a", dead) else round(0.3 + i * 0.17 + draw(n, int(now)).random() * 0.1, 2),
            "lag": None if n == dead else 0, "broken_links": [],
            "log": int((self.died - self.began) * 7) if n == dead else index - (n == "e") * int(now % 3)} for i, n in enumerate(self.names)]
        jobs, runs = [], []
        for job, runner, schedule, period, offset, lasts in JOBS:
            done, running = self.runs_of(job, period, offset, lasts, now)
            runs += done
            jobs.append({"id": job, "runner": runner, "schedule": schedule, "zone": "UTC", "owner": self.owner(job, now), "runnable": True,
                         "next": text((now - offset) // period * period + offset + period), "last": (running + done)[0]["scheduled"],
                         "last_outcome": done[0]["outcome"], "running": running})
        jobs.sort(key=lambda j: (not j["running"], j["next"]))
        holder = "a" if dead else "b"
        locks = [{"name": name, "holders": [{"node": node, "fence": str(fence), "label": label}], "waiters": waiters, "acquired": text(now - age)}
                 for name, node, fence, label, waiters, age in [
                     ("shop.deploy", holder, 8840, "deploy 2026.51", 3, 14), ("shop.cart/1187", "d", 8836, "checkout", 1, 2),
                     ("shop.cart/902", "e", 8839, "checkout", 0, 0.4), ("shop.feed", "c" if dead != "c" else "e", 8701, "import", 0, 131)]]
        voters = min(5, len(self.names))
        return {
            "time": text(now), "cluster": "shop", "cluster_id": "5f3a9c10", "node": "a", "version": "0.2.0", "state": "active", "ready": True,
            "quorum": True, "voters": voters, "voters_in_contact": voters - bool(dead), "leader": leader, "term": 5 if leader == "d" else 4,
            "view_id": 8 if dead else 7, "commit_index": index, "applied_index": index, "level": 2,
            "conditions": [condition("member_unreachable", f"{dead} cannot be reached", "check the process")] if dead else [],
            "quotas": [{"name": "kv_keys", "description": "keys of the key-value store", "used": 1_700_000, "max": 2_000_000},
                       {"name": "kv_bytes", "description": "bytes of values of the key-value store", "used": 2**29, "max": 2**33}],
            "members": members, "jobs": {"total": len(jobs), "shown": jobs},
            "runs": sorted(runs, key=lambda r: r["scheduled"], reverse=True)[:300], "locks": {"total": len(locks), "shown": locks},
            "instances": {"total": 2, "shown": [
                {"session": 4710 + n, "application": "store", "instance": f"web-{n}", "address": f"10.0.1.{n}:8080", "tags": {"zone": f"eu-{n}"},
                 "state": activity, "locks": held, "entries": entries, "runs": running}
                for n, activity, held, entries, running in [(1, "active", ["shop.deploy"], 4, 1), (2, "passive", [], 0, 0)]]},
            "queues": {"total": 3, "shown": [
                {"name": name, "length": due + later, "due": due, "later": later, "oldest_ms": oldest, "taken": taken, "places": places,
                 "done_per_s": rate, "aside": aside, "warning": None}
                for name, due, later, oldest, taken, places, rate, aside in [
                    ("shop.hooks", 1200, 40, 190_000, 8, 8, 41.7, 0), ("shop.thumbnails", 0, 0, 0, 0, 0, 0, 0), ("shop.mail", 0, 2, 0, 1, 4, 0.4, 0)]]},
            "journals": {"total": 3, "shown": [
                {"name": name, "retained": kept, "last": last, "nodes": [
                    {"node": n, "cursor": last - behind, "behind": behind} for i, n in enumerate(self.names)
                    for behind in [int((now - self.died) * rate) if n == dead else lag if i == 3 else 0]],
                 "consumers": [{"node": None, "instance": "store/web-1", "consumer": "index", "behind": 40, "estimated": True, "oldest_ms": 90_000},
                               {"node": self.names[0], "instance": None, "consumer": "mail", "behind": 7, "gap": True, "oldest_ms": 172_800_000}]
                 if name == "shop.audit" else []}
                for name, kept, last, rate, lag in [("shop.orders", 12840, 991204 + int(now % 1000), 4, 12), ("shop.prices", 310, 8841, 0.3, 0),
                                                    ("shop.audit", 120, 991, 0, 0)]]},
            "caches": {"total": 2, "shown": [
                {"name": name, "nodes": [{"node": n, "invalidations_in": most - i * 31, "invalidations_out": i * 31 + 8,
                                          "gaps_repaired": int(n == "e") * 2, "unverified": False} for i, n in enumerate(self.names)]}
                for name, most in (("products", 20418), ("prices", 911))]},
            "heard": {n: round((now - self.died) * 1000) if n == dead else i * 140 for i, n in enumerate(self.names)},
            "events": self.events(now)}


def condition(code, summary, remedy, severity="warning", subject_type="node", subjects=()):
    return {"code": code, "severity": severity, "subject_type": subject_type, "subjects": list(subjects), "count": len(subjects),
            "summary": summary, "remedy": remedy}


def calm(now, start):
    return world(start).document(now)


def killed(now, start):
    """Twelve seconds before the start."""
    return world(start, killed="b", died=start - 12).document(now)


def no_quorum(now, start):
    d = world(start, killed="b", died=start - 40).document(now)
    for m in d["members"]:
        if m["name"] in "cd":
            m.update(state="unreachable", rtt_ms=None, since=text(start - 22), leader=False)
            d["heard"][m["name"]] = round((now - start + 24) * 1000)
            d["events"].append({"index": 900 + ord(m["name"]), "time": text(start - 22), "kind": "member.unreachable", "node": m["name"],
                                "evidence": "no answer to 3 probes"})
    d["events"].append({"index": 1001, "time": text(start - 21.5), "kind": "leader.changed", "leader": "", "term": "6"})
    d.update(quorum=False, ready=False, leader=None, term=6, voters_in_contact=2, conditions=[
        condition("no_quorum", "no contact with a majority of the voters: writes are blocked", "reconnect the other voters", "critical"),
        condition("member_unreachable", "b, c, d cannot be reached", "check the process")])
    return d


def broken_link(source: str, target: str, text: str = "") -> dict[str, object]:
    return {"to": target, "tcp": True, "udp": False, "one_way": not text, "text": text or f"UDP from {source} to {target} is blocked"}


def broken_links(now: float, start: float) -> dict[str, object]:
    """Member e lags, and UDP to or from it is blocked. Both a and b report the link between them."""
    d = world(start).document(now)
    a, b, *_, e = d["members"]
    for m in d["members"][:4]:
        m["broken_links"].append(broken_link(m["name"], "e"))
    a["broken_links"].append(broken_link("a", "b", "UDP between a and b is blocked"))
    b["broken_links"].append(broken_link("b", "a", "UDP between a and b is blocked"))
    e.update(lag=12840, broken_links=[broken_link("e", n) for n in "cd"])
    d["conditions"] = [condition("link_udp", "UDP from a, b, c, d to e is blocked", "check the firewalls")]
    return d


def troubled(now: float, start: float) -> dict[str, object]:
    """The members are healthy, but there are many warnings, and every kind of problem with queues and jobs. An instance does some work."""
    d = world(start).document(now)
    hooks, thumbnails, mail = queues = d["queues"]["shown"]
    hooks.update(aside=3, failure_streak=7, warning="the queue shop.hooks has an entry that has been ready for 190 s: its workers may be too few, or too slow")
    thumbnails.update(length=17, due=17, oldest_ms=400_000, warning="the queue shop.thumbnails has an entry that has been ready for 400 s: it has no worker")
    queues += [{**mail, "name": f"tenant-{i}.payments", "aside": 5} for i in range(30)]
    mail.update(controls={"paused": True})
    d["queues"]["total"] = len(queues)
    jobs = {j["id"]: j for j in d["jobs"]["shown"]}
    jobs["shop.report.daily"].update(last_outcome="failed")
    jobs["shop.mail.hourly"].update(runnable=False)
    for record in (d["locks"]["shown"][0]["holders"][0], jobs["shop.feed.import"], d["runs"][0]):
        record["instance"] = "store/web-1"
    dead = [q["name"] for q in queues if q["aside"]]
    d["conditions"] = [
        condition("dead_letters", "the queue shop.hooks has 3 dead letters; and 30 more", "retry them", "warning", "queue", dead),
        condition("job_failed", "the last run of a job did not succeed", "see its history", "warning", "job", ["shop.report.daily"]),
        *(condition("certificate_expiry", f"on {n}, the certificate expires in 6 days", "renew it") for n in "abcde"),
        condition("queue_paused", "the queue shop.mail is paused", "resume it", "notice", "queue", ["shop.mail"])]
    return d


def empty(now, start):
    """A node that has just begun to look for others."""
    return {"time": text(now), "cluster": "default", "cluster_id": None, "node": "a", "version": "0.2.0", "state": "forming", "ready": False,
            "quorum": False, "voters_in_contact": 0, "voters": 0, "leader": None, "term": 0, "view_id": 0, "commit_index": 0, "applied_index": 0,
            "level": 1, "conditions": [condition("forming", "1 of 3 seeds are responding", "start the others")],
            "members": [{"name": "a", "id": "00", "address": "10.0.0.1:7400", "state": "alive", "role": None, "leader": False, "self": True,
                         "since": None, "rtt_ms": None, "tags": {}, "version": "0.2.0", "log": 0}],
            "jobs": {"total": 0, "shown": []}, "runs": [], "locks": {"total": 0, "shown": []}, "journals": {"total": 0, "shown": []},
            "caches": {"total": 0, "shown": []}, "heard": {"a": 0}, "events": []}


def many(now, start):
    """100 000 jobs, one every 5 min each, on 40 nodes."""
    w = world(start, [f"node-{i:02}" for i in range(40)])
    d = w.document(now)
    for i, m in enumerate(d["members"]):
        m.update(leader=i == 3, self=i == 0)
    first, rate = int(now * 333), 333  # runs a second

    def job(k):
        return f"tenant-{k % 100000:05}.invoice.sync"

    def run(k):
        return {"job": job(k), "node": w.names[k % 40], "scheduled": text(k / rate), "started": text(k / rate + 0.01), "attempt": 1}
    d["runs"] = [{**run(k), "took_ms": 40 + k % 90, "outcome": "failed" if k % 97 == 0 else "success"} for k in range(first - 40, first - 340, -1)]
    d["jobs"] = {"total": 100000, "shown": [
        {"id": job(k), "runner": "sync", "schedule": "every 5 min", "zone": None, "owner": w.names[k % 40], "next": text(k / rate + (300 if k < first else 0)),
         "last": text(k / rate - (0 if k < first else 300)), "last_outcome": "success", "runnable": True,
         "running": [run(k)] if k < first else []} for k in range(first - 20, first + 180)]}
    d.update(node="node-00", leader="node-03", locks={"total": 41200, "shown": d["locks"]["shown"]})
    return d


def hostile(now, start):
    long_name = "a.very.long.name." * 14
    names = [EVIL, long_name, "مخزن البيانات", "🦊 fox 👩‍👩‍👧‍👦", "x\u202ereversed"]
    text_of = json.dumps(world(start).document(now))
    for old, new in [("shop.backup.nightly", EVIL), ("shop.cart.expire", long_name), ("shop.feed.import", "يومي"), ("shop.mail.queue", "🦊🦊🦊"),
                     ("shop.deploy", EVIL), ("shop.cart/902", long_name), ("shop.orders", EVIL), ("shop.audit", long_name), ("products", EVIL),
                     ("shop.hooks", EVIL), ("shop.thumbnails", long_name),
                     ("deploy 2026.51", EVIL), ("eu-1", EVIL), ('"zone"', json.dumps(EVIL)), ("eu-2", long_name), ('"shop"', json.dumps(EVIL))]:
        text_of = text_of.replace(old, new)
    for letter, name in zip("abcde", names):
        text_of = text_of.replace(f'"{letter}"', json.dumps(name))
    d = json.loads(text_of)
    d["conditions"] = [condition(EVIL, EVIL, EVIL, EVIL, "queue", [EVIL, long_name]), condition(long_name, long_name, long_name)]
    d["members"][0]["broken_links"] = [broken_link(EVIL, long_name)]
    d["quotas"] += [{"name": EVIL, "description": description, "used": 0, "max": 0} for description in (EVIL, long_name)]
    d["queues"]["shown"][0]["aside"] = 1
    d["queues"]["shown"][1].update(warning=EVIL, aside=1)
    d["locks"]["shown"][0]["holders"][0]["instance"] = EVIL + long_name
    d["events"].append({"index": 5000, "time": text(now), "kind": EVIL, EVIL: EVIL})
    d["events"].append({"index": 5001, "time": text(now), "kind": "member.updated", "node": EVIL, "evidence": long_name})
    return d


CLUSTERS = {f.__name__: f for f in (calm, killed, no_quorum, broken_links, troubled, empty, many, hostile)}


class mock(http.server.ThreadingHTTPServer):
    """Set `silent` and the documents are not answered; `document` replaces them for /given/."""
    daemon_threads = True

    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), handler)
        self.start, self.silent, self.document, self.asked = time.time(), False, {}, 0
        self.address = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # a browser that left its page
            super().handle_error(request, client_address)


class handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        name, _, rest = self.path.strip("/").partition("/")
        self.server.asked += rest == "v1/cluster"
        if name not in CLUSTERS and name != "given":
            return self.send_error(404)
        if rest == "v1/cluster" and self.server.silent:
            return self.close_connection
        if rest == "v1/cluster":
            d = self.server.document if name == "given" else CLUSTERS[name](time.time(), self.server.start)
            body, kind = json.dumps(d).encode(), "application/json"
        else:
            body, kind = page(), "text/html; charset=utf-8"
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Content-Security-Policy", POLICY)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    server = mock(int(sys.argv[1]) if len(sys.argv) > 1 else 7420)
    print("\n".join(f"{server.address}/{name}/" for name in CLUSTERS), flush=True)
    threading.Event().wait()
