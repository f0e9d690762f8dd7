"""Atomic files with I/O errors and damage. The conformance suite checks their format."""

import errno
import os
import random
from unittest import mock

import pytest
from pytest import raises

import coterie


@pytest.mark.parametrize("syncs, kind, content", [
    ([OSError(errno.ENOSPC, "")], coterie.Limit, b"old"),
    ([OSError(errno.EIO, "")], coterie.Unavailable, b"old"),
    ([KeyboardInterrupt()], KeyboardInterrupt, b"old"),
    ([None, OSError(errno.EIO, "")], coterie.Indeterminate, b"new")])
def test_a_failed_write_leaves_one_whole_file(folder, syncs, kind, content):
    coterie.atomic_write(file := folder / "file", "old")
    with mock.patch.object(os, "fsync", side_effect=syncs), raises(kind):
        coterie.atomic_write(file, b"new")
    assert (coterie.atomic_read(file), list(folder.iterdir())) == (content, [file])


def test_every_change_to_an_atomic_file_is_detected(folder):
    file, dice = folder / "file", random.Random(1)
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
