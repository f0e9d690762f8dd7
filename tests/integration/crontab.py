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
from nodes import COTERIE, check, cluster, eventually, finish, same, workspace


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
    shell = {"command": ["/bin/sh", "-c", 'eval "$COTERIE_COMMAND"'], "directory": "~"}
    # Configuration files have these names, so a change here makes every import ask for new runners.
    same("each line has its runner", runner["runner"], {
        "cron-backup-f3e91709f06f5ed5": {**shell, "env": {"COTERIE_COMMAND": "/usr/local/bin/backup --full"}},
        "cron-x-0561374e75d21135": {**shell, "env": {"COTERIE_COMMAND": "x"}}})
    seen = json.loads(imported(file, "--dry-run", "--json", "--zone", "europe/berlin", "--runner", "old.tab")[1])
    check("--zone wins", [j["zone"] for j in seen["jobs"]] == ["Europe/Berlin", "UTC"] and seen["zone"] == "Europe/Berlin", seen)
    check("JSON has it all", [j["line"] for j in seen["jobs"]] == [2, 4] and seen["jobs"][0]["command"] == "/usr/local/bin/backup --full"
          and seen["jobs"][0]["result"] is None and seen["problems"] == [] and [n["line"] for n in seen["notes"]] == [3], seen)
    check("a runner's name with a dot", tomllib.loads(seen["settings"])["runner"].keys() == {"old.tab" + name[4:] for name in runner["runner"]},
          seen["settings"])
    file.write_text("MAILTO=joe\n@daily a\n@daily a\n@reboot b\n0 0 1 * 5 c\nCRON_TZ=Europe/Atlantis\n@daily d\n")
    status, out, errors = imported(file, "--dry-run")
    check("each line with something to say is named", status == 1 and "1 job: none added;" in out
          and [line.split(": ")[2] for line in errors.splitlines()] == ["line 1", "line 3", "line 6", "line 4", "line 5", "line 7"], errors)
    status, out, errors = imported(file)
    check("with such lines nothing is added, and no node is asked", status == 1 and out == "" and "nothing was added" in errors, (out, errors))
    check("a system's crontab", "cron-www-data-x-" in imported("-", "--system", "--dry-run", text="@daily www-data x\n")[1])
    for known in [f for f in pathlib.Path("/etc/cron.d").glob("*") if f.is_file() and "root" in f.read_text()][:1]:
        check("one in its place is known", '\nuser = "root"\n' in imported(known, "--dry-run", "--skip-problems")[1])
    for words, said in {(folder / "none",): "No such file", (folder,): "is a directory", (file, "--zone", "Europe/Atlantis"): "--zone",
                        (file, "--dry-run", "--runner"): "--runner"}.items():
        status, _, errors = imported(*words)
        check(f"wrong usage: {said}", status == 2 and said in errors, errors)
    check("a zone that is none", "Atlantis" in imported(file, TZ="Atlantis")[2])
    status, _, errors = imported("-", "--dry-run", text="# much\n" * 200_000)
    check("more than 1 MiB", status == 2 and "more than 1 MiB" in errors, errors)
    check("no jobs", imported("-", text="# nothing\n") == (0, "standard input has no jobs\n", ""))


def runners_of(text: str, *words: str) -> tuple[list[str], dict[str, dict[str, object]]]:
    """Returns the runner of each job, and the printed runners."""
    seen = json.loads(imported("-", "--dry-run", "--json", *words, text=text)[1])
    return [job["runner"] for job in seen["jobs"]], tomllib.loads(seen["settings"]).get("runner", {})


def printed_runners() -> None:
    names, runners = runners_of("@daily a x\n@daily b x\n@daily a x y\n@daily a x%y\nA=1\n@daily a x\nA=2\n@daily a x\n"
                                "SHELL=/bin/bash\n@daily a x\n@hourly a x\n", "--system")
    check("lines share a runner only if they execute the same", len(set(names)) == len(runners) == 7 and names[6] == names[7], names)
    runner, = runners_of("PASSWORD=secret\n@daily login secret%secret\n")[1].values()
    check("the command, its variables and its input stay out of the process list", "secret" not in str(runner["command"]), runner)
    out = imported("-", "--dry-run", text=f"A={ODD}\n@daily : {ODD}\n")[1]
    check("the runners have no control characters", out.replace("\n", "").isprintable(), out)
    status, out, errors = imported("-", "--dry-run", "--runner", "r" * 250, text="@daily x\n")
    check("no runner is printed that a node would refuse", status == 1 and "[runner" not in out and "255 bytes" in errors, (out, errors))


ODD = "a\"b'''\\n\\u0041\t\x1b[31m\x7f\x9b ä😀 ]#$x`y`"
TAB = """\
OUT = "FOLDER/it's out"
* * * * * echo "$OUT" $(date +\\%Y) $COTERIE_JOB > "$OUT/words"
* * * * * cat > "$OUT/input"%Joe,%%It's 100 \\% done
* * * * * pwd > "$OUT/home"
TEXT=ODD
* * * * * (printenv TEXT; cat) > "$OUT/odd"%ODD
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
        runner, = runners_of(f"APP=/srv/{app}\n@yearly $APP/backup\n")[0]
        shown = door(c.folder / "a/api.sock")("GET", f"jobs/{job}").body
        same(f"the job of {app} has its own runner, and no parameters", (shown["runner"], shown["params"]), (runner, {}))


def replacing(c: cluster) -> None:
    """The first job has its command in a parameter, as version 1.3.0 imported it."""
    def run(*more: str) -> tuple[int, list[str], str]:
        status, out, errors = c.run("a", "job", "import", "-", "--json", "--skip-problems", *more, text=text)
        return status, [job["result"] for job in json.loads(out)["jobs"]], errors

    def jobs() -> dict[str, str]:
        return {job["id"]: job["runner"] for job in c.json("a", "job", "list")}

    c.must("a", "job", "import", "-", text="@yearly y\n")
    text = "@yearly x\nA=1\n@yearly y\n61 * * * * z\n"
    planned = json.loads(imported("-", "--dry-run", "--json", text=text)[1])
    c.must("a", "job", "add", planned["jobs"][0]["id"], "--cron", "@yearly", "--runner", "cron", "--param", "command=x")
    before, got = jobs(), run()
    check("other definitions are kept until --replace", got[:2] == (1, ["kept", "kept"]) and "in a parameter" in got[2]
          and "other variables" in got[2], got)
    got = run("--replace")
    check("and until a node has their runners", got[:2] == (1, ["kept", "kept"]) and "reload that node" in got[2]
          and all(job["runner"] in got[2] for job in planned["jobs"]), got)
    same("that leaves the jobs as they were", jobs(), before)
    tables = planned["settings"].split("\n\n")[1:]
    for table, wanted in zip(tables, [(1, ["replaced", "kept"]), (0, ["unchanged", "replaced"])], strict=True):
        c.config.write_text(f"{c.config.read_text()}{table}\n")
        c.signal("a", signal.SIGHUP)
        same("a job is replaced once its runner is there", eventually(lambda: run("--replace")[:2], lambda seen: "replaced" in seen[1]), wanted)
    same("no probe remains", jobs(), before | {job["id"]: job["runner"] for job in planned["jobs"]})
    text = "@yearly absent\n"
    same("a job that keeps its runner needs no node with it", [run()[:2], run("--replace", "--zone", "Pacific/Chatham")[:2]],
         [(0, ["added"]), (0, ["replaced"])])


def on_a_node(folder):
    out = folder / "it's out"
    out.mkdir()
    c = cluster(folder, "a", folder / "node.toml")
    c.config.write_text("")
    c.start("a", "--bootstrap", "single")
    try:
        check("a node", eventually(lambda: c.run("a", "status", "--ready")[0] == 0))
        tab, own = folder / "tab", f'* * * * * {getpass.getuser()} id -un > "{out}/user"\n'
        tab.write_text(TAB.replace("ODD", ODD).replace("FOLDER", str(folder)))
        made = c.json("a", "job", "import", tab)
        check("jobs are made", made and [j["result"] for j in made["jobs"]] == ["added"] * 5, made)
        of_system = json.loads(c.run("a", "job", "import", "-", "--system", "--json", text=own)[1])
        c.config.write_text(made["settings"] + of_system["settings"])
        c.signal("a", signal.SIGHUP)
        again = c.run("a", "job", "import", tab)
        check("once more changes nothing", again[0] == 0 and "5 jobs: 5 unchanged;" in again[1], again)
        ids = [j["id"] for j in made["jobs"]]
        check("the jobs are there", set(ids) < {j["id"] for j in c.json("a", "job", "list")}, ids)
        replacing(c)
        two_crontabs(c)

        wanted = {"words": f"{out} ", "input": "Joe,\n\nIt's 100 % done\n", "home": os.environ["HOME"] + "\n", "bash": f"{folder}\n",
                  "user": getpass.getuser() + "\n", "odd": f"{ODD}\n{ODD}\n"}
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
    printed_runners()
    (pathlib.Path(name) / "node").mkdir()
    on_a_node(pathlib.Path(name) / "node")
finish()
