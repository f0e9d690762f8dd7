"""Atomic files with I/O errors and damage. The conformance suite checks their format."""

import errno
import os
import pathlib
import random
import tempfile
from unittest import mock

import coterie

from .support import equal, raises


def case_a_failed_write_keeps_the_old_file_and_leaves_nothing_behind(folder):
    file = pathlib.Path(tempfile.mkdtemp(dir=folder), "file")
    coterie.atomic_write(file, "old")
    for syncs, kind, content in (([OSError(errno.ENOSPC, "")], coterie.Limit, b"old"),
                                 ([OSError(errno.EIO, "")], coterie.Unavailable, b"old"),
                                 ([KeyboardInterrupt()], KeyboardInterrupt, b"old"),
                                 ([None, OSError(errno.EIO, "")], coterie.Indeterminate, b"new")):
        with mock.patch.object(os, "fsync", side_effect=syncs):
            raises(kind, coterie.atomic_write, file, b"new")
        equal((coterie.atomic_read(file), list(file.parent.iterdir())), (content, [file]))


def case_every_change_to_an_atomic_file_is_detected(folder):
    file, dice = folder / "fuzzed", random.Random(1)
    coterie.atomic_write(file, dice.randbytes(40))
    whole = file.read_bytes()
    for _ in range(500):
        start = dice.randrange(len(whole))
        damaged = (whole[:start] + dice.randbytes(dice.randrange(3))
                   + whole[start + dice.randrange(40):])
        if damaged != whole:
            file.write_bytes(damaged)
            raises(coterie.BadArgument, coterie.atomic_read, file)
    os.mkfifo(folder / "pipe")
    for path in (folder, folder / "pipe"):
        raises(coterie.BadArgument, coterie.atomic_read, path)
