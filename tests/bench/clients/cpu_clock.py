"""Reads the CPU time of another process, for the benchmarks."""

import ctypes
import time

LIBC = ctypes.CDLL(None)


def cpu_seconds(pid: int) -> float:
    """Returns the CPU time of all threads of a process. Its clock is more precise than /proc."""
    clock = ctypes.c_int()
    if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise RuntimeError(f"process {pid} has exited")
    return time.clock_gettime(clock.value)
