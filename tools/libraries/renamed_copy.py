#!/usr/bin/env python3
"""Copies of shared libraries in which words of all names are replaced by others of the same length: of symbols, sonames, and libraries
that they need. Two libraries with the same functions can then be in one process, and each calls its own. A copy exports only the
symbols that were renamed, and binds its other definitions to itself, so that it shares no variable with the original.

usage: renamed_copy.py OLD=NEW... LIBRARY... [--gflags FUNCTION] [--to FOLDER]
Prints their sonames, and writes them to FOLDER. With --gflags, the copies call FUNCTION instead of every function of gflags, and do
not load that library, because it ends the process when a flag is registered twice.
"""

import argparse
import pathlib
import struct
import sys

DT_NEEDED, DT_HASH, DT_SONAME, DT_GNU_HASH = 1, 4, 14, 0x6FFFFEF5
SHT_DYNAMIC, SHT_DYNSYM, SHT_HASH, SHT_GNU_HASH, SHT_GNU_VERSYM = 6, 11, 5, 0x6FFFFFF6, 0x6FFFFFFF
VERSION_ANY = 1
STV_HIDDEN = 2
GFLAGS_NAMESPACES = (b"_ZN6google", b"_ZN6gflags")


class Library:
    """An ELF file of 64 bits, as it is on disk; the linker's sections say where things are."""

    def __init__(self, data: bytearray) -> None:
        if data[:6] != b"\x7fELF\x02\x01":
            sys.exit("not a little-endian ELF library of 64 bits")
        self.data = data
        self.sections = struct.unpack_from("<Q", data, 0x28)[0]
        size, count = struct.unpack_from("<HH", data, 0x3A)
        self.headers = [self.sections + i * size for i in range(count)]

    def section(self, kind: int) -> tuple[int, int, int, int]:
        """Header, place, size and linked section of the first one of this kind."""
        for at in self.headers:
            if struct.unpack_from("<I", self.data, at + 4)[0] == kind:
                place, size, link = struct.unpack_from("<QQI", self.data, at + 24)
                return at, place, size, link
        sys.exit(f"the library has no section of kind {kind:#x}")

    def strings(self) -> tuple[int, int]:
        """Place and size of the names of dynamic symbols."""
        link = self.section(SHT_DYNSYM)[3]
        place, size = struct.unpack_from("<QQ", self.data, self.headers[link] + 24)
        return place, size

    def string(self, offset: int) -> bytes:
        start = self.strings()[0] + offset
        return bytes(self.data[start:self.data.index(0, start)])

    def rename(self, words: list[tuple[bytes, bytes]]) -> None:
        place, size = self.strings()
        before = names = bytes(self.data[place:place + size])
        for old, new in words:
            names = names.replace(old, new)
        self.data[place:place + size] = names
        _, symbols, symbols_size, _ = self.section(SHT_DYNSYM)
        versions = self.section(SHT_GNU_VERSYM)[1]
        for i in range(1, symbols_size // 24):
            name, _, other, defined = struct.unpack_from("<IBBH", self.data, symbols + i * 24)
            end = names.index(0, name)
            is_renamed = names[name:end] != before[name:end]
            if defined == 0 and is_renamed:
                # What another library gave, in some version, comes from elsewhere now.
                struct.pack_into("<H", self.data, versions + i * 2, VERSION_ANY)
            elif defined != 0 and not is_renamed:
                self.data[symbols + i * 24 + 5] = other & ~3 | STV_HIDDEN

    def replace_gflags(self, function: bytes) -> None:
        """Removes the dependency on gflags, if there is one, and makes all calls to it go to this function."""
        _, place, size, _ = self.section(SHT_DYNAMIC)
        entries = list(struct.iter_unpack("<QQ", self.data[place:place + size]))
        kept = [(tag, value) for tag, value in entries if tag != DT_NEEDED or not self.string(value).startswith(b"libgflags")]
        if kept == entries:
            return
        self.data[place:place + size] = b"".join(struct.pack("<QQ", *entry) for entry in kept).ljust(size, b"\0")
        _, symbols, symbols_size, _ = self.section(SHT_DYNSYM)
        for at in range(symbols, symbols + symbols_size, 24):
            name, _, _, defined = struct.unpack_from("<IBBH", self.data, at)
            if defined == 0 and self.string(name).startswith(GFLAGS_NAMESPACES):
                if len(function) > len(self.string(name)):
                    sys.exit(f"{function.decode()} is longer than {self.string(name).decode()}, which it must replace")
                struct.pack_into(f"{len(function) + 1}s", self.data, self.strings()[0] + name, function)

    def hash_anew(self) -> None:
        """The table by which symbols are found: one of the older kind, which sets no order, in the place of GNU's."""
        header, place, size, _ = self.section(SHT_GNU_HASH)
        _, symbols, symbols_size, _ = self.section(SHT_DYNSYM)
        names = self.strings()[0]
        count = symbols_size // 24
        buckets = size // 4 - 2 - count
        if buckets < count // 16:
            sys.exit("there is no room for a table of symbols")
        heads, chain = [0] * buckets, [0] * count
        for i in range(1, count):
            name, _, other, defined = struct.unpack_from("<IBBH", self.data, symbols + i * 24)
            if defined == 0 or other & 3 == STV_HIDDEN:
                continue
            end = self.data.index(0, names + name)
            bucket = hash_of(self.data[names + name:end]) % buckets
            chain[i], heads[bucket] = heads[bucket], i
        table = struct.pack(f"<{2 + buckets + count}I", buckets, count, *heads, *chain)
        self.data[place:place + size] = table.ljust(size, b"\0")
        struct.pack_into("<I", self.data, header + 4, SHT_HASH)
        struct.pack_into("<Q", self.data, header + 56, 4)
        struct.pack_into("<Q", self.data, self.dynamic(DT_GNU_HASH), DT_HASH)

    def dynamic(self, tag: int) -> int:
        """Place of the entry with this tag; its value follows."""
        _, place, size, _ = self.section(SHT_DYNAMIC)
        for at in range(place, place + size, 16):
            if struct.unpack_from("<Q", self.data, at)[0] == tag:
                return at
        sys.exit(f"the library has no dynamic entry {tag:#x}")

    def soname(self) -> str:
        return self.string(struct.unpack_from("<Q", self.data, self.dynamic(DT_SONAME) + 8)[0]).decode()


def hash_of(name: bytes) -> int:
    """The System V ABI's."""
    h = 0
    for c in name:
        h = (h << 4) + c
        high = h & 0xF0000000
        h = (h ^ high >> 24) & ~high & 0xFFFFFFFF
    return h


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("given", nargs="+")
    parser.add_argument("--gflags")
    parser.add_argument("--to", type=pathlib.Path)
    o = parser.parse_args()
    words = [(old.encode(), new.encode()) for old, new in (a.split("=") for a in o.given if "=" in a)]
    if any(len(old) != len(new) for old, new in words):
        sys.exit("a word and its replacement have the same length")
    for source in (a for a in o.given if "=" not in a):
        library = Library(bytearray(pathlib.Path(source).read_bytes()))
        library.rename(words)
        if o.gflags:
            library.replace_gflags(o.gflags.encode())
        library.hash_anew()
        print(library.soname())
        if o.to:
            (o.to / library.soname()).write_bytes(library.data)


if __name__ == "__main__":
    main()
