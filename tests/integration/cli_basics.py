#!/usr/bin/env python3
"""The command from a user's side: three real nodes on loopback, then locks, jobs, journals and messages from the shell.

usage: COTERIE=path/to/coterie cli_basics.py
"""

import json
import os
import pathlib
import re
import signal
import subprocess

from nodes import CLI_TIMEOUT, COTERIE, LONG_TIMERS, TIMEOUT, TIMING, alive, check, cluster, eventually, finish, workspace


def run(*words, node="a", text=None):
    """Exit status, output, errors."""
    timeout = [] if "--timeout" in words else ["--timeout", CLI_TIMEOUT]
    command = [COTERIE] + (["--node", node, *timeout] if node else []) + list(words)
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT)
    return done.returncode, done.stdout, done.stderr


def try_lock(name, *options, node):
    """Returns the exit status of an attempt that does not wait. During an election, the node cannot say whether the lock is held."""
    return eventually(lambda: run("lock", "exec", name, *options, "--wait", "0", "--", "true", node=node)[0], lambda status: status != 104)


def started(folder):
    """Three nodes, of which b has runners."""
    (folder / "b.toml").write_text('[runner.echo]\ncommand = ["sh", "-c", "echo first; echo $COTERIE_PARAM_word"]\n'
                                   f'[runner.long]\ncommand = ["sh", "-c", "echo $$ > {folder}/long; sleep 600"]\n')
    c = cluster(folder, timers={"session-ttl": "2s"} if TIMING else LONG_TIMERS)
    c.start("a")
    c.start("b", "--config", str(folder / "b.toml"))
    c.start("c")
    # Until then a name may find a node of another cluster on this machine.
    check("each has its socket", eventually(lambda: len(list((folder / "run" / "coterie").glob("*.sock"))) == 3))
    return c


def usage():
    check("an unknown command", run("frobnicate", node=None)[0] == 2)
    check("an unknown option", run("run", "--frobnicate", "x", node=None)[0] == 2)
    check("an unknown zone", run("job", "next", "0 0 0 * * ?", "--zone", "Europe/Atlantis", node=None)[0] == 2)
    check("an option's value is no command", "Usage: coterie kv" in run("--node", "status", "kv", "--help", node=None)[1])
    check("--version", run("--version", node=None)[1].startswith("coterie "))
    status, _, errors = run("job", "next", "0 60 * * * ?", node=None)
    line, mark = (errors.split("\n") + [""])[:2]
    check("a wrong cron expression", status == 2 and line[mark.find("^"):].startswith("60 "), errors)
    status, out, _ = run("job", "next", "0 30 2 1 1 ?", "--count", "2", "--json", node=None)
    check("job next", status == 0 and len(json.loads(out)) == 2, out)


def nobody():
    status, _, errors = run("status", node="nobody")
    check("no node", status == 3 and errors.startswith("coterie: no node"), errors)
    status, out, errors = run("status", "--json", node="nobody")
    said = json.loads(errors)
    check("as a document", status == said["exit_status"] == 3 and said["message"].startswith("no node") and out == "", errors)
    check("that has no code", "code" not in said, errors)


def code_of(*words, node="a"):
    """Exit status and code, from the document that ends the errors."""
    status, _, errors = run("--json", *words, node=node)
    said = json.loads(errors.splitlines()[-1])
    return (status, said.get("code")) if said["exit_status"] == status and said["message"] else errors


def codes_without_a_node(folder):
    (folder / "crontab").write_text("61 * * * * true\n")
    alone = ("run", "--bootstrap", "single", "--bind", "127.0.0.1:0", "--data", str(folder / "never"), "--key", str(folder / "none"))
    for what, words, wanted in (
            ("a wrong option", ("status", "--frobnicate"), (2, None)),
            ("a wrong expression", ("job", "next", "0 60 * * * ?"), (2, "bad_cron")),
            ("an ambiguous expression", ("job", "next", "0 9 1 * 1"), (2, "bad_cron")),
            ("a crontab that is refused", ("job", "import", str(folder / "crontab")), (1, None)),
            ("a node that does not start", alone, (1, "bad_argument")),
            ("also with a log in JSON", (*alone, "--log-format", "json"), (1, "bad_argument"))):
        check(f"as a document: {what}", (seen := code_of(*words, node=None)) == wanted, seen)


def codes():
    inside = ("lock", "exec", "coded", "--", COTERIE, "--node", "a", "--timeout", CLI_TIMEOUT, "--json")
    check("the code of a refusal", (seen := code_of("journal", "append", "A b", "t", "m")) == (1, "bad_name"), seen)
    check("of what is not there", (seen := code_of("kv", "get", "none")) == (1, "not_found"), seen)
    check("of a lock that is held", eventually(lambda: code_of(*inside, "lock", "exec", "coded", "--wait", "0", "--", "true") == (106, "held")))
    breaks = f"{COTERIE} --node a --timeout {CLI_TIMEOUT} lock break coded $COTERIE_FENCE && exec sleep 600"
    check("and of one that is lost", (seen := code_of("lock", "exec", "coded", "--", "sh", "-c", breaks)) == (101, "lock_lost"), seen)


def gossip_only(folder):
    folder.mkdir()
    c = cluster(folder)
    c.start("a", "--gossip-only")
    try:
        check("a node without a log says so", eventually(lambda: "because this node runs with --gossip-only\n" in run("status")[1]))
        check("and refuses what needs one", run("lock", "exec", "x", "--", "true")[0] > 100)
    finally:
        c.end()


def membership():
    status, out, errors = run("members", "--wait", "3", "--json")
    check("members --wait", status == 0 and [m["name"] for m in json.loads(out)] == ["a", "b", "c"], out + errors)
    check("every node is ready", eventually(lambda: all(json.loads(run("status", "--json", node=n)[1])["ready"] for n in "abc")))
    status, _, errors = run("status", node=None)
    check("several nodes: which?", status == 2 and "c-" in errors, errors)
    status, out, _ = eventually(lambda: run("rtt", "b", "c", "--json"), lambda done: done[0] == 0)
    check("rtt between two others", status == 0 and {"from", "to", "estimated_ms", "measured_ms", "error"} == set(json.loads(out)), out)
    status, out, _ = eventually(lambda: run("rtt", "b"), lambda done: "measured" in done[1])
    check("rtt measured from here", status == 0 and out.startswith("a - b: ") and "measured" in out, out)
    check("rtt to itself", run("rtt", "a")[0] == 1)
    status, out, _ = run("why", "b", "--json")
    check("why", status == 0 and json.loads(out)["transitions"][0]["what"] == "joined", out)
    check("why of nobody", run("why", "nobody")[0] == 1)
    status, _, errors = run("remove", "b")
    check("who is alive is not removed", status == 1 and "coterie leave" in errors, errors)
    watch = subprocess.Popen([COTERIE, "--node", "a", "--timeout", CLI_TIMEOUT, "members", "--watch", "--json"], stdout=subprocess.PIPE, text=True)
    lists = [json.loads(watch.stdout.readline()) for _ in range(2)]
    watch.kill()
    watch.wait()
    check("members --watch tells them again and again", all([m["name"] for m in l] == ["a", "b", "c"] for l in lists), lists)


def removed(c):
    """c is gone for good, comes back all the same, and is told what to do."""
    c.kill("c")
    gone = lambda: next(m["state"] for m in json.loads(run("members", "--json")[1]) if m["name"] == "c") == "failed"
    check("a member that was killed has failed", eventually(gone))
    member_id = next(m["id"] for m in json.loads(run("members", "--json")[1]) if m["name"] == "c")
    check("three digits of an id remove nobody", run("remove", member_id[:3])[0] == 1)
    status, out, errors = run("remove", "c", "--json")
    check("remove", status == 0 and json.loads(out) == {"node": "c", "state": "removed", "name": "c", "id": member_id}, out + errors)
    c.start("c")
    check("it ends when it returns", c.nodes["c"].wait(TIMEOUT) == 1, c.nodes["c"].returncode)
    told = (c.folder / "c.log").read_text().splitlines()[-1]
    check("and is told why, and what to do", "removed" in told and "--rejoin" in told, told)
    c.start("c", "--rejoin")
    check("so it comes back as a new node", run("members", "--wait", "3")[0] == 0)
    check("and is ready", eventually(lambda: (c.json("c", "status") or {}).get("ready")))


def tags(c):
    status, out, errors = run("tag", "zone=b", "rack=7")
    check("tag shows the tags", status == 0 and out == "rack=7\nzone=b\n", out + errors)
    seen = lambda node, of="a": next(m["tags"] for m in json.loads(run("members", "--json", node=node)[1]) if m["name"] == of)
    check("all see them", eventually(lambda: all(seen(n) == {"zone": "b", "rack": "7"} for n in "abc")))
    status, out, _ = run("tag", "zone=c", "--remove", "rack", "--remove", "none", "--json")
    check("tag --remove", status == 0 and json.loads(out) == {"node": "a", "tags": {"zone": "c"}}, out)
    check("all see that, too", eventually(lambda: all(seen(n) == {"zone": "c"} for n in "abc")))
    status, _, errors = run("tag", "note=" + 600 * "x")
    check("too much is refused with the limit", status == 1 and "512" in errors, errors)
    check("a tag is key=value", run("tag", "zone")[0] == 2 and run("tag", "=b")[0] == 2)
    check("not both", run("tag", "zone=b", "--remove", "zone")[0] == 2)
    words = [COTERIE, "run", "--name", "d", "--gossip-only", "--bind", "127.0.0.1:0", "--tag", "note=" + 600 * "x"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT)
    check("and at the start", done.returncode == 1 and "512" in done.stderr, done.stderr)


def maintenance(c):
    status, out, errors = run("passivate", "--drain", "1s", node="b")
    check("passivate", status == 0 and "coterie activate" in out, out + errors)
    check("it says so", json.loads(run("status", "--json", node="b")[1])["state"] == "passive")
    check("and is not ready", run("status", "--ready", node="b")[0] == 1)
    status, _, errors = run("lock", "exec", "x", "--", "true", node="b")
    check("it gives no locks", status == 101 and "passive" in errors, errors)
    who = lambda: [m["name"] for m in json.loads(run("members", "--json")[1]) if m["passive"]]
    check("all members see it", eventually(lambda: who() == ["b"] and json.loads(run("status", "--json", node="c")[1])["passive"] == ["b"]))
    check("people, too", eventually(lambda: "alive, passive" in run("members")[1] and "Passive: b (until coterie activate)" in run("status")[1]))
    c.kill("b")
    c.start("b", "--config", str(c.folder / "b.toml"))
    state = lambda: json.loads(run("status", "--json", node="b")[1] or "{}").get("state")
    check("it is passive after a restart, too", eventually(lambda: state() == "passive"))
    check("and all see that", eventually(lambda: who() == ["b"]))
    status, out, _ = run("activate", "--json", node="b")
    check("activate", status == 0 and json.loads(out) == {"node": "b", "state": "active"}, out)
    check("it gives locks again", run("lock", "exec", "x", "--", "true", node="b")[0] == 0)


def locks(c):
    status, out, _ = run("lock", "exec", "x", "--", "sh", "-c", "echo $COTERIE_FENCE; exit 3")
    check("lock exec returns the status", status == 3 and int(out) > 0, out)
    holder = subprocess.Popen(c.command("a", "lock", "exec", "x", "--", "sh", "-c", f"sleep 600 & echo $! > {c.folder}/inner; wait"))
    # The list cannot show that the command has started, because it also has the idle lock that the node kept from the previous one.
    inner = int(eventually(lambda: (c.folder / "inner").exists() and (c.folder / "inner").read_text()))
    check("it is held", "x" in [k["name"] for k in json.loads(run("lock", "list", "--json")[1])])
    here = json.loads(run("lock", "list", "--stale", "--json", node="b")[1])
    check("a stale list says its age", here["as_of"]["index"] > 0 and here["as_of"]["age_ms"] >= 0 and "locks" in here, here)
    check("in words as well", re.search(r"^as of entry \d+, at most \d+ ms old$", run("lock", "list", "--stale", node="b")[1], re.M))
    check("a wide bound is met", run("lock", "show", "x", "--max-age", "1h", node="b")[0] == 0)
    check("lock exec --wait 0", try_lock("x", node="b") == 106)
    holder.kill()
    holder.wait()
    check("the command dies with a killed exec", eventually(lambda: not alive(inner)))
    check("no such command", run("lock", "exec", "y", "--", "/no/such")[0] == 127)
    passing = subprocess.Popen(c.command("a", "lock", "exec", "y", "--", "sh", "-c", f"trap 'exit 7' TERM; echo > {c.folder}/up; sleep 600 & wait"))
    eventually((c.folder / "up").exists)
    passing.send_signal(signal.SIGTERM)
    check("TERM is passed on", passing.wait(TIMEOUT) == 7)


def shared_locks(c):
    guarded = ("journal", "append", "audit", "t", "m", "--lock", "z", "--fence")
    append = f'{COTERIE} --node a --timeout {CLI_TIMEOUT} {" ".join(guarded)} $COTERIE_FENCE >&2 && echo $COTERIE_FENCE'
    status, fence, errors = run("lock", "exec", "z", "--delay", "1s", "--", "sh", "-c", append)
    check("an owner appends", status == 0, errors)
    check("who was one does not", run("lock", "exec", "z", "--", "true", node="b")[0] == 0 and "not held" in run(*guarded, fence.strip())[2])
    places = [subprocess.Popen(c.command(n, "lock", "exec", "places", "--permits", "2", "--", "sleep", "600")) for n in "ab"]
    shown = lambda: json.loads(run("lock", "show", "places", "--json")[1])
    check("two have a permit each", eventually(lambda: shown()["held"] == 2))
    check("and a third none", try_lock("places", "--permits", "2", node="c") == 106)
    check("the list says so", "2 of 2" in run("lock", "list")[1], run("lock", "list")[1])
    check("others must name as many", "2 permits" in run("lock", "exec", "places", "--permits", "3", "--", "true")[2])
    check("one is taken away", run("lock", "break", "places", shown()["holders"][0]["fence"], node="c")[0] == 0)
    check("and its command ends", eventually(lambda: any(p.poll() is not None for p in places)))
    for p in places:
        p.terminate()
        p.wait()
    check("all are given back", eventually(lambda: shown()["held"] == 0))


def lost_locks(c):
    def hold(name, *options):
        holder = subprocess.Popen([COTERIE, "--node", "c", "lock", "exec", name, *options, "--",
                                   "sh", "-c", "echo $COTERIE_FENCE; exec sleep 600"], stdout=subprocess.PIPE, text=True)
        return holder, holder.stdout.readline().strip()

    holder, _ = hold("killed")
    holder.kill()
    holder.wait()
    check("the lock of a killed exec is free soon", run("lock", "exec", "killed", "--wait", "20s", "--", "true", node="b")[0] == 0)

    c.must("a", "cluster", "transfer", "a")  # The sessions might not survive an election while c is frozen.
    holder, fence = hold("stuck")
    c.signal("c", signal.SIGSTOP)
    status, _, errors = c.run("c", "--timeout", "100ms", "lock", "break", "stuck", fence)
    c.signal("c", signal.SIGCONT)
    check("a break without an answer has an unknown outcome", status == 7, errors)
    holder.terminate()
    holder.wait()

    c.all_ready()
    holder, _ = hold("disk", "--delay", "60s")
    c.stop("c")
    holder.wait()
    status, _, errors = run("lock", "exec", "disk", "--wait", "0", "--", "true")
    check("the lock delay applies to a command that was stopped with its node", status == 106, errors)
    c.start("c")
    c.all_ready()


def journals(c):
    ids = [int(run("journal", "append", "orders", "t", f"m{i}")[1]) for i in range(3)]
    more = run("journal", "append", "orders", "t", "-", node="b", text="x\ny\n")[1].split()
    check("append prints ids", ids == sorted(ids) and len(more) == 2 and int(more[0]) > ids[-1], more)
    check("count on another node", eventually(lambda: run("journal", "count", "orders", node="c")[1] == "5\n"))
    status, out, _ = run("journal", "process", "orders", "--", "sh", "-c", f"cat; echo ok {ids[1]}; exit 4", node="c")
    lines = [json.loads(x) for x in out.splitlines()]
    check("process gives JSON lines", status == 4 and [x["id"] for x in lines][:3] == ids, out)
    check("ok ID counts whatever the exit", run("journal", "count", "orders", node="c")[1] == "3\n")
    status = run("journal", "process", "orders", "--", "false", node="c")[0]
    check("failure moves nothing", status == 1 and run("journal", "count", "orders", node="c")[1] == "3\n")
    status = run("journal", "process", "orders", "--", "sh", "-c", f"cat > /dev/null; echo failed {more[1]}", node="c")[0]
    check("failed ID: again from there", status == 1 and run("journal", "count", "orders", node="c")[1] == "1\n")
    check("success moves all", run("journal", "process", "orders", "--", "true", node="c")[0] == 0
          and run("journal", "count", "orders", node="c")[1] == "0\n")
    check("a bad name", run("journal", "append", "A b", "t", "m")[0] == 1)


def jobs(c):
    status, out, _ = run("job", "add", "quick", "--every", "500ms", "--runner", "echo", "--param", "word=last")
    check("job add", status == 0 and out.startswith("quick: next "), out)

    def ran():
        runs = json.loads(run("job", "history", "quick", "--json")[1])
        return any(r["outcome"] == "success" and r["message"] == "last" and r["node"] == "b" for r in runs)
    check("the command ran on the node that has it", eventually(ran))
    check("stale jobs", json.loads(run("job", "list", "--stale", "--json", node="a")[1])["as_of"]["age_ms"] >= 0)
    check("a stale history", "as of entry" in run("job", "history", "quick", "--stale", node="a")[1])
    check("job list", [j["id"] for j in json.loads(run("job", "list", "--json")[1])] == ["quick"])
    check("job remove", run("job", "remove", "quick")[0] == 0 and run("job", "show", "quick")[0] == 1)
    c.must("a", "job", "add", "slow", "--every", "300ms", "--runner", "long")
    # One who has just come has no vote yet, and without it the others would need none either.
    voters = lambda: [m["role"] for m in json.loads(run("cluster", "voters", "--json")[1])].count("voter")
    check("all three vote", eventually(lambda: voters() == 3))
    check("a long run begins", eventually(lambda: (c.folder / "long").exists() and (c.folder / "long").read_text().strip()))
    pid = int((c.folder / "long").read_text())
    c.nodes["b"].kill()
    c.nodes["b"].wait()
    check("the command dies with a killed node", eventually(lambda: not alive(pid)))
    c.must("a", "job", "remove", "slow")


def timeouts(c):
    """The CLI waits only a second longer than its timeout for the node to name the cause."""
    status, _, errors = run("members", "--wait", "4", "--timeout", "300ms")
    check("members --wait runs out, and says how many there are", status == 5 and "3 of 4 members are alive" in errors, errors)
    c.kill("b")
    c.nodes["c"].send_signal(signal.SIGTERM)
    check("SIGTERM stops a node with 0", c.nodes["c"].wait(15) == 0)
    # Until the loss is noticed an append is sent, and its outcome is then honestly unknown.
    check("the loss of the quorum is seen", eventually(lambda: not json.loads(run("status", "--json")[1])["quorum"]))
    status, _, errors = run("journal", "append", "orders", "t", "m", "--timeout", "2s")  # The session expires meanwhile.
    check("no quorum", status == 4, f"{status} {errors}")
    check("count needs none", run("journal", "count", "orders")[0] == 0)
    check("nor does a stale read", run("lock", "list", "--stale")[0] == 0 and run("job", "list", "--stale")[0] == 0)
    status, _, errors = run("lock", "list", "--max-age", "1ms")
    check("whose age has a bound", status == 1 and "ms old" in errors, f"{status} {errors}")
    check("as a count's has", run("journal", "count", "orders", "--max-age", "1ms")[0] == 1)
    check("lock exec without quorum", run("lock", "exec", "x", "--timeout", "300ms", "--", "true")[0] == 104)


def main():
    with workspace("coterie-cli-") as folder:
        folder = pathlib.Path(folder)
        os.environ["XDG_RUNTIME_DIR"] = str(folder)
        if not TIMING:
            usage()
            nobody()
            codes_without_a_node(folder)
            gossip_only(folder / "gossip")
        c = started(folder)
        try:
            if TIMING:
                c.all_ready()
                lost_locks(c)
                c.wait(3)
                return timeouts(c)
            membership()
            tags(c)
            maintenance(c)
            removed(c)
            locks(c)
            shared_locks(c)
            codes()
            journals(c)
            jobs(c)
        finally:
            c.end()


if __name__ == "__main__":
    main()
    finish()
