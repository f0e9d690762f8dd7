"""The files of the previous release, as they are in git, and the changelog's notes for an upgrade from it."""

import pathlib
import shutil
import subprocess
import sys

from released import COMMITS

ROOT = pathlib.Path(__file__).resolve().parents[2]
VERSION, COMMIT = list(COMMITS.items())[-1]


def export(folder: pathlib.Path, *paths: str) -> None:
    """Writes these paths of the release to a new directory, or skips the test if git does not have the release."""
    git = ["git", f"--git-dir={ROOT / '.git'}"]  # A source tarball may be unpacked inside another repository.
    if not shutil.which("git") or subprocess.run([*git, "cat-file", "-e", COMMIT], capture_output=True).returncode != 0:
        print(f"it needs a clone whose history has version {VERSION} ({COMMIT})")
        sys.exit(77)
    folder.mkdir()
    subprocess.run(["tar", "-x", "-C", folder], input=subprocess.check_output([*git, "archive", COMMIT, *paths]), check=True)


def upgrade_notes() -> str:
    """Returns the upgrade notes of the changelog's newest version."""
    newest = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split("\n## ")[1]
    return newest.partition("\n### Upgrade notes\n")[2].partition("\n### ")[0]
