"""Unpacks archives. Those in `stored` hold files that released programs left on disk, and its README.md describes each."""

import pathlib
import subprocess

STORED = pathlib.Path(__file__).resolve().with_name("stored")


def unpack(archive: pathlib.Path, folder: pathlib.Path) -> None:
    """Keeps the permissions, which a node checks, and gives the files to the current user.

    Another process writes them, because a file cannot be run while a child of another thread has it open for writing.
    """
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "--extract", "--preserve-permissions", "--no-same-owner", "--file", archive, "--directory", folder], check=True)
