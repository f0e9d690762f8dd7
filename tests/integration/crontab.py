#!/usr/bin/env python3
"""`coterie job import`: what it says of crontabs without a node, and that jobs run on one as they did with cron.

usage: COTERIE=path/to/coterie crontab.py
"""

import datetime
import getpass
import json
import os
import pathlib
import signal
import subprocess
import time
import tomllib

from api import door
from nodes import COTERIE, check, cluster, eventually, finish, workspace


def imported(*words, text=None, **environment):
    """Exit status, output, errors; of no node."""
    done = subprocess.run([COTERIE, "job", "import", *map(str, words)], input=text, capture_output=True, text=True, timeout=60,
                          env={**os.environ, **environment})
    return done.returncode, done.stdout, done.stderr


def without_a_node(folder):
    done = subprocess.run([COTERIE, "job", "next", "30 2 29 2 *", "--count", "3", "--json"], capture_output=True, text=True, timeout=60)
    check("job next accepts five fields", done.returncode == 0 and [t[4:19] for t in json.loads(done.stdout)] == ["-02-29T02:30:00"] * 3, done)
    check("and does not warn", done.stderr == "", done)
    done = subprocess.run([COTERIE, "job", "next", "0 0 9 ? * 1-5", "--json"], capture_output=True, text=True, timeout=60)
    check("job next warns of numbered weekdays", done.returncode == 0 and json.loads(done.stdout) and "means SUN-THU" in done.stderr, done)
    file = folder / "tab"
    file.write_bytes(b"\xef\xbb\xbf# t\xe4glich\r\n30 2 * * 0\t/usr/local/bin/backup --full\r\nCRON_TZ=UTC\r\n@hourly x")
    status, out, errors = imported(file, "--dry-run", TZ="Asia/Tokyo")
    check("a file with a mark, CRLF, Latin-1 and no end", status == 0 and errors.count("\n") == 1
          and "line 3: schedules below CRON_TZ" in errors and "0 30 2 ? * SUN Asia/Tokyo" in out
          and "0 0 * * * ?  " in out and "2 jobs: none added; times are those of Asia/Tokyo (TZ)" in out, (out, errors))
    runner = tomllib.loads(out[out.index("[runner"):])
    check("the runner that it needs", runner == {"runner": {"cron": {
        "command": ["sh", "-c", 'eval "$COTERIE_PARAM_command"'], "directory": "~"}}}, runner)
    check("and what that means", "Anyone who can add jobs" in out, out)
    seen = json.loads(imported(file, "--dry-run", "--json", "--zone", "europe/berlin", "--runner", "old.tab")[1])
    check("--zone wins", [j["zone"] for j in seen["jobs"]] == ["Europe/Berlin", "UTC"] and seen["zone"] == "Europe/Berlin", seen)
    check("JSON has it all", [j["line"] for j in seen["jobs"]] == [2, 4] and seen["jobs"][0]["command"] == "/usr/local/bin/backup --full"
          and seen["jobs"][0]["result"] is None and seen["problems"] == [] and [n["line"] for n in seen["notes"]] == [3], seen)
    check("a runner's name with a dot", tomllib.loads(seen["settings"])["runner"].keys() == {"old.tab"}, seen["settings"])
    file.write_text("MAILTO=joe\n@daily a\n@daily a\n@reboot b\n0 0 1 * 5 c\nCRON_TZ=Europe/Atlantis\n@daily d\n")
    status, out, errors = imported(file, "--dry-run")
    check("each line with something to say is named", status == 1 and "1 job: none added;" in out
          and [line.split(": ")[2] for line in errors.splitlines()] == ["line 1", "line 3", "line 6", "line 4", "line 5", "line 7"], errors)
    status, out, errors = imported(file)
    check("with such lines nothing is added, and no node is asked", status == 1 and out == "" and "nothing was added" in errors, (out, errors))
    check("a system's crontab", "cron-www-data  " in imported("-", "--system", "--dry-run", text="@daily www-data x\n")[1])
    for known in [f for f in pathlib.Path("/etc/cron.d").glob("*") if f.is_file() and "root" in f.read_text()][:1]:
        check("one in its place is known", "[runner.cron-root]\n" in imported(known, "--dry-run", "--skip-problems")[1])
    for words, said in {(folder / "none",): "No such file", (folder,): "is a directory", (file, "--zone", "Europe/Atlantis"): "--zone",
                        (file, "--dry-run", "--runner"): "--runner"}.items():
        status, _, errors = imported(*words)
        check(f"wrong usage: {said}", status == 2 and said in errors, errors)
    check("a zone that is none", "Atlantis" in imported(file, TZ="Atlantis")[2])
    status, _, errors = imported("-", "--dry-run", text="# much\n" * 200_000)
    check("more than 1 MiB", status == 2 and "more than 1 MiB" in errors, errors)
    check("no jobs", imported("-", text="# nothing\n") == (0, "standard input has no jobs\n", ""))


TAB = """\
OUT = "FOLDER/it's out"
* * * * * echo "$OUT" $(date +\\%Y) $COTERIE_JOB > "$OUT/words"
* * * * * cat > "$OUT/input"%Joe,%%It's 100 \\% done
* * * * * pwd > "$OUT/home"
SHELL=/bin/bash
HOME=FOLDER
* * * * * [[ $SHELL = /bin/bash ]] && pwd > "$OUT/bash"
"""


def two_crontabs(c):
    def run(app, *more, extra=""):
        status, out, errors = c.run("a", "job", "import", "-", "--json", *more, text=f"APP=/srv/{app}\n@yearly $APP/backup\n{extra}")
        return status, json.loads(out), errors

    def results(got):
        return got[0], [job["result"] for job in got[1]["jobs"]], [problem["line"] for problem in got[1]["problems"]]

    first = run("staging")[1]["jobs"][0]["id"]
    got = run("production", extra="@yearly report\n")
    check("a line with other variables fails the import, and the others are added", results(got) == (1, ["kept", "added"], [2]), got)
    check("the error names the way to keep both", "--id-prefix" in json.loads(got[2].splitlines()[-1])["message"], got[2])
    got = run("staging", "--runner", "other")
    check("another runner fails it too", results(got) == (1, ["kept"], [2]) and "differs in --runner" in got[2], got)
    got = run("staging", "--zone", "Pacific/Chatham")
    check("and so does another time zone", results(got) == (1, ["kept"], [2]) and "differs in --zone" in got[2], got)
    got = run("production", "--id-prefix", "production.")
    check("an id prefix imports both", results(got) == (0, ["added"], []), got)
    for job, app in ((first, "staging"), ("production." + first, "production")):
        command = door(c.folder / "a/api.sock")("GET", f"jobs/{job}").body["params"]["command"]
        check(f"the job of {app} has its own variables", f"/srv/{app}" in command, command)


def on_a_node(folder):
    out = folder / "it's out"
    out.mkdir()
    c = cluster(folder, "a", folder / "node.toml")
    c.config.write_text("")
    c.start("a", "--bootstrap", "single")
    try:
        check("a node", eventually(lambda: c.run("a", "status", "--ready")[0] == 0))
        tab, own = folder / "tab", f'* * * * * {getpass.getuser()} id -un > "{out}/user"\n'
        tab.write_text(TAB.replace("FOLDER", str(folder)))
        made = c.json("a", "job", "import", tab)
        check("jobs are made", made and [j["result"] for j in made["jobs"]] == ["added"] * 4, made)
        of_system = json.loads(c.run("a", "job", "import", "-", "--system", "--json", text=own)[1])
        c.config.write_text(made["settings"] + of_system["settings"])
        c.signal("a", signal.SIGHUP)
        again = c.run("a", "job", "import", tab)
        check("once more changes nothing", again[0] == 0 and "4 jobs: 4 unchanged;" in again[1], again)
        ids = [j["id"] for j in made["jobs"]]
        check("the jobs are there", set(ids) < {j["id"] for j in c.json("a", "job", "list")}, ids)
        changed = folder / "changed"
        changed.write_text("@yearly x\n")
        c.must("a", "job", "import", changed)
        changed.write_text("A=1\n@yearly x\n61 * * * * y\n")
        seen = [c.run("a", "job", "import", changed, *more) for more in ((), ("--skip-problems",), ("--skip-problems", "--replace"))]
        check("another setting is kept until --replace", [s[0] for s in seen] == [1, 1, 0] and "1 kept with other settings" in seen[1][1]
              and "1 replaced" in seen[2][1], seen)
        two_crontabs(c)

        wanted = {"words": f"{out} ", "input": "Joe,\n\nIt's 100 % done\n", "home": os.environ["HOME"] + "\n", "bash": f"{folder}\n",
                  "user": getpass.getuser() + "\n"}
        read = lambda name: (out / name).read_text() if (out / name).exists() else ""
        for job in (j["id"] for j in made["jobs"] + of_system["jobs"]):
            shown = eventually(lambda: c.json("a", "job", "show", job), lambda shown: shown["owner"])
            check(f"{job} is due within a minute", datetime.datetime.fromisoformat(shown["next"]).timestamp() <= time.time() + 60, shown)
            c.must("a", "job", "run", job)
        for name, text in wanted.items():
            check(f"the commands ran as with cron: {name}", eventually(lambda: read(name), lambda seen: seen.startswith(text)))
        check("and knew their jobs", eventually(lambda: read("words"), lambda seen: seen.endswith(f" {ids[0]}\n")))
        check("with success", eventually(lambda: "success" in [r["outcome"] for r in c.json("a", "job", "history", ids[1])]))
        added = c.run("a", "job", "add", "weekly", "--runner", "r", "--cron", "0 0 9 ? * 2")
        check("job add warns of numbered weekdays", added[0] == 0 and "means MON" in added[2], added)
    finally:
        c.end()


with workspace("coterie-crontab-") as name:
    without_a_node(pathlib.Path(name))
    (pathlib.Path(name) / "node").mkdir()
    on_a_node(pathlib.Path(name) / "node")
finish()
