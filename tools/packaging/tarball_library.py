#!/usr/bin/env python3
"""Adds libcoterie to the tarball's directory TREE, with its private libraries, its C headers and a relocatable pkg-config file.

usage: tarball_library.py LIBCOTERIE_UNISOLATED TREE
"""

import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tools/libraries"))
from private_copies import bundle, run  # noqa: E402

PKG_CONFIG = """prefix=${{pcfiledir}}/../..
includedir=${{prefix}}/include
libdir=${{prefix}}/lib

Name: coterie
Description: An embeddable runtime that turns identical processes into one cluster
Version: {version}
Libs: -L${{libdir}} -lcoterie
Cflags: -I${{includedir}}
"""


def add_library(source: Path, tree: Path) -> Path:
    """Returns the directory of the private libraries."""
    version = run(ROOT / "tools/version").strip()
    major = version.split(".")[0]
    library, copies = tree / f"lib/libcoterie.so.{major}", tree / f"lib/coterie-{major}"
    bundle(source, library, copies)
    (tree / "lib/libcoterie.so").symlink_to(library.name)
    (tree / "lib/pkgconfig").mkdir()
    (tree / "lib/pkgconfig/coterie.pc").write_text(PKG_CONFIG.format(version=version))
    (tree / "include/coterie").mkdir(parents=True)
    for header in ("coterie.h", "version.h"):
        shutil.copy(ROOT / "include/coterie" / header, tree / "include/coterie")
    return copies


if __name__ == "__main__":
    add_library(*map(Path, sys.argv[1:]))
