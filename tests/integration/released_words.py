#!/usr/bin/env python3
"""Every command and option of the released versions is still in `--help`, or has been renamed to one that is.

standard_names.py checks that the old names still work.
"""

import os
import re
import subprocess
import tempfile

from nodes import COTERIE, check, finish
from released import released
from standard_names import OLD_NAMES


def words(command, *path):
    """Each option as "job add --every", each command as "job add"."""
    text = subprocess.run([command, *path, "--help"], capture_output=True, text=True, timeout=60, check=True).stdout
    commands = "".join(re.findall(r"^\w[\w ]*ommands:\n((?:  .*\n)*)", text, re.M))
    for line in text.splitlines():
        for option in re.findall(r"(?<![\w-])--?[a-zA-Z][\w-]*", re.split("  | Needs:| Excludes:", line.strip())[0]) if line.startswith("  -") else []:
            yield " ".join([*path, option])
    for name in re.findall(r"^  ([a-z]\S*)", commands, re.M):
        yield " ".join([*path, name])
        yield from words(command, *path, name)


os.environ.pop("LD_LIBRARY_PATH", None)  # each command has its own library
with tempfile.TemporaryDirectory(prefix="coterie-words-") as folder:
    versions = released(folder, "coterie")
    now = set(words(COTERIE))
    for command, renamed in OLD_NAMES.items():
        for new, old in renamed.items():
            check(f"{command} --help shows {new} and hides {old}", f"{command} {new}" in now and f"{command} {old}" not in now)
            now |= {word.replace(new, old) for word in now if f"{word} ".startswith(f"{command} {new} ")}
    for name, old in versions.items():
        then = set(words(old))
        check(f"{name}: its {len(then)} commands and options are there", len(then) > 100 and then <= now, sorted(then - now))
finish()
