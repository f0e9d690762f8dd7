#!/usr/bin/env python3
"""What operators ask of a node and its machine: `coterie config`, `doctor` and `debug`, and the log as JSON; with a node, beside
one that hangs, and without.

usage: COTERIE=path/to/coterie operating.py [--timing]
"""

import concurrent.futures
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import tarfile
import time

from nodes import COTERIE, TIMING, check, cluster, eventually, finish, workspace
from ports import free_ports

NOBODY = 65534


def command(*words, **more):
    """Exit status, output, errors; of no node unless the words name one."""
    done = subprocess.run([COTERIE, *map(str, words)], capture_output=True, text=True, timeout=60, **more)
    return done.returncode, done.stdout, done.stderr


def settings(*words):
    status, out, errors = command("config", "--json", *words)
    return {s["name"]: s for s in json.loads(out)} if status == 0 else errors


def doctor(*words, **more):
    """Exit status, findings by the name of their check (the last of each), and all of them."""
    status, out, errors = command("doctor", "--json", *words, **more)
    found = json.loads(out) if out else [{"check": "none", "result": errors, "value": "", "remedy": None}]
    return status, {f["check"]: f for f in found}, found


def result(found, name):
    return found.get(name, {}).get("result")


# ---- config ---------------------------------------------------------------------------------------------------------


def config(folder):
    file = folder / "node.toml"
    file.write_bytes(b"\xef\xbb\xbfbind = \"127.0.0.1:7411\"\r\nbootstrap = \"single\"\r\ndata = \"~/node\"\r\nsession_ttl = \"90s\"\r\n"
                     b"[runner.backup]\r\ncommand = [\"/bin/backup\", \"--full\"]\r\nenv = {TOKEN = \"hunter2\"}\r\n")
    seen = settings("--config", file, "--name", "x", "--tag", "zone=a")
    place = {k: (seen[k]["value"], seen[k]["from"]) for k in ("bind", "name", "session-ttl", "cluster", "tag", "advertise")}
    check("each setting has its value and its source", place == {
        "bind": ("127.0.0.1:7411", f"{file}:1"), "name": ("x", "option"), "session-ttl": ("90s", f"{file}:4"),
        "cluster": ("default", "default"), "tag": ({"zone": "a"}, "option"), "advertise": ("127.0.0.1:7411", "default")}, place)
    check("~ is the user's directory", seen["data"]["value"] == os.path.expanduser("~/node"), seen["data"])
    backup = seen["runner.backup"]
    check("a runner's variables are named, not told", backup["value"]["env"] == ["TOKEN"] and backup["from"] == f"{file}:5", backup)
    status, out, _ = command("config", "--config", file)
    check("people get a table, without secrets", status == 0 and re.search(rf"^bind +127.0.0.1:7411 +{file}:1$", out, re.M)
          and "hunter2" not in out, out)
    switches = [settings("--config", file, "--rejoin" + word)["rejoin"]["value"] for word in ("", "=1", "=5EDF", "=0", "=No", "=false")]
    check("--rejoin is a switch, or names a cluster", switches == [True] * 3 + [False] * 3, switches)
    check("by enough digits", "first 4 digits" in settings("--config", file, "--rejoin=5e"))
    check("the option wins", settings("--config", file, "--bind", "127.0.0.1:7412")["bind"]["from"] == "option")
    for text, said in {'seds = ["a"]': "line 1: seds is not a known setting: did you mean seeds?", 'log-format = "xml"': "log-format must be text or json",
                       'data = "x"\nmax-voters = 4': "line 2: max-voters must be 1, 3, 5 or 7, not 4",
                       'bind = "127.0.0.1:x"\ndata = "x"': "line 1: bind: address '127.0.0.1:x': the port is not",
                       'bootstrap = "single"\ndata = "x"\nbind = "0.0.0.0"': "without encryption", 'data = "x"': "no seeds",
                       '[runner.x]\ncommand = ["true"]\ndirectory = "srv"': "line 3: runner.x.directory must begin with / or ~/",
                       'job-places = 0': "line 1: job-places must be 1 to 1000, not 0", 'bootstrap = "single"\ndata = "x"\nkey = "/no/key"': "/no/key",
                       'bootstrap = "single"': "needs a data directory"}.items():
        file.write_text(text + "\n")
        shown, ran = command("config", "--config", file), command("run", "--config", file, "--log", "error", cwd=folder)
        check(f"{text.splitlines()[-1]}: config says what run says", shown == ran and shown[0] != 0 and said in shown[2], (shown, ran))


# ---- doctor without a node ------------------------------------------------------------------------------------------


def doctor_with_one_stalled_sync(folder):
    source = "#include <unistd.h>\nint fdatasync(int fd) { static int calls; if (calls++ == 0) sleep(1); return fsync(fd); }"
    subprocess.run(["c++", "-shared", "-fPIC", "-xc++", "-", "-o", folder / "stall.so"], input=source, text=True, check=True)
    environment = os.environ | {"LD_PRELOAD": str(folder / "stall.so"), "ASAN_OPTIONS": "verify_asan_link_order=0"}
    value = doctor("--data", folder / "data", "--bind", "127.0.0.1:0", env=environment)[1]["disk speed"]["value"]
    median, longest = map(float, re.findall(r"([\d.]+) ms", value))
    check("one stalled sync is reported as the maximum, and not as the median", longest >= 1000 and median < longest, value)


def doctor_alone(folder):
    data, (port, http) = folder / "data", free_ports(2)
    words = ["--data", data, "--bind", f"127.0.0.1:{port}", "--bootstrap", "single"]
    began = time.monotonic()
    status, found, all_of_them = doctor(*words)
    check("nothing is wrong", status == 0 and not [f for f in all_of_them if f["result"] == "wrong"], all_of_them)
    print(f"doctor took {time.monotonic() - began:.1f} s")
    check("the checks are there", {"settings", "data directory", "file system", "disk space", "disk speed", "disk sync", "clock", "open files",
                                   "threads", "memory", "port", "advertised address"} <= set(found), sorted(found))
    check("each has a value, and a remedy unless it is ok", all(f["value"] and (f["remedy"] is None) == (f["result"] == "ok") for f in all_of_them),
          all_of_them)
    check("a measured time", re.match(r"\d+\.\d\d ms for a synced write", found["disk speed"]["value"]), found["disk speed"])
    check("nothing was made", not data.exists() and not list(folder.glob(".coterie*")), list(folder.iterdir()))
    status, out, _ = command("doctor", *words)
    check("people get one line a check, and a summary", status == 0 and len(out.split("\n\nSummary: ")[0].splitlines()) == len(all_of_them), out)

    for kind, name in ((socket.SOCK_STREAM, "TCP"), (socket.SOCK_DGRAM, "UDP")):
        with socket.socket(socket.AF_INET, kind) as taken:
            taken.bind(("127.0.0.1", port))
            if kind == socket.SOCK_STREAM:
                taken.listen()
            status, _, found = doctor(*words)
            wrong = [f for f in found if f["result"] == "wrong"]
            check(f"a taken {name} port, and by whom", status == 1 and [f["check"] for f in wrong] == ["port"] and name in wrong[0]["value"]
                  and f"pid {os.getpid()}" in wrong[0]["value"] and "--bind" in wrong[0]["remedy"], wrong)
    with socket.create_server(("127.0.0.1", http)):
        check("also that of --http", result(doctor(*words, "--http", f"127.0.0.1:{http}")[1], "http port") == "wrong")

    status, found, _ = doctor("--data", "x", "--bind", "127.0.0.1:70000")
    check("wrong settings are a finding", status == 1 and "port is not" in found["settings"]["value"], found)
    (folder / "bad.toml").write_text("a = 1\n")
    status, found, _ = doctor("--config", folder / "bad.toml")
    check("as is a file that can't be used; the rest is looked at", status == 1 and "a is not a known setting" in found["settings"]["value"]
          and "clock" in found, found)
    secret = folder / "secret.toml"
    secret.write_text('data = "%s"\n[runner.x]\ncommand = ["true"]\nenv = {TOKEN = "hunter2"}\n' % data)
    secret.chmod(0o644)
    found = doctor("--config", secret)[1]
    check("a file with variables that all can read", result(found, "settings file") == "warning" and "chmod" in found["settings file"]["remedy"], found)
    secret.chmod(0o600)
    check("and one that is the user's alone", result(doctor("--config", secret)[1], "settings file") == "ok")
    found = doctor("--data", data, "--bind", "127.0.0.1:0", "--seeds", "192.0.2.1", "--timeout", "100ms")[1]
    check("loopback, and seeds elsewhere", result(found, "advertised address") == "wrong", found)


def directories(folder):
    words = ["--bind", "127.0.0.1:0", "--bootstrap", "single", "--data"]
    as_user = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {}
    closed = folder / "closed"
    closed.mkdir()
    if as_user:
        folder.parent.chmod(0o711)
        folder.chmod(0o711)
        os.chown(closed, NOBODY, NOBODY)
    closed.chmod(0o500)
    status, found, _ = doctor(*words, closed, **as_user)
    check("a directory that can only be read", status == 1 and "can't write" in found["data directory"]["value"], found["data directory"])
    status, found, _ = doctor(*words, closed / "below", **as_user)
    check("one that can't be made", status == 1 and "can't be created" in found["data directory"]["value"], found["data directory"])
    closed.chmod(0o755)
    found = doctor(*words, closed, **as_user)[1]
    check("one that others can look into", result(found, "data directory") == "warning" and "chmod 700" in found["data directory"]["remedy"], found)
    (folder / "file").write_text("")
    check("a file", result(doctor(*words, folder / "file")[1], "data directory") == "wrong")
    (folder / "photos").mkdir(mode=0o700)
    (folder / "photos" / "a.jpg").write_text("x")
    check("a directory of something else", result(doctor(*words, folder / "photos")[1], "stored data") == "warning")
    if pathlib.Path("/dev/shm").is_dir():
        found = doctor(*words, "/dev/shm/coterie-none")[1]
        check("a file system in memory", result(found, "file system") == "warning" and "tmpfs" in found["file system"]["value"], found["file system"])


def seeds(folder):
    free, stranger, silent = free_ports(3)
    with socket.create_server(("127.0.0.1", stranger)) as other, socket.create_server(("127.0.0.1", silent)):
        def answer():
            connection, _ = other.accept()
            with connection:
                connection.sendall(b"220 mail.example.org ESMTP ready, and more\r\n")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(answer)
            began = time.monotonic()
            _, _, found = doctor("--data", folder / "s", "--bind", "127.0.0.1:0", "--timeout", "1s", "--seeds",
                                 ",".join([f"127.0.0.1:{p}" for p in (free, stranger, silent)] + ["no-such-host.invalid"]))
    took = time.monotonic() - began
    of = {f["value"].split()[0]: f for f in found if f["check"] == "seed"}
    check("a seed that is not there", of[f"127.0.0.1:{free}"]["result"] == "warning" and "refused" in of[f"127.0.0.1:{free}"]["value"], of)
    check("one that is something else", of[f"127.0.0.1:{stranger}"]["result"] == "wrong" and "not a coterie node" in of[f"127.0.0.1:{stranger}"]["value"], of)
    check("one that says nothing", of[f"127.0.0.1:{silent}"]["result"] == "wrong" and "does not respond" in of[f"127.0.0.1:{silent}"]["value"], of)
    check("a name without an address", of["no-such-host.invalid:7400"]["result"] in ("wrong",), of)
    check("a list without this node", next(f for f in found if f["check"] == "seed list")["result"] == "warning", found)
    check("and all that in time", took < 8, took)


# ---- beside a node --------------------------------------------------------------------------------------------------


def packed(file):
    with tarfile.open(file) as archive:
        return {m.name.split("/", 1)[1]: archive.extractfile(m).read().decode() for m in archive if m.isfile()}


def beside_nodes(folder):
    (folder / "a.toml").write_text('log-format = "json"\n[runner.say]\ncommand = ["sh", "-c", "echo said-$COTERIE_PARAM_word-$TOKEN", "arg-secret"]\n'
                                   'env = {TOKEN = "env-secret"}\n')
    c = cluster(folder, "ab")
    c.start("a", "--config", str(folder / "a.toml"))
    c.start("b")
    try:
        check("two nodes", c.wait(2))
        check("both are ready", eventually(lambda: [c.run(n, "status", "--ready")[0] for n in "ab"] == [0, 0]))
        home = folder / "a"
        shown = json.loads(c.run("a", "config", "--json")[1])
        check("config tells what the node runs with", {s["name"]: s["from"] for s in shown}["log-format"] == f"{folder}/a.toml:1", shown)
        before = sorted(p.name for p in home.iterdir())
        status, out, errors = c.run("a", "doctor", "--json")
        found = json.loads(out)
        check("beside its node nothing is wrong", status == 0, [f for f in found if f["result"] == "wrong"] or errors)
        check("it answers", {f["check"]: f["value"] for f in found}["node"] == "a is active and ready", found)
        check("the ports are its own", [f["value"].split(": ")[1] for f in found if f["check"] == "port"] == ["a listens"] * 2, found)
        check("the seeds are known", sorted(f["value"].split(" ", 1)[1][:9] for f in found if f["check"] == "seed") == ["is b, ver", "is this n"], found)
        check("the clock was not set", {f["check"]: f["result"] for f in found}["clock steps"] == "ok")
        check("its directory is as it was", sorted(p.name for p in home.iterdir()) == before)
        at_b = f"127.0.0.1:{c.ports['b']}"
        port = free_ports(1)[0]
        status, found, _ = doctor("--cluster", "other", "--seeds", f"{at_b},127.0.0.1:{port}", "--bind", f"127.0.0.1:{port}", "--data", folder / "d")
        check("a seed of another cluster", status == 1 and any("is b of the cluster default, not other" in f["value"] for f in _), _)
        status, found, _ = doctor("--name", "b", "--seeds", at_b, "--bind", f"127.0.0.1:{port}", "--data", folder / "d")
        check("a second node of one name", status == 1 and any("is called b like this node" in f["value"] for f in _), _)
        log_as_json(c)
        archive(c, folder)
    finally:
        c.end()


def lines_of(c, name):
    return (c.folder / f"{name}.log").read_text().splitlines()


def log_as_json(c):
    c.must("a", "job", "add", "j", "--every", "100ms", "--runner", "say", "--param", "word=param-secret")
    said = lambda: [m for line in lines_of(c, "a") if (m := json.loads(line))["message"].startswith("said-")]
    check("what runners print is in the log, a document a line", eventually(said) and said()[0]["fields"] == {"job": "j"}, lines_of(c, "a")[-3:])
    documents = [json.loads(line) for line in lines_of(c, "a")]
    check("every line has time, level, node and message", all({"time", "level", "node", "message"} <= set(d) and d["node"] == "a" for d in documents))
    began = next(d for d in documents if d["message"].startswith("node a "))
    check("what programs want is in fields", began["fields"]["address"] == f"127.0.0.1:{c.ports['a']}" and began["level"] == "info", began)
    check("text is the default", re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d (info|warn) ", lines_of(c, "b")[0]), lines_of(c, "b")[:1])
    taken = command("run", "--name", 'q"\n', "--log-format", "json", "--gossip-only", "--bind", f"127.0.0.1:{c.ports['a']}")
    refused = json.loads(taken[2])
    check("so is the reason why a node does not start", taken[0] == 1 and refused["level"] == "error" and refused["node"] == 'q"\n', taken)


def archive(c, folder):
    os.environ["TMPDIR"] = str(folder)  # Other tests run `coterie debug` at the same time.
    c.must("a", "lock", "exec", "some-lock", "--", "true")
    c.must("a", "journal", "append", "orders", "t", "journal-secret")
    c.must("a", "cache", "invalidate", "prices", "key-secret")
    file = folder / "a.tar.gz"
    status, out, errors = c.run("a", "debug", str(file))
    check("an archive", status == 0 and out == f"{file}\n", out + errors)
    check("for its user alone", file.stat().st_mode & 0o777 == 0o600, oct(file.stat().st_mode))
    inside = packed(file)
    check("all is in it", {"README.txt", "status.json", "members.json", "why.json", "events.jsonl", "locks.json", "jobs.json", "caches.json",
                           "settings.json", "doctor.json", "machine.txt", "threads.txt", "files.txt", "log.txt"} <= set(inside), sorted(inside))
    check("as it is", json.loads(inside["status.json"])["node"] == "a" and [j["id"] for j in json.loads(inside["jobs.json"])] == ["j"]
          and "job.finished" in inside["events.jsonl"] and "coterie-loop" in inside["threads.txt"] and "node a " in inside["log.txt"], inside)
    told = [(name, s) for name, text in inside.items() for s in ("param", "env", "arg", "journal", "key") if f"{s}-secret" in text]
    check("no secret is", not told, told)
    status, _, errors = c.run("a", "debug", str(file))
    check("it replaces no file", status == 1 and "already exists" in errors, errors)

    c.kill("b")
    eventually(lambda: any(m["name"] == "b" and m["state"] != "alive" for m in c.json("a", "members")))
    c.must("a", "debug", str(folder / "without.tar.gz"))
    why = json.loads(packed(folder / "without.tar.gz")["why.json"])
    check("it tells why a member is not well", [w["name"] for w in why] == ["b"], why)

    c.kill("a")
    status, out, errors = command("--node", folder / "a", "debug", folder / "gone.tar.gz")
    inside = packed(folder / "gone.tar.gz")
    check("of one that is gone, too", status == 0 and "no node answers" in inside["README.txt"] and "node a " in inside["log.txt"]
          and any(s["from"] == "option" for s in json.loads(inside["settings.json"])), out + errors)
    unrecorded(c, folder)
    check("no temporary file stays", not list(folder.glob("coterie-debug-*")))


def unrecorded(c: cluster, folder: pathlib.Path) -> None:
    """A node's record of its settings can be missing."""
    record = folder / "a/run/settings.json"
    c.start("a")
    check("a node records its settings", eventually(lambda: "is running" in c.run("a", "config")[1] and "say" not in record.read_text()))
    record.unlink()
    found = {f["check"]: f for f in json.loads(c.run("a", "doctor", "--json")[1])}
    check("doctor judges no settings that it does not know", "has not recorded" in found["network"]["value"]
          and not {"encryption", "port", "advertised address"} & set(found), found)
    c.kill("a")
    status, out, errors = c.run("a", "doctor")
    check("nor those of a stopped node", status == 1 and not out and "has not recorded" in errors, out + errors)
    c.must("a", "debug", str(folder / "unknown.tar.gz"))
    inside = packed(folder / "unknown.tar.gz")
    check("debug packs no default settings", "settings.json" not in inside and "files.txt" in inside, sorted(inside))


def hanging_node(folder):
    os.environ["TMPDIR"] = str(folder)
    c = cluster(folder, "a")
    try:
        c.start("a", "--bootstrap", "single")
        c.all_ready("a")
        c.signal("a", signal.SIGSTOP)
        status, out, _ = c.run("a", "--timeout", "1s", "doctor", "--json")
        check("doctor sees that a node hangs", status == 1 and "hangs" in {f["check"]: f["value"] for f in json.loads(out)}["node"], out)
        began = time.monotonic()
        status, out, errors = c.run("a", "--timeout", "1s", "debug", str(folder / "hangs.tar.gz"))
        inside = packed(folder / "hangs.tar.gz")
        check("of a node that hangs: what there is", status == 0 and "no answer within" in inside["README.txt"] and "node a " in inside["log.txt"]
              and re.search(r"coterie-loop +T ", inside["threads.txt"]), out + errors)
        check("in some seconds", time.monotonic() - began < 15, time.monotonic() - began)
        check("it leaves no temporary file", not list(folder.glob("coterie-debug-*")))
    finally:
        c.end()


def main():
    with workspace(prefix="coterie-operating-") as place:
        place = pathlib.Path(place)
        os.environ["XDG_RUNTIME_DIR"] = str(place)  # no node of this user is found
        os.environ.pop("COTERIE_NODE", None)
        for part in (seeds, hanging_node) if TIMING else (config, doctor_alone, doctor_with_one_stalled_sync, directories, beside_nodes):
            print(f"-- {part.__name__}", flush=True)
            (place / part.__name__).mkdir()
            part(place / part.__name__)
    finish()


if __name__ == "__main__":
    main()
