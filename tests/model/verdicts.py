#!/usr/bin/env python3
"""Runs a model, and fails if an outcome differs from the claim in its source or from the recorded verdict.

usage: verdicts.py MODEL VERDICTS [--long] [--rewrite]

--long runs the cases whose names start with "long:" instead of the others. --rewrite records the verdicts first, unless
a claim is not met.
"""

import os
import pathlib
import re
import subprocess
import sys

model, file = sys.argv[1], pathlib.Path(sys.argv[2])
long = "--long" in sys.argv
os.environ.pop("MODEL_CASES", None)
if long:
    os.environ["MODEL_CASES"] = "long:"
done = subprocess.run([model], stdout=subprocess.PIPE, text=True, check=False)
if done.returncode != 0:
    print("".join(case for case in re.split(r"^(?=case )", done.stdout, flags=re.M) if "\nfailed " in case), end="")
    sys.exit(f"{model} exited with status {done.returncode}")
# A verdict omits the number of states, which changes with every detail of a model.
found = [f"{name}: {verdict}" for name, verdict in re.findall(r"^case (.*)\n  (.*)  \(\d+ states", done.stdout, re.M)]
recorded = file.read_text().splitlines() if file.exists() else []
wanted = [line for line in recorded if line.startswith("long:") == long]
if "--rewrite" in sys.argv:
    others = [line for line in recorded if line not in wanted]
    file.write_text("\n".join(others + found if long else found + others) + "\n")
    wanted = found
wrong = [line for line in wanted if line not in found] + [line for line in found if line not in wanted]
for line in wrong:
    print(f"failed {line.partition(':')[0]}: {'was' if line in wanted else 'is'} {line}")
complete, bounded, violated = (done.stdout.count(f"\n  {word}") for word in ("complete", "bounded", "VIOLATION"))
print(f"searches: {complete} complete, {bounded} bounded, {violated} with a violation")
print(f"{len(set(found) & set(wanted))} passed, {len(wrong)} failed")
sys.exit(1 if wrong or not found else 0)
