"""What users have of released versions: COTERIE_RELEASED names archives, folders or commands, with colons between."""

import os
import pathlib
import subprocess
import sys

from archives import unpack

# The commits of the releases that tests run, oldest first. This version works beside the last one. The one before it only shows
# how a node treats a cluster that is too old.
COMMITS = dict(line.split() for line in (pathlib.Path(__file__).resolve().parents[1] / "released/versions.txt").read_text().splitlines())


def version_of(command: str) -> list[int]:
    """Returns the version of a CLI, e.g. [1, 3, 0]."""
    return [int(part) for part in subprocess.check_output([command, "--version"], text=True).split()[1].split(".")]


def released(folder, program, only=None):
    """Returns that program of each version that has it, by the version's name, and skips the test if there is none.

    Archives are unpacked in `folder`. That takes time, so `only` can name the one commit that is needed.
    """
    found = {}
    for given in filter(None, os.environ.get("COTERIE_RELEASED", "").split(":")):
        if only and only not in given:
            continue
        place = pathlib.Path(given).absolute()
        name = place.name.split(".")[0]
        if place.is_file() and ".tar" in place.name:
            unpack(place, pathlib.Path(folder) / name)
            place = pathlib.Path(folder) / name
        elif place.is_file():  # the command itself
            name, place = place.parent.name, place.parent
        path = next((p for p in sorted(place.rglob(program)) if p.is_file()), None)
        if path:
            found[name] = str(path)
    if not found:
        print(f"no {program} of a released version: run tools/build_released, or name archives in COTERIE_RELEASED")
        sys.exit(77)
    return found
