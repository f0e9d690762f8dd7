#!/usr/bin/env python3
"""`coterie bench` measures a cluster of its own, with the documented keys, and leaves nothing behind.

With --timing, it runs the cases that a pause can fail: an election adds syncs, and the benchmark's locks have the default TTL."""

import json
import os
import pathlib
import shutil
import subprocess

from nodes import COTERIE, TIMING, check, finish, skip, workspace


def bench(folder, *words):
    done = subprocess.run([COTERIE, "bench", *words, "--json"], capture_output=True, text=True, timeout=120, env={**os.environ, "TMPDIR": folder})
    try:
        return done.returncode, json.loads(done.stdout)
    except ValueError:
        return done.returncode, (done.stdout, done.stderr)


def membership(folder):
    words = ["membership", "--nodes", "3", "--rounds", "1", "--lasts", "1s"]
    whats = {"full_membership": "ms", "killed_known": "ms", "stopped_known": "ms", "idle_cpu": "ms/s", "memory": "MiB", "traffic": "B/s"}

    def judge(system, rows):
        mine = [r for r in rows if r["system"] == system]
        # Where no network of its own can be made, traffic is not counted.
        check(f"membership of {system} has its rows", {**{r["what"]: r["unit"] for r in mine}, "traffic": "B/s"} == whats and len(mine) >= 5, mine)
        check(f"{system}: with the documented keys", all(set(r) == {"what", "system", "nodes", "value", "unit", "samples"} for r in mine), mine)
        value = {r["what"]: r["value"] for r in mine}
        check(f"{system}: nothing is free, and nothing is known before it happens", all(v > 0 for v in value.values()), value)
        check(f"{system}: no agent uses a whole core, nor a gigabyte", value["idle_cpu"] < 1000 and value["memory"] < 1024, value)

    status, out = bench(folder, *words)
    check("membership needs no peer", status == 0 and {r["system"] for r in out["rows"]} == {"coterie"}, out)
    judge("coterie", out["rows"])
    if not shutil.which("serf"):
        status, out = bench(folder, *words, "--peer", "serf")
        check("a peer that is not installed is an error that names its package", status == 1 and "package serf" in out[1], out)
        skip("membership beside Serf", "no serf (apt-get install serf)")
        return
    status, out = bench(folder, *words, "--peer", "serf")
    if check("membership beside Serf", status == 0 and {r["system"] for r in out["rows"]} == {"coterie", "serf"}, out):
        judge("serf", out["rows"])


def cache(folder):
    words = ["cache", "--entries", "500", "--rounds", "2", "--lasts", "20ms"]
    hits = ["hits of zipf", "hits of scan", "hits of loop"]

    def judge(system, out):
        reads = ["get", "visit"] if system == "coterie" else ["get"]
        timed = [(what.format(read), threads) for what in ("time of a {}", "{}s") for threads in (1, 2) for read in reads]
        mine = [r for r in out["rows"] if r["system"] == system]
        check(f"caches of {system} have their rows", [(r["what"], r["threads"]) for r in mine] == timed + [(what, 1) for what in hits], mine)
        check(f"{system}: with the documented keys", all(set(r) == {"what", "system", "threads", "value", "unit", "samples"} for r in mine), mine)
        check(f"{system}: gets take time", all(all(r["samples"]) and r["value"] > 0 and len(r["samples"]) == 2 for r in mine if r["unit"] != "%"), mine)
        check(f"{system}: some keys are there and some are not", all(5 < r["value"] < 95 for r in mine if r["unit"] == "%"), mine)
        return {r["what"]: r["value"] for r in mine}

    status, out = bench(folder, *words)
    if check("cache needs no peer", status == 0 and {r["system"] for r in out["rows"]} == {"coterie"}, out):
        judge("coterie", out)
        check("it is measured with the allocator of hosts", "allocator of" in out["systems"][0] and "jemalloc" not in out["systems"][0], out["systems"])
    # Without any time, the period ends before the threads begin, as it does on a busy machine.
    status, out = bench(folder, *words[:-1], "0ms", "--peer", "caffeine")
    if status == 1 and "Debian has it in the package" in out[1]:
        skip("caches beside Caffeine", "not all is installed (apt-get install libcaffeine-java default-jdk-headless)")
    elif check("caches beside Caffeine", status == 0 and {r["system"] for r in out["rows"]} == {"coterie", "caffeine"}, out):
        ours, theirs = judge("coterie", out), judge("caffeine", out)
        check("it has hardly more hits", all(ours[w] > theirs[w] - 1 for w in hits), (ours, theirs))


def short_periods(folder, *benchmarks):
    """A period of 1 ms holds as few operations as a longer period does on a stalled disk."""
    for words in benchmarks:
        status, out = bench(folder, *words, "--lasts", "1ms")
        check(f"{words[0]} continues until it has 20 samples", status == 0 and min(r["samples"] for r in out["rows"]) >= 20, out)
        if status == 0 and words[0] == "lock":
            # The operations run one after another, and half of them take at least the median.
            row = out["rows"][0]
            check("the rate of locks agrees with their latency", 0 < row["ops_per_s"] * row["p50_us"] / 1e6 <= 2, row)


def syncs_and_locks(folder):
    status, out = bench(folder, "append", "--in-flight", "1,8", "--lasts", "300ms")
    check("append measures what it is asked to", status == 0 and [r["in_flight"] for r in out["rows"]] == [1, 8], out)
    row = out["rows"][0]
    keys = {"what", "system", "in_flight", "ops_per_s", "p50_us", "p99_us", "p999_us", "longest_us", "fsyncs_per_op", "cpu_us_per_op", "mib_per_s",
            "samples"}
    check("with the documented keys", set(row) == keys and set(out["floor"]) == {"rtt_us", "fdatasync_us"}, out)
    check("an append alone costs a node at least one sync", row["fsyncs_per_op"] >= 0.95, row)
    check("several under way share them", out["rows"][1]["fsyncs_per_op"] < row["fsyncs_per_op"], out)
    check("quantiles rise", 0 < row["p50_us"] <= row["p99_us"] <= row["p999_us"], row)
    status, out = bench(folder, "lock", "--lasts", "300ms", "--clients", "4")
    check("lock measures new locks, kept ones, and one that is wanted", status == 0 and [r["in_flight"] for r in out["rows"]] == [1, 1, 4, 1]
          and all(r["samples"] > 10 for r in out["rows"]), out)
    new, kept, _, hosted = out["rows"]
    check("a kept lock needs fewer syncs than a new one", kept["fsyncs_per_op"] < new["fsyncs_per_op"] / 2, out)
    print(f"a kept lock takes {hosted['p50_us']} us in an embedded node, and {kept['p50_us']} us through the socket")
    status, out = bench(folder, "read", "--in-flight", "1", "--lasts", "300ms")
    check("a read costs no sync", status == 0 and out["rows"][0]["samples"] > 0 and out["rows"][0]["fsyncs_per_op"] < 0.1, out)
    status, out = bench(folder, "read", "--host", "--in-flight", "1", "--lasts", "300ms")
    check("nor does a host's", status == 0 and out["rows"][0]["samples"] > 0 and out["rows"][0]["fsyncs_per_op"] < 0.1, out)
    short_periods(folder, ["lock", "--clients", "3"])


def services(folder):
    status, out = bench(folder, "append", "--host", "--in-flight", "4", "--lasts", "300ms")
    check("a host's own appends are measured, too", status == 0 and [(r["what"], r["in_flight"]) for r in out["rows"]] == [("append by a host", 4)]
          and out["rows"][0]["samples"] > 10, out)
    status, out = bench(folder, "grow")
    check("no append fails while one voter becomes five and then one again", status == 0 and [r["what"] for r in out["rows"]] ==
          [f"{a} to {b} voters" for a, b in ((1, 3), (3, 5), (5, 3), (3, 1))] and all(r["samples"] > 0 for r in out["rows"]), out)
    status, out = bench(folder, "kv", "--in-flight", "1,4", "--lasts", "300ms")
    check("values are put and got", status == 0 and [r["what"] for r in out["rows"]] == ["put", "put", "get", "get"]
          and all(r["samples"] > 10 for r in out["rows"]), out)
    status, out = bench(folder, "invalidate", "--in-flight", "1,4", "--lasts", "300ms")
    check("invalidations are heard at another node", status == 0 and all(r["samples"] > 10 for r in out["rows"]), out)
    status, out = bench(folder, "queue", "--in-flight", "4", "--lasts", "300ms")
    check("entries come to workers", status == 0 and all(r["samples"] > 0 for r in out["rows"]) and [r["what"] for r in out["rows"]] ==
          ["append", "add to handler", "add to handler at a follower", "added, taken and done"], out)
    status, out = bench(folder, "failover", "--times", "1")
    check("failover ends a leader in three ways", status == 0 and [r["what"] for r in out["rows"]] == ["killed", "stopped", "transfer"], out)
    status, out = bench(folder, "catchup", "--state", "4", "--lasts", "300ms")
    check("an empty node catches up", status == 0 and out["rows"][-1]["what"] == "catch-up" and out["rows"][-1]["mib_per_s"] > 0
          and out["floor"]["write_mib_per_s"] > 0, out)
    short_periods(folder, ["kv", "--in-flight", "1"], ["append", "--host", "--in-flight", "3"], ["queue", "--in-flight", "1"])


def main():
    with workspace("coterie-bench-") as folder:
        for part in (syncs_and_locks,) if TIMING else (services, cache, membership):
            part(folder)
        check("nothing is left behind", not list(pathlib.Path(folder).iterdir()), list(pathlib.Path(folder).iterdir()))
    finish()


main()
