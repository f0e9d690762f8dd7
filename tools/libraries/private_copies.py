"""Bundles a shared library with private copies of all its dependencies except glibc.

The copies get sonames and symbol names of their own, so the dynamic loader cannot bind them to an application's libraries, or the
reverse. docs/internals/decisions/0021-libraries-with-names-of-their-own.md has the reasons.
"""

import os
import re
import struct
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

from renamed_copy import DT_GNU_HASH, DT_HASH, SHT_DYNAMIC, SHT_DYNSYM, SHT_GNU_HASH, SHT_GNU_VERSYM, VERSION_ANY, Library

GLIBC = re.compile(r"lib(c|m|dl|rt|pthread)\.so|.*ld-linux")
# A process needs a single unwinder, and glibc loads it by this name.
UNWINDER = "libgcc_s.so.1"
# Debuggers and profilers still demangle a name with such a suffix.
SUFFIX = b".coterie"
DT_STRTAB, DT_STRSZ = 5, 10
PT_LOAD = 1
SHF_ALLOC = 2
SYMBOL_SIZE = 24


def run(*words: str | Path) -> str:
    environment = {name: value for name, value in os.environ.items() if name not in ("LD_LIBRARY_PATH", "LD_PRELOAD")}
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, env=environment).stdout


def libraries_of(file: Path) -> dict[str, Path]:
    """Returns the direct and indirect dependencies, except glibc, by their sonames."""
    found = dict(re.findall(r"^\s*(\S+) => (.+) \(0x", run("ldd", file), re.M))
    return {soname: Path(path).resolve() for soname, path in found.items() if not GLIBC.match(soname)}


class GrowingLibrary(Library):
    """A library whose symbols can get longer names."""

    def symbols(self) -> Iterator[tuple[int, bytes, bool]]:
        """Yields each dynamic symbol's offset in the file, its name, and whether this library defines it."""
        _, place, size, _ = self.section(SHT_DYNSYM)
        strings = self.strings()[0]
        for at in range(place + SYMBOL_SIZE, place + size, SYMBOL_SIZE):
            name, _, _, section = struct.unpack_from("<IBBH", self.data, at)
            yield at, bytes(self.data[strings + name:self.data.index(0, strings + name)]), section != 0

    def set_dynamic(self, value: int, *tags: int) -> None:
        _, place, size, _ = self.section(SHT_DYNAMIC)
        for at in range(place, place + size, 16):
            if struct.unpack_from("<Q", self.data, at)[0] in tags:
                struct.pack_into("<Q", self.data, at + 8, value)

    def move_section(self, header: int, contents: bytes) -> int:
        """Gives a section new contents at the end of the last segment, and returns their address."""
        first = struct.unpack_from("<Q", self.data, 0x20)[0]
        size, count = struct.unpack_from("<HH", self.data, 0x36)
        segment = max(at for at in range(first, first + size * count, size) if struct.unpack_from("<I", self.data, at)[0] == PT_LOAD)
        place, address, _, file_size, memory_size = struct.unpack_from("<5Q", self.data, segment + 8)
        start = memory_size + -(address + memory_size) % 8
        struct.pack_into("<QQ", self.data, segment + 32, start + len(contents), start + len(contents))
        struct.pack_into("<3Q", self.data, header + 16, address + start, place + start, len(contents))

        # The segment's zero-filled end becomes part of the file. Whatever follows it there moves, and keeps its alignment.
        end = place + file_size
        added = bytes(start - file_size) + contents
        added += bytes(-len(added) % 8)
        for at in self.headers:
            flags, _, offset = struct.unpack_from("<3Q", self.data, at + 8)
            if not flags & SHF_ALLOC and offset >= end:
                struct.pack_into("<Q", self.data, at + 24, offset + len(added))
        if self.sections >= end:
            struct.pack_into("<Q", self.data, 0x28, self.sections + len(added))
        self.data[end:end] = added
        super().__init__(self.data)
        return int(address + start)

    def accept_any_version(self, symbol: bytes) -> None:
        versions = self.section(SHT_GNU_VERSYM)[1]
        for index, (_, name, _) in enumerate(self.symbols(), 1):
            if name == symbol:
                struct.pack_into("<H", self.data, versions + 2 * index, VERSION_ANY)

    def rename_symbols(self, names: Mapping[bytes, bytes]) -> None:
        place, size = self.strings()
        strings = self.data[place:place + size]
        for at, name, _ in self.symbols():
            if name in names:
                struct.pack_into("<I", self.data, at, len(strings))
                strings += names[name] + b"\0"
        self.data[place:place + size] = bytes(size)  # Zeros compress better than a second copy.
        self.set_dynamic(self.move_section(self.headers[self.section(SHT_DYNSYM)[3]], bytes(strings)), DT_STRTAB)
        self.set_dynamic(len(strings), DT_STRSZ)

        # The hash table has a header of two words, and a bucket and a link for each symbol.
        count = self.section(SHT_DYNSYM)[2] // SYMBOL_SIZE
        self.set_dynamic(self.move_section(self.section(SHT_GNU_HASH)[0], bytes(4 * (2 + 2 * count))), DT_GNU_HASH, DT_HASH)
        self.hash_anew()


def bundle(source: Path, library: Path, folder: Path) -> None:
    """Writes libcoterie to `library` with only its C API, and the copies to `folder`, which must be beside it."""
    dependencies = libraries_of(source)
    sonames = {old: old if old == UNWINDER else old.replace("lib", "libcoterie-", 1) for old in dependencies}
    folder.mkdir(parents=True)
    for path, file in {source: library, **{path: folder / sonames[old] for old, path in dependencies.items()}}.items():
        run("strip", "--strip-unneeded", "-o", file, path)
        file.chmod(0o644)

    copies = [file for file in folder.iterdir() if file.name != UNWINDER]
    for file in (library, *copies):
        run("patchelf", "--set-soname", file.name, file)
        run("patchelf", *(word for old, new in sonames.items() for word in ("--replace-needed", old, new)), file)
        run("patchelf", "--set-rpath", f"$ORIGIN/{folder.name}" if file == library else "$ORIGIN", file)

    files = {file: GrowingLibrary(bytearray(file.read_bytes())) for file in (library, *copies)}
    names = {name: name + SUFFIX for elf in files.values() for _, name, is_defined in elf.symbols()
             if is_defined and not name.startswith(b"coterie_")}
    for file, elf in files.items():
        if file == library:
            elf.rename_symbols(names)
        else:
            # As in src/meson.build, the copies register their static destructors through libcoterie.
            elf.accept_any_version(b"__cxa_atexit")
            elf.rename_symbols(names | {b"__cxa_atexit": names[b"coter_atexit"]})
        file.write_bytes(elf.data)
