#!/usr/bin/env python3
"""What tools/bench_compare makes of stand-ins for the command, whose figures are known. Nothing is measured."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tools/bench_compare"

# It notes each call, and gives the next of its answers: rows, or a text that is no JSON, or an exit status.
# It starts hundreds of times, so it imports only what is built in.
STAND_IN = """#!{python} -S
import sys
name, answers = {name!r}, {answers!r}
if sys.argv[2] == "--help":
    print("Subcommands:", *answers, sep="\\n  ")
    sys.exit()
with open({calls!r}, "a+") as calls:
    calls.seek(0)
    before = sum(line.split()[:3] == [name, *sys.argv[1:3]] for line in calls)
    print(name, *sys.argv[1:], file=calls)
answer = answers[sys.argv[2]][before] if sys.argv[2] in answers else 2
if isinstance(answer, int):
    print("it went wrong", file=sys.stderr)
    sys.exit(answer)
print(answer)
"""
# This replaces tests/bench/instructions.py. It notes its options, and reads the count from the command's file.
COUNTER = """import json, os, sys
with open(os.environ["CALLS"], "a") as calls, open(sys.argv[1]) as command:
    print(*sys.argv[2:], file=calls)
    print(json.dumps({"rows": [{"what": "node, lone get", "instructions": int(command.read())}]}))
"""
results = []


def check(what, good, seen):
    results.append(good)
    print(f"ok     {what}" if good else f"failed {what}: {' '.join(str(seen).split())}")


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)
    return path


def stand_in(folder, name, **answers):
    printed = {what: [json.dumps({"rows": a}) if isinstance(a, list) else a for a in some] for what, some in answers.items()}
    return script(folder / name / "coterie", STAND_IN.format(python=sys.executable, name=name, answers=printed, calls=str(folder / "calls")))


def row(in_flight, p50=1, rate=None, p99=1):
    return {"what": "append", "in_flight": in_flight, "ops_per_s": rate, "p50_us": p50, "p99_us": p99}


def times(*values):
    return [[row(1, p50=value)] for value in values]


def compare(folder, old, new, rounds, what="append", tool=TOOL):
    """How it ended, the cells of its table, and the calls."""
    calls = folder / "calls"
    calls.write_text("")
    done = subprocess.run([sys.executable, tool, old, new, "--what", what, "--rounds", str(rounds)], capture_output=True, text=True,
                          env={**os.environ, "CALLS": str(calls), "PATH": f"{folder}/bin:{os.environ['PATH']}"})
    return done, [re.split(r"  +", line) for line in done.stdout.splitlines()[1:-1]], calls.read_text().splitlines()


def verdicts(folder):
    def of(old, new):
        return compare(folder, stand_in(folder, "old", append=old), stand_in(folder, "new", append=new), len(old))

    done, lines, calls = of([[row(1, p50=100 * n), row(64, rate=1000, p99=50)] for n in range(1, 9)],
                            [[row(1, p50=(100 + n) * n), row(64, rate=1100, p99=40)] for n in range(1, 9)])
    check("a small change is found though the machine changes much", lines[0] ==
          ["append, 1 at a time", "us, p50", "450", "470", "+4.5 %", "+1.0 % to +8.0 %", "WORSE"], done)
    check("a higher rate is better, and so is a shorter time", [(x[1], x[4], x[6]) for x in lines[1:]] ==
          [("a second", "+10.0 %", "BETTER"), ("us, p99", "-20.0 %", "BETTER")], done)
    check("what is worse is counted, and no failure", done.returncode == 0 and done.stdout.endswith("2 better, 1 worse, of 3 figures\n"), done)
    check("who begins alternates", [c.split()[0] for c in calls] == ["old", "new", "new", "old"] * 4, calls)
    for rounds, against, verdict in (7, 0, "too few rounds"), (8, 1, "within the noise"), (12, 1, "BETTER"), (12, 2, "within the noise"), \
            (20, 3, "BETTER"), (20, 4, "within the noise"):
        done, lines, _ = of(times(*[100] * rounds), times(*[900] * against, *[50] * (rounds - against)))
        check(f"{against} of {rounds} rounds disagree, {verdict}", lines[0][4] == "-50.0 %" and lines[0][6] == verdict, done)
    done, lines, _ = of(times(*[100] * 8), times(*[100] * 8))
    check("the same figures are no change", lines[0][6] == "within the noise", done)
    done, lines, _ = of([1, *times(*[100] * 10)], [*times(*[50] * 9), "no JSON", 2])
    check("rounds that fail are told and left out", done.returncode == 1 and lines[0][6] == "BETTER" and done.stderr.count("failed: ") == 3
          and "append of OLD, round 1: it ends with 1: it went wrong" in done.stderr, done)


def versions(folder):
    gets = [{"what": "gets", "threads": 2, "unit": "M/s", "value": 50}, {"what": "hits of zipf", "threads": 1, "unit": "%", "value": 68}]
    old, new = stand_in(folder, "old", append=times(1, 1)), stand_in(folder, "new", append=times(2, 2), cache=[gets])
    with tarfile.open(folder / "old.tar.xz", "w:xz") as archive:
        archive.add(old.parent, "old")
    done, lines, _ = compare(folder, folder / "old.tar.xz", new.parent, 2, "cache,append")
    check("an archive and a folder are taken, and a version may lack a benchmark", done.returncode == 0 and lines ==
          [["cache: gets, 2 at a time", "million a second", "-", "50", "-", "-", "not in both"],
           ["append, 1 at a time", "us, p50", "1", "2", "+100.0 %", "-", "too few rounds"]], done)
    if not shutil.which("git"):
        return
    repository = folder / "repository"
    tool = script(repository / "tools/bench_compare", TOOL.read_text())
    shutil.copy(TOOL.with_name("jobs"), tool.parent)
    script(folder / "bin/meson", '#!/bin/sh\necho meson "$@" >>"$CALLS"\n')
    script(folder / "bin/ninja", "#!/bin/sh\ninstall -D coterie build/tools/coterie/coterie\n")
    git = ["git", "-C", repository, "-c", "user.name=a", "-c", "user.email=a@example.org"]
    for command in old, new:
        shutil.copy(command, repository)
        for words in ["init"], ["add", "coterie"], ["commit", "-m", "a version"]:
            subprocess.run([*git, *words], capture_output=True, check=True, env={"PATH": os.environ["PATH"]})
    done, lines, calls = compare(folder, "HEAD~", "HEAD", 1, tool=tool)
    check("commits are built, with the same options", [x[2:4] for x in lines] == [["1", "2"]] and calls[0] == calls[1], (done, calls))
    done, lines, calls = compare(folder, "HEAD~", "HEAD", 1, tool=tool)
    check("and only once", [c.split()[0] for c in calls] == ["old", "new"], (done, calls))
    done, _, _ = compare(folder, "nothing", "HEAD", 1, tool=tool)
    check("what is no version is an error", done.returncode == 1 and "nothing is neither a file nor a commit" in done.stderr, done)


def instructions(folder: pathlib.Path) -> None:
    tool = script(folder / "tree/tools/bench_compare", TOOL.read_text())
    script(folder / "tree/tests/bench/instructions.py", COUNTER)
    # The old commit has no Python client, and must not be credited with that of the tree around it.
    old, new = script(folder / "tree/build/compare/old/build/coterie", "900"), script(folder / "tree/build/coterie", "600")
    client = folder / "tree/src/clients/python"
    client.mkdir(parents=True)
    (folder / "tree/build/compare/old/src").mkdir()
    done, lines, calls = compare(folder, old, new, 1, "instructions", tool)
    check("instruction counts are compared", [line[:5] for line in lines] == [["node, lone get", "instructions", "900", "600", "-33.3 %"]], done)
    check("each version is counted with its own Python client", calls == ["--only node", f"--client {client.resolve()}"], calls)


with tempfile.TemporaryDirectory(prefix="coterie-compare-") as place:
    verdicts(pathlib.Path(place))
    versions(pathlib.Path(place))
    instructions(pathlib.Path(place))
print(f"{results.count(True)} passed, {results.count(False)} failed")
sys.exit(0 if all(results) else 1)
