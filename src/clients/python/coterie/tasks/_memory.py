"""Measures the memory of a pool's child and of the programs that its tasks have started."""

from __future__ import annotations

import contextlib
import os
import re
from pathlib import Path

_PRIVATE = re.compile(rb"^Private_Dirty: +(\d+) kB", re.MULTILINE)


def memory_of_group(group: int) -> int:
    """Returns the sum of the private memory of a process group's members, in bytes."""
    total = 0
    for pid in map(int, filter(str.isdecimal, os.listdir("/proc"))):
        with contextlib.suppress(OSError):  # The process has exited.
            if os.getpgid(pid) == group and not _borrows_memory(pid):
                total += private_memory(pid)
    return total


def private_memory(pid: int) -> int:
    """Returns the bytes that a process has written and shares with no other, or 0 if unknown."""
    for name in ("smaps_rollup", "smaps"):  # Linux before 4.14 has only the slower file.
        with contextlib.suppress(OSError):
            return sum(map(int, _PRIVATE.findall(Path(f"/proc/{pid}/{name}").read_bytes()))) << 10
    return 0


def _borrows_memory(pid: int) -> bool:
    """Between vfork() and exec(), a process reports its parent's memory as its own."""
    parent, sizes = _parent_and_sizes(pid)
    return os.getpgid(parent) == os.getpgid(pid) and sizes == _parent_and_sizes(parent)[1]


def _parent_and_sizes(pid: int) -> tuple[int, list[bytes]]:
    fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    return int(fields[1]), fields[20:22]
