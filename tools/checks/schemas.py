#!/usr/bin/env python3
"""Records the released Cap'n Proto schemas, and compares today's with them (the check `schemas` of tools/check).

usage: schemas.py record    records the releases in tests/released/versions.txt, and keeps the record of earlier ones
       schemas.py sizes     prints the C++ header with the released sizes of list elements; the build runs this

docs/internals/protocol.md states the rules, under "Versions".
"""

import dataclasses
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

Say = Callable[[pathlib.Path, int, str], None]

RECORD, RELEASES, LEVELS = "src/wire/schemas/released.txt", "tests/released/versions.txt", "src/base/level.hpp"
LOG_ENTRY = "Commands"


# ---- the schemas of a source tree -----------------------------------------------------------------------------------

@dataclasses.dataclass
class Definition:
    name: str
    layout: str  # This has the type, the default, the position and the union tags. It is empty for an enumerant.
    bound: str  # This is the argument of $last or $max.

    def __str__(self) -> str:
        return f"{self.name} {self.layout}".strip() + (f" <= {self.bound}" if self.bound else "")


@dataclasses.dataclass
class Field:
    """A field of a struct or of one of its groups, or an enumerant."""

    file: pathlib.Path
    owner: str
    type: str
    definition: Definition
    features: list[str]  # These are the arguments of $since, including those of the enclosing groups.


@dataclasses.dataclass
class Schemas:
    fields: dict[str, Field] = dataclasses.field(default_factory=dict)  # The key is OWNER@ORDINAL.
    sizes: dict[str, tuple[int, int]] = dataclasses.field(default_factory=dict)


def parse_field(file: pathlib.Path, lines: list[str]) -> tuple[str, Field]:
    """Parses the last line. The others open the struct or enum, the groups and the unions around it."""
    found = re.fullmatch(r"(\w+) (@\d+)(?: :([^$]+?))?(?: \$.*)?;(?:  # (bit|ptr)s?\[(\d+).*)?", lines[-1])
    if not found or any(line.startswith(("struct ", "enum ")) for line in lines[1:]):
        raise ValueError(f"{file}: nested types and constants are not supported: {lines[-1]}")
    name, ordinal, declared, section, offset = found.groups("")
    owner, text = lines[0].split()[1], "\n".join(lines)
    path = ".".join([*re.findall(r"(\w+) :group", text), name])
    layout = [declared.replace(" = ", "="), section + offset]
    layout += [f"tag{bit}={value}" for bit, value in zip(re.findall(r"tag bits \[(\d+)", text), re.findall(r"union tag = (\d+)", text))]
    bound = "".join(re.findall(r'\$(?:last|max)\("(.*?)"\)', text))
    definition = Definition(path, " ".join(layout).strip(), bound)
    return owner + ordinal, Field(file, owner, declared.split(" ")[0], definition, re.findall(r'\$since\("(.*?)"\)', text))


def read_schemas(root: pathlib.Path) -> Schemas:
    """Parses the compiler's canonical form of the schemas, whose comments give the layout."""
    files = sorted((root / "src").rglob("*.capnp"))
    includes = sorted({f"{option}{path.parent}" for path in files for option in ("-I", "--src-prefix=")})
    text = subprocess.check_output(["capnp", "compile", "-ocapnp", *includes, *map(str, files)], text=True)
    schemas, file = Schemas(), root
    scopes: list[str] = []
    for line in map(str.strip, re.sub(r'import "[^"]*"\.', "", text).splitlines()):
        if line.startswith("# "):
            file = next(path for path in files if path.name == line[2:])
        elif line.partition("  #")[0].endswith("{"):
            scopes.append(line)
            if size := re.match(r"struct (\w+) .*# (\d+) bytes, (\d+) ptrs", line):
                schemas.sizes[size[1]] = int(size[2]) // 8, int(size[3])
        elif line == "}":
            scopes.pop()
        elif scopes:
            key, field = parse_field(file, [*scopes, line])
            schemas.fields[key] = field
    return schemas


def read_levels(root: pathlib.Path) -> dict[str, int]:
    """Returns `newest_level` and the level of each feature."""
    return {name: int(level) for name, level in re.findall(r"(\w+) = (\d+);", (root / LEVELS).read_text())}


# ---- the record -----------------------------------------------------------------------------------------------------

class Record:
    """The newest release, the latest definition of each field, and the first size of each list element."""

    def __init__(self, text: str) -> None:
        self.version, self.level = "", 0
        self.fields: dict[str, Definition] = {}
        self.elements: dict[str, list[str]] = {}
        for key, rest in re.findall(r"^(\w\S*) (.*)", text, re.M):
            words = rest.split()
            if key == "release":
                self.version, self.level = words[0], int(words[1])
            elif key == "element":
                self.elements[words[0]] = words[1:]
            else:
                layout, _, bound = " ".join(words[1:]).partition(" <= ")
                self.fields[key] = Definition(words[0], layout, bound)


def describe_release(version: str, tree: pathlib.Path, earlier: Record) -> Iterator[str]:
    schemas = read_schemas(tree)
    yield f"\nrelease {version} {read_levels(tree)['newest_level']}\n"
    elements = {name for field in schemas.fields.values() for name in re.findall(r"List\((\w+)\)", field.type)}
    for name, (data, pointers) in sorted(schemas.sizes.items()):
        if name in elements and name not in earlier.elements:
            yield f"element {name} {data} {pointers}\n"
    for key, field in sorted(schemas.fields.items(), key=lambda item: item[1].owner):
        if earlier.fields.get(key) != field.definition:
            yield f"{key} {field.definition}\n"


def record_releases(root: pathlib.Path) -> str:
    releases = [line.split() for line in (root / RELEASES).read_text().splitlines()]
    text = (root / RECORD).read_text().partition(f"\nrelease {releases[0][0]} ")[0]
    for version, commit in releases:
        with tempfile.TemporaryDirectory() as tree:
            archive = subprocess.check_output(["git", "archive", commit, "src/*.capnp", "src/base"], cwd=root)
            subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
            text += "".join(describe_release(version, pathlib.Path(tree), Record(text)))
    return text


def sizes_header(record: Record) -> str:
    lines = [f"// Generated from {RECORD} for wire/coding.hpp.", "#pragma once", "namespace coterie::wire {", "template <class> struct least_room;"]
    for name, (data, pointers) in record.elements.items():
        lines.append(f"namespace schema {{ struct {name}; }}")
        lines.append(f"template <> struct least_room<schema::{name}> {{ static constexpr unsigned data = {data}, pointers = {pointers}; }};")
    return "\n".join([*lines, "}"])


# ---- the check ------------------------------------------------------------------------------------------------------

def command_types(schemas: Schemas, record: Record) -> set[str]:
    """Returns the types that a log entry reaches through released fields. A new field's level covers its contents."""
    reached: set[str] = set()
    found = {LOG_ENTRY}
    while found:
        reached |= found
        types = [field.type for key, field in schemas.fields.items() if field.owner in found and key in record.fields]
        found = set(re.findall(r"\w+", " ".join(types))) - reached
    return reached


def line_of(key: str, field: Field) -> int:
    found = re.match(rf".*?^(struct|enum) {field.owner}\b.*?{key.removeprefix(field.owner)}\b", field.file.read_text(), re.S | re.M)
    return found[0].count("\n") + 1 if found else 1


def check_schemas(root: pathlib.Path, say: Say) -> None:
    if not any((root / "src").rglob("*.capnp")):
        return
    record, schemas, levels = Record((root / RECORD).read_text()), read_schemas(root), read_levels(root)
    if (newest := (root / RELEASES).read_text().split()[-2]) != record.version:
        say(root / RECORD, 1, f"the schemas of {newest} are not recorded: run tools/checks/schemas.py record")
    for key in sorted(record.fields.keys() - schemas.fields.keys()):
        say(root / RECORD, 1, f"{key} was released as `{record.fields[key]}`, and is missing: restore it")
    newest_level = levels.pop("newest_level")
    unreleased = {feature for feature, level in levels.items() if record.level < level <= newest_level}
    commands = command_types(schemas, record)
    keys_by_name = {(key.split("@")[0], released.name): key for key, released in record.fields.items()}
    for key, field in schemas.fields.items():
        released, now = record.fields.get(key), field.definition
        if (released_key := keys_by_name.get((field.owner, now.name), key)) != key:
            say(field.file, line_of(key, field), f"{key} was renumbered: give {now.name} its released ordinal, {released_key}")
        elif released and released.layout != now.layout:
            say(field.file, line_of(key, field), f"{key} was released as `{released}`, and is now `{now}`: add a new field instead")
        elif (not released or released.bound != now.bound) and field.owner in commands and unreleased.isdisjoint(field.features):
            say(field.file, line_of(key, field), f"{key} changes a command without a feature level: annotate it with $C.since(\"FEATURE\"), "
                f"whose level in {LEVELS} is above {record.level} and at most newest_level, and use that level in the command's traits")


def main(words: list[str]) -> None:
    root = pathlib.Path(__file__).resolve().parents[2]
    if words == ["record"]:
        (root / RECORD).write_text(record_releases(root))
    elif words == ["sizes"]:
        print(sizes_header(Record((root / RECORD).read_text())))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
