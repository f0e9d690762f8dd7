#!/usr/bin/env python3
"""Checks that all views name each lasting fault within 30 s, that the printed remedies work, that `status --replaceable` approves only
safe stops, and that a healthy cluster has no warnings.

Each check gets its own cluster, and all run at the same time. With --members, the faults hit one cluster of that size in turn.
The checks of failing disks run separately, with --disks, because two cores cannot carry more nodes.

usage: COTERIE=path/to/coterie CHAOS_SHIM=path diagnosis.py [--disks] [--members N] [--seed N] [--rounds N] [CHECK...]
"""

import argparse
import contextlib
import functools
import pathlib
import random
import re
import shutil
import subprocess
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import lasting_faults as faults
import network
import shim
from harness import check_eventually
from nodes import COTERIE, check, eventually, finish, results, same

# The nodes' own timers decide whether the limit is met. Only the time of the test's commands depends on the machine.
LIMIT = 30
# With three members, the cluster tolerates no further failure after any other fault.
HARMLESS = {faults.blocked_udp, faults.slow_disk, faults.wrong_clock}


def condition(g, name, code):
    return next((c for c in g.status(name)["conditions"] if c["code"] == code), None)


def views_without(g, name, code):
    """Returns the views of one node that do not show the condition."""
    shown = {
        "status": f"[{code}]" in g.rack.run(name, "status")[1],
        "members": any(m["name"] == g.victim and code in m["conditions"] for m in g.rack.json(name, "members")),
        "metrics": re.search(rf'^coterie_conditions{{code="{code}",.*}} [1-9]', g.page(name, "/metrics"), re.M),
        "dashboard": any(c["code"] == code for c in g.dashboard_data(name)["conditions"]),
        "doctor": any(f"[{code}]" in finding["value"] for finding in g.doctor(name)),
    }
    return [view for view, is_shown in shown.items() if not is_shown]


def is_named(g, fault):
    what, began = fault.__name__, time.monotonic()
    code, pattern = fault(g)
    if fault in (faults.broken_link, faults.mtu_black_hole) and len(g.names) == 3:
        status, out, _ = g.rack.run(g.leader, "status", "--replaceable")
        check(f"{what}: status --replaceable fails at once", status == 1 and g.victim in out, out)
    asked, last_miss = [g.leader, g.other, *([g.names[-2]] if len(g.names) > 3 else [])], began

    def is_in_status():
        nonlocal last_miss
        now = time.monotonic()
        if all(any(re.search(pattern, w) for w in g.status(n)["warnings"]) for n in asked if n != g.victim):
            return True
        last_miss = now
        time.sleep(0.7)

    with contextlib.suppress(AssertionError):  # The next check then fails, and shows the warnings.
        eventually(is_in_status, within=2 * LIMIT)
    took = last_miss - began
    check(f"{what}: the other nodes name it within {LIMIT} s ({took:.0f} s)", took < LIMIT, [g.status(n)["warnings"] for n in asked])
    same(f"{what}: every view shows {code}", views_without(g, g.other, code), [])
    if fault is faults.full_disk:
        same(f"{what}: the node forwards writes", g.rack.run(g.victim, "kv", "put", "k", "v", "--timeout", "30s")[0], 0)
    spare = len(g.names) > 3 or fault in HARMLESS
    verdict = g.rack.run(g.other, "status", "--replaceable", "--wait", f"{30 * spare}s")
    same(f"{what}: --replaceable agrees with status", (verdict[0] == 0, bool(g.status(g.other)["may_fail"])), (spare, spare))
    if fault is faults.blocked_udp:
        returns_over_tcp(g)
    repair(g, what, code)


def returns_over_tcp(g):
    """The outage ends before it breaks the connections, because a new connection would make the nodes compare their views."""
    def doubted(name):
        return [m["name"] for m in g.rack.json(name, "members") if m["state"] != "alive"]

    faults.isolation(g)
    check_eventually("blocked_udp: an outage causes suspicions", lambda: doubted(g.victim) and doubted(g.leader), closely=True)
    faults.blocked_udp(g)
    check_eventually("blocked_udp: they are refuted over TCP", lambda: not any(doubted(n) for n in g.names))


def repair(g, what, code):
    if code == "data_deleted":
        check(f"{what}: the node stays up, and refuses writes", "deleted" in g.rack.run(g.victim, "kv", "put", "k", "v")[2])
        check(f"{what}: the cluster still commits", g.rack.run(g.leader, "kv", "put", "k", "v")[0] == 0)
        check(f"{what}: the remedy is a restart", "restart it with an empty data directory" in condition(g, g.leader, code)["remedy"])
        g.rack.stop(g.victim, 60)
        shutil.rmtree(g.rack.folder / g.victim)
    g.heal()
    check(f"{what}: the warnings end after the repair", g.settle())


def command_in(remedy, verb):
    """Returns the words of the command that a remedy names, with its options and their values."""
    return re.search(rf"coterie ({verb}(?: --[a-z]+(?: [^-\s,][^\s,`]*)?)*)", remedy)[1].split()


def removal(g):
    faults.crash(g)
    found = eventually(lambda: condition(g, g.leader, "member_unreachable"), within=LIMIT)
    same("removal: the remedy's command works", g.rack.run(g.leader, *command_in(found["remedy"], "remove"), *found["subjects"])[0], 0)
    check_eventually("removal: the condition clears", lambda: g.status(g.leader)["warnings"], lambda warnings: not warnings)


def isolated_advice(g):
    faults.isolation(g)

    def blames_both(found):
        """The node gives up on the others one at a time. Until it has lost both, a majority seems to be alive."""
        return found and set(found["subjects"]) == {g.leader, g.other}

    check_eventually("isolated_advice: the node blames the others", lambda: condition(g, g.victim, "member_unreachable"), blames_both)
    warnings = " ".join(g.status(g.victim)["warnings"])
    check("isolated_advice: it advises neither removing them nor a recovery",
          "repair this node's network" in warnings and "coterie remove" not in warnings and "recover" not in warnings, warnings)


def start_again_from(g, survivor, directory):
    """Follows the manual's steps after a restore or a recovery."""
    for name in g.names:
        shutil.rmtree(g.rack.folder / name, ignore_errors=True)
    directory.rename(g.rack.folder / survivor)
    for name in g.names:
        g.start(name, [survivor])
    return g.settle() and g.rack.run(g.names[0], "kv", "get", "key0")[1].strip() == "value"


def lost_majority(g):
    g.rack.must(g.leader, "kv", "put", "key0", "value", "--timeout", "60s")
    survivor, new = g.leader, g.rack.folder / "recovered"
    for name in (g.victim, g.other):
        g.rack.kill(name)
        shutil.rmtree(g.rack.folder / name)
    g.heal()
    found = eventually(lambda: condition(g, survivor, "majority_lost"), within=LIMIT)
    check("lost_majority: status names it", found)
    check("lost_majority: it gives no advice that cannot work",
          not re.search("coterie remove|start or reconnect", str(g.status(survivor)["warnings"])), g.status(survivor)["warnings"])
    for name in g.names:
        g.rack.stop(name, 60)
    done = subprocess.run([COTERIE, *(new if w == "NEW_DIR" else w for w in command_in(found["remedy"], "cluster recover"))], capture_output=True)
    check("lost_majority: the remedy restores the cluster and its data", done.returncode == 0 and start_again_from(g, survivor, new), done)


def last_copy(g):
    g.rack.must(g.leader, "kv", "put", "key0", "value", "--timeout", "60s")
    survivor, file, new = g.leader, g.rack.folder / "last.snapshot", g.rack.folder / "restored"
    for name in g.names:
        shutil.rmtree(g.rack.folder / name / "db")
    check("last_copy: the next write is not acknowledged", g.rack.run(survivor, "kv", "put", "lost", "1", "--timeout", "5s")[0] != 0)
    found = eventually(lambda: condition(g, survivor, "data_deleted"), within=LIMIT)
    (g.rack.folder / survivor).rename(g.rack.folder / "deleted")  # The control socket is gone too.
    words = [{"NAME": survivor, "FILE": file}.get(w, w) for w in command_in(found["remedy"], "--node NAME cluster snapshot")]
    eventually(lambda: subprocess.run([COTERIE, *words], capture_output=True).returncode == 0, within=LIMIT)
    for name in g.names:
        g.rack.stop(name, 60)
    done = subprocess.run([COTERIE, "cluster", "restore", file, "--data", new, "--name", survivor, "--bind", g.address(survivor)], capture_output=True)
    check("last_copy: the remedy saves the data", done.returncode == 0 and start_again_from(g, survivor, new), done)


def doctor_on_hung_disk(g):
    """Root checks the directory of another user's stopped node, so the command also has to change its user back."""
    g.rack.stop(g.victim, 60)
    data = g.rack.folder / g.victim
    g.rack.folder.chmod(0o711)
    shutil.chown(data, "nobody")
    faults.hung_disk(g)
    done = subprocess.run([*g.on_machine(g.victim), COTERIE, "doctor", "--data", data, "--json"], capture_output=True, text=True, timeout=120)
    check("doctor ends on a hung disk, and names it", done.returncode == 1 and "the disk hangs" in done.stdout, done)


def approved_stops(g, seed, opening, rounds):
    """Injects a few faults, and stops a node if the check approves. No time passes that would let gossip tell the leader.

    Each fault of `opening` has a round of its own in an idle cluster. In half of the seeded rounds that follow, a write comes first.
    """
    draw, outcomes = random.Random(f"{seed}/{len(g.names)}"), []
    mix = [faults.crash, faults.hang, faults.isolation, faults.broken_link, faults.one_way, faults.blocked_udp, faults.blocked_tcp,
           faults.mtu_black_hole, faults.wrong_clock, *faults.DISK_FAULTS]
    seeded = [(draw.sample(mix, draw.randint(1, len(g.names) // 2)), number % 2 == 0) for number in range(rounds)]
    for number, (chosen, has_traffic) in enumerate([*(([fault], False) for fault in opening), *seeded]):
        untouched = draw.sample(g.names, len(g.names))
        for fault in chosen:
            g.victim, g.other = untouched.pop(), draw.choice(untouched)
            fault(g)
        stopped, *others = untouched
        if has_traffic:
            g.rack.run(stopped, "kv", "put", "small", "x", "--timeout", "2s")
        is_approved = g.rack.run(stopped, "status", "--replaceable")[0] == 0
        outcomes.append(is_approved)
        if is_approved:
            g.rack.stop(stopped, 60)
            check_eventually(
                f"{len(g.names)} members, seed {seed}: after {' and '.join(f.__name__ for f in chosen)} and an approved stop, a large write commits",
                lambda: any(g.rack.run(n, "kv", "put", "large", "x" * 50_000, "--timeout", "5s")[0] == 0 for n in others))
        for name in g.names:
            # Such a node stops at a failed write, and might otherwise do so just after the repair.
            if g.rack.shims[name].get("disk") not in (0, shim.DISK_HUNG):
                g.rack.kill(name)
        g.heal()
        check(f"{len(g.names)} members: the cluster heals after round {number}", g.settle())
    check(f"{len(g.names)} members: {sum(outcomes)} of {len(outcomes)} stops were approved", any(outcomes))


def warnings_under_load(g):
    g.write(next(n for n in g.names if g.rack.nodes[n].poll() is None), 1)
    return {w for n in g.names for w in (g.rack.json(n, "status") or {}).get("warnings", [])}


def rolling_restart(g):
    seen = set()

    def watch_until(is_done):
        return eventually(lambda: seen.update(warnings_under_load(g)) or is_done(), within=60)

    for name in g.names:
        g.rack.nodes[name].terminate()
        watch_until(lambda: g.rack.nodes[name].poll() is not None)
        g.start(name)
        check(f"rolling_restart: {name} is back", watch_until(lambda: g.rack.run(name, "status", "--replaceable")[0] == 0))
    check("a healthy cluster has no warnings through a rolling restart", not seen, seen)


def stays_quiet(g, others):
    seen = warnings_under_load(g)
    while not all(other.done() for other in others):
        time.sleep(1)
        seen |= warnings_under_load(g)
    check("a healthy cluster has no warnings in all that time", not seen, seen)


def in_turn(g, chosen):
    for fault in chosen:
        is_named(g, fault)


def plan(options):
    """Returns the size of each cluster, and the check that it gets."""
    def is_wanted(function):
        return not options.checks or function.__name__ in options.checks

    if options.members:
        return [(options.members, functools.partial(in_turn, chosen=filter(is_wanted, faults.FAULTS_OF_OBSERVERS + faults.FAULTS)))]
    stops = functools.partial(approved_stops, seed=options.seed, opening=[faults.blocked_udp], rounds=options.rounds - 1)
    disk_stops = functools.partial(stops, opening=[faults.wrong_clock, *faults.DISK_FAULTS], rounds=0)
    failing_disks = [faults.hung_disk, faults.no_inodes]
    if options.disks:
        return [*((3, functools.partial(is_named, fault=f)) for f in failing_disks), (3, doctor_on_hung_disk), (3, disk_stops)]
    return [*((3, functools.partial(is_named, fault=f)) for f in faults.FAULTS if is_wanted(f) and f not in failing_disks),
            *((3, c) for c in (removal, isolated_advice, lost_majority, last_copy) if is_wanted(c)),
            *((size, stops) for size in (3, 5) if is_wanted(approved_stops))]


def main():
    parser = argparse.ArgumentParser()
    for name, default in (("--members", 0), ("--seed", 1), ("--rounds", 5)):
        parser.add_argument(name, type=int, default=default)
    parser.add_argument("--disks", action="store_true")
    parser.add_argument("checks", nargs="*")
    sizes, checks = zip(*plan(parser.parse_args()))
    folder = pathlib.Path(tempfile.mkdtemp(prefix="coterie-rack-"))
    # A node ends with the thread that started it, so the pool outlives the checks.
    with network.ended_in_any_case(lambda: faults.Rack(folder, [*sizes, 3]), folder) as rack, ThreadPoolExecutor(len(sizes)) as pool:
        for g in rack.groups:
            for name in g.names:
                g.start(name)
        check("the clusters form without warnings", all(pool.map(faults.Group.settle, rack.groups)))
        rolling_restart(rack.groups[-1])
        tests = [pool.submit(run, g) for g, run in zip(rack.groups, checks)]
        stays_quiet(rack.groups[-1], tests)
        for test in tests:
            if error := test.exception():
                check("a cluster completes its checks", False, "".join(traceback.format_exception(error)))
    if results["failed"]:
        print(f"the logs are in {folder}")
    else:
        shutil.rmtree(folder)
    finish()


if __name__ == "__main__":
    main()
