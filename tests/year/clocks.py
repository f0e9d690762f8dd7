"""The clocks of the processes that preload clock_shim.cpp."""

import ctypes
import datetime
import mmap
import os
import pathlib


class Clocks:
    def __init__(self, folder: pathlib.Path) -> None:
        path = folder / "clock-offset"
        path.write_bytes(bytes(8))
        with open(path, "r+b") as file:
            self.offset_ns = ctypes.c_int64.from_buffer(mmap.mmap(file.fileno(), 8))
        self.variables = {"LD_PRELOAD": os.path.abspath(os.environ["CLOCK_SHIM"]), "CLOCK_OFFSET": str(path)}

    def advance(self, seconds: float) -> None:
        self.offset_ns.value += int(seconds * 1e9)

    def now(self) -> datetime.datetime:
        return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(microseconds=self.offset_ns.value // 1000)
