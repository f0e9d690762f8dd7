#!/usr/bin/env python3
"""An archive whose objects name symbols as a copy of a library does that renamed_copy.py made.

usage: renamed_objects.py OBJCOPY ARCHIVE COPY OLD=NEW...
"""

import pathlib
import subprocess
import sys
import tempfile


def run(*command: str | pathlib.Path, where: pathlib.Path | None = None) -> str:
    return subprocess.run(command, cwd=where, check=True, capture_output=True, text=True).stdout


def main() -> None:
    objcopy = sys.argv[1]
    archive, copy = (pathlib.Path(path).resolve() for path in sys.argv[2:4])
    words = [pair.split("=") for pair in sys.argv[4:]]
    names = {line.split()[0] for line in run("nm", "-P", archive).splitlines() if len(line.split()) > 1}
    with tempfile.TemporaryDirectory() as place:
        folder = pathlib.Path(place)
        with open(folder / "names", "w") as file:
            for name in sorted(names):
                new = name
                for old, word in words:
                    new = new.replace(old, word)
                if new != name:
                    file.write(f"{name} {new}\n")
        objects = [archive.parent / member for member in run("ar", "t", archive).splitlines()]
        if not all(o.exists() for o in objects):
            run("ar", "x", archive, where=folder)
            objects = [folder / o.name for o in objects]
        for i, o in enumerate(objects):
            run(objcopy, f"--redefine-syms={folder / 'names'}", o, folder / f"{i}-{o.name}")
        copy.unlink(missing_ok=True)
        run("ar", "rcsD", copy, *(folder / f"{i}-{o.name}" for i, o in enumerate(objects)))


if __name__ == "__main__":
    main()
