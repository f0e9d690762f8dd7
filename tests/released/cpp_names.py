"""Finds the public names of the previous release's C and C++ headers that today's headers lack."""

import os
import pathlib
import re
import shlex
import subprocess
from collections.abc import Iterator
from xml.etree import ElementTree

# Doxygen reads each header without its includes and attributes.
IGNORED = r"^#include .*$|\[\[(?s:.*?)\]\]|(?<!#define )\bCOTERIE_API\b"
DOXYFILE = "EXTRACT_ALL = YES\nEXCLUDE_SYMBOLS = detail impl\nGENERATE_XML = YES\nGENERATE_HTML = NO\nGENERATE_LATEX = NO\nXML_PROGRAMLISTING = NO\n"


def declared(include: pathlib.Path, folder: pathlib.Path) -> Iterator[tuple[str, str]]:
    """Yields each name, with a declaration that compiles only if the name exists."""
    folder.mkdir()
    for header in include.glob("coterie/*.h*"):
        (folder / header.name).write_text(re.sub(IGNORED, "", header.read_text(encoding="utf-8"), flags=re.M), encoding="utf-8")
    subprocess.run(["doxygen", "-"], input=DOXYFILE, text=True, cwd=folder, capture_output=True, check=True)
    for compound in (found for file in sorted(folder.glob("xml/*.xml")) for found in ElementTree.parse(file).iter("compounddef")):
        is_class = compound.get("kind") in ("class", "struct")
        scope = "" if compound.get("kind") == "file" else compound.findtext("compoundname", "")
        arguments = ["int" for parameter in compound.iterfind("templateparamlist/param") if parameter.find("defval") is None]
        instance = f"{scope}<{', '.join(arguments)}>" if arguments else scope
        if is_class:
            yield scope, f"using probe = {instance};"
        for member in compound.iterfind(".//memberdef[@prot='public']"):
            name = member.findtext("name", "")
            yield f"{scope}::{name}", f"struct probe : {instance} {{ using {instance}::{name}; }};" if is_class else f"using {scope}::{name};"
            for value in (element.text for element in member.iterfind("enumvalue/name")):
                enum = f"{instance}::{name}" if member.get("strong") == "yes" else instance
                yield f"{enum}::{value}", f"auto probe = {enum}::{value};"


def compiling(probes: list[tuple[str, str]], include: pathlib.Path) -> set[str]:
    """Returns the names whose declarations compile with these headers."""
    source = "#include <coterie/coterie.h>\n#include <coterie/coterie.hpp>\n#line 1\n"
    source += "".join(f"namespace line_{line} {{ {probe} }}\n" for line, (_, probe) in enumerate(probes, 1))
    compiler = shlex.split(os.environ.get("CXX", "c++"))
    unlimited = ["-ferror-limit=0"] if any("clang" in word for word in compiler) else []
    done = subprocess.run([*compiler, *unlimited, "-std=c++20", "-fsyntax-only", "-w", f"-I{include}", "-xc++", "-"], input=source, text=True,
                          capture_output=True, env=os.environ | {"LC_ALL": "C"})
    assert "fatal error" not in done.stderr, done.stderr
    failed = set(map(int, re.findall(r"^<stdin>:(\d+):\d+: error", done.stderr, re.M)))
    return {name for line, (name, _) in enumerate(probes, 1) if line not in failed}


def compare(released: pathlib.Path, today: pathlib.Path, folder: pathlib.Path) -> tuple[set[str], set[str]]:
    """Returns the names of the include directory `released`, and those of them that `today` lacks."""
    probes = [(name, probe) for name, probe in dict(declared(released, folder)).items() if re.fullmatch(r"[\w:]+", name)]
    names = compiling(probes, released)  # This drops what cannot be probed, such as macros.
    return names, names - compiling(probes, today)
