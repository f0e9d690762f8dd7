"""The programs, sources and upgrade notes of released versions. COTERIE_RELEASED names archives, folders or commands, with colons between."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

from archives import unpack

ROOT = pathlib.Path(__file__).resolve().parents[2]
GIT = ["git", f"--git-dir={ROOT / '.git'}"]  # A source tarball may be unpacked inside another repository.
# The commits of the releases that tests run, oldest first. This version works beside the last one. The one before it only shows
# how a node treats a cluster that is too old.
COMMITS = dict(line.split() for line in (ROOT / "tests/released/versions.txt").read_text().splitlines())
OLDER_VERSION, VERSION = list(COMMITS)[-2:]
COMMIT = COMMITS[VERSION]
# The feature level of each release.
LEVELS = {version: int(level) for version, level in re.findall(r"^release (\S+) (\d+)$", (ROOT / "src/wire/schemas/released.txt").read_text(), re.M)}


def version_of(command: str) -> list[int]:
    """Returns the version of a CLI, e.g. [2, 0, 0]."""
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


def has_sources() -> bool:
    """Returns whether git has the previous release."""
    return bool(shutil.which("git")) and subprocess.run([*GIT, "cat-file", "-e", COMMIT], capture_output=True).returncode == 0


def export(folder: pathlib.Path, *paths: str) -> None:
    """Writes these paths of the previous release to a directory, or skips the test if git does not have the release."""
    if not has_sources():
        print(f"it needs a clone whose history has version {VERSION} ({COMMIT})")
        sys.exit(77)
    folder.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", folder], input=subprocess.check_output([*GIT, "archive", COMMIT, *paths]), check=True)


def upgrade_notes() -> str:
    """Returns the changelog's notes for an upgrade from the previous release."""
    newest = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1]
    return newest.partition("\n### Upgrade notes\n")[2].partition("\n### ")[0]
