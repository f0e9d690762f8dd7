#!/usr/bin/env python3
"""Changes copies of the schemas. Released data must stay readable, and tools/check must report each unsafe change."""

import contextlib
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / "tests/integration"), str(ROOT / "tools")]
os.environ.setdefault("COTERIE", "")  # This test does not run the CLI.
from checks import schemas  # noqa: E402
from nodes import check, finish, same, skip  # noqa: E402

RECORD = schemas.Record((ROOT / schemas.RECORD).read_text())
FIELDS = schemas.read_schemas(ROOT).fields
SINCE = '$C.since("novelty")'
NO_LEVEL = "changes a command without a feature level"


# Each edit is a regular expression and its replacement.
def add(owner, text, in_union=False):
    """Adds fields to a type. Each @ in the text gets the next free ordinal."""
    ordinals = iter(range(sum(field.owner == owner for field in FIELDS.values()), 1 << 16))
    place = r".*?^  union \{" if in_union else r".*?\{"
    return rf"^(struct|enum) {owner}\b{place}", r"\g<0> " + re.sub("@", lambda _: f"@{next(ordinals)}", text)


def replace(owner, old, new):
    return rf"^((?:struct|enum) {owner}\b.*?){re.escape(old)}", r"\g<1>" + new


def feature(level, newest):
    """Declares the feature `novelty`. Both levels are relative to that of the last release."""
    return r"newest_level = \d+;", f"newest_level = {RECORD.level + newest}; novelty = {RECORD.level + level};"


ACCEPTED = {
    "requests, responses and records grow without a level": [
        add("Request", "novel @ :Void;", True), add("Response", "novel :group { a @ :Text; }", True), add("LockHolder", "novel @ :Text;")],
    "commands grow with a new level, which covers the contents of a new group or struct": [
        feature(1, 1), add("KvOp", f"novel @ :Novel {SINCE};"), ("^struct KvOp", r"struct Novel { a @0 :Text; }\n\g<0>"),
        add("Command", f"novel :group {SINCE} {{ a @ :Text; }}", True), add("Misfire", f"novel @ {SINCE};"),
        replace("KvOp", '$C.last("', f'{SINCE} $C.last("novel_')],
    "a field is renamed": [replace("KvOp", "amount @", "delta @")],
}
REFUSED = {
    "a new command": ([add("Command", "novel @ :Void;", True)], NO_LEVEL),
    "a new field of all commands": ([add("Command", "novel @ :Bool;")], NO_LEVEL),
    "a new field in a command's group": ([(r"^    lockRelease :group \{", add("Command", "novel @ :Bool;")[1])], NO_LEVEL),
    "a new field in a nested list": ([add("KvOp", "novel @ :Bool;")], NO_LEVEL),
    "a new enumerant": ([add("Misfire", "novel @;")], NO_LEVEL),
    "a new value of a C++ enum": ([replace("KvOp", '$C.last("', '$C.last("novel_')], NO_LEVEL),
    "an unknown feature": ([add("KvOp", f"novel @ :Bool {SINCE};")], NO_LEVEL),
    "a released level": ([feature(0, 1), add("KvOp", f"novel @ :Bool {SINCE};")], NO_LEVEL),
    "a level above newest_level": ([feature(1, 0), add("KvOp", f"novel @ :Bool {SINCE};")], NO_LEVEL),
    "another type": ([replace("LockHolder", "@6 :Int64", "@6 :UInt64")], "LockHolder@6 was released as"),
    "another default": ([replace("LockHolder", "@6 :Int64", "@6 :Int64 = 1")], "LockHolder@6 was released as"),
    "a field that moves into a union": ([replace("Pair", "{", "{ union {"), replace("Pair", "}", "} }")], "Pair@0 was released as"),
    "exchanged ordinals": ([replace("KvOp", "amount @3", "amount @4"), replace("KvOp", "lasts @4", "lasts @3")], "KvOp@4 was renumbered"),
    "a removed field": ([replace("Pair", "value @1", "# value @1")], "is missing"),
    "a release that is not recorded": ([(r"\A\d+\.\d+\.\d+ .*", r"\g<0>99.0.0 0000000\n")], "99.0.0 are not recorded"),
}


@contextlib.contextmanager
def edited_tree(*edits):
    """Yields a tree that has all schemas in `src`. Each edit must match exactly one file."""
    texts = {f"src/{path.name}": path.read_text() for path in (ROOT / "src").rglob("*.capnp")}
    texts |= {name: (ROOT / name).read_text() for name in (schemas.RECORD, schemas.RELEASES, schemas.LEVELS)}
    for pattern, replacement in edits:
        [name] = [name for name, text in texts.items() if re.search(pattern, text, re.S | re.M)]
        texts[name] = re.sub(pattern, replacement, texts[name], count=1, flags=re.S | re.M)
    with tempfile.TemporaryDirectory(prefix="coterie-schemas-") as folder:
        tree = pathlib.Path(folder)
        for name, text in texts.items():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_text(text)
        yield tree


def findings(edits):
    found = []
    with edited_tree(*edits) as tree:
        schemas.check_schemas(tree, lambda path, line, what: found.append(what))
    return found


def encode(file, struct, value, *edits):
    with edited_tree(*edits) as tree:
        return subprocess.check_output(["capnp", "encode", "--flat", f"-I{tree}/src", tree / "src" / file, struct], input=value.encode())


def check_growth():
    with edited_tree(*(add(owner, "novelNumber @ :UInt64; novelText @ :Text;") for owner in ("LockHolder", "KvOp"))) as tree:
        src = tree / "src"
        subprocess.run(["capnp", "compile", f"-oc++:{tree}", f"-I{src}", f"--src-prefix={src}", *src.glob("*.capnp")], check=True)
        (tree / "released.codec.h").write_text(schemas.sizes_header(RECORD))
        libraries = subprocess.check_output(["pkg-config", "--cflags", "--libs", "capnp", "fmt"], text=True).split()
        subprocess.run([*shlex.split(os.environ.get("CXX", "c++")), "-std=c++20", f"-I{tree}", f"-I{ROOT}/src", f"-I{ROOT}/include",
                        f"-I{ROOT}/src/wire/overlay", ROOT / "tests/released/grown_schemas.cpp", "-o", tree / "decode", *libraries], check=True)

        def decoded(file, struct, *rest):
            return subprocess.run([tree / "decode", struct], input=encode(file, struct, *rest), stdout=subprocess.PIPE).stdout.decode()

        same("a stored lock decodes after LockHolder has grown", decoded("locks.capnp", "LockRecord", '(sharers = [(label = "a"), (label = "b")])'), "ab")
        transaction = "transactions.capnp", "KvStep", '(ops = [(key = "a"), (key = "b")])'
        same("a logged transaction decodes after KvOp has grown", decoded(*transaction), "ab")
        same("elements that are smaller than in any release are refused",
             decoded(*transaction, (r"^struct KvOp .*?^\}", "struct KvOp { key @0 :Text; }")), "malformed message: a list's elements are too small")


def check_record():
    commits = (ROOT / schemas.RELEASES).read_text().split()[1::2]
    if not shutil.which("git") or subprocess.run(["git", "show", "--no-patch", *commits], cwd=ROOT, capture_output=True).returncode != 0:
        return skip("the record matches the releases", "git does not have them")
    check("the record matches the releases", schemas.record_releases(ROOT) == (ROOT / schemas.RECORD).read_text())


def main():
    for name, edits in ACCEPTED.items():
        same(name, findings(edits), [])
    for name, (edits, expected) in REFUSED.items():
        found = findings(edits)
        check(f"the check reports {name}", any(expected in what for what in found), found)
    check_growth()
    check_record()
    finish()


if __name__ == "__main__":
    main()
