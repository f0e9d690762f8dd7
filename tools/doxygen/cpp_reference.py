#!/usr/bin/env python3
"""Generates the reference of the C++ API with Doxygen. MkDocs also loads this file as a hook.

usage: tools/doxygen/cpp_reference.py DIRECTORY

Doxygen reads copies of the public headers from which the internals have been removed. Links to the manual work if
DIRECTORY is reference/cpp-api of the site.
"""

import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping

ROOT = pathlib.Path(__file__).resolve().parents[2]
SETTINGS = """
PROJECT_NAME = Coterie
PROJECT_BRIEF = "C++ API reference"
INPUT = "{headers}" "{root}/docs/reference/cpp-api.dox"
EXAMPLE_PATH = "{root}/docs/examples"
HTML_OUTPUT = "{output}"
STRIP_FROM_PATH = "{headers}/.."
STRIP_FROM_INC_PATH = "{headers}/.."
EXCLUDE_SYMBOLS = coterie::detail coterie::detail::* impl
EXTRACT_ALL = YES
JAVADOC_AUTOBRIEF = YES
HIDE_FRIEND_COMPOUNDS = YES
SORT_MEMBER_DOCS = NO
CASE_SENSE_NAMES = YES
SEARCH_INCLUDES = NO
SHOW_INCLUDE_FILES = NO
SHOW_USED_FILES = NO
VERBATIM_HEADERS = NO
GENERATE_LATEX = NO
HAVE_DOT = NO
CLASS_GRAPH = TEXT
QUIET = YES
WARN_AS_ERROR = FAIL_ON_WARNINGS
"""

# The substitutions that turn a header into Doxygen's input, in order.
REWRITES: list[tuple[str, str | Callable[[re.Match[str]], str]]] = [
    (r"^#include .*\n", ""),
    # Remove the data members that are public only because their struct is an aggregate.
    (r"^  // Only .* remains an aggregate\.\n(?:  .*\w_ = .*;\n)+", ""),
    # Remove the overloads that only round a duration or a time, up to the next empty line.
    (r"^ *// ---- Overloads that round .*\n(?:.+\n)+", ""),
    # Remove the deleted overloads that refuse a braced batch.
    (r"^(?: *///.*\n)*(?: *template .*\n)?.*\(detail::pass_a_vector.* = delete;\n", ""),
    # Remove attributes, internal base classes, and the template heads that only lower an overload's rank.
    (r"\[\[(?s:.*?)\]\] ?| : public detail::opaque_result|^template <class = void>\n", ""),
    # Replace internal concepts with what they mean to a caller.
    (r"detail::needs_delivery", "std::convertible_to<delivery_handler>"),
    (r"detail::serializable<(\w+)>", r"serializer_for<default_serializer<\1>, \1>"),
    (r"detail::token_but<.*?> auto\b", "auto"),
    # Doxygen refuses to specialize a template that it has not seen.
    (r"^template <>\nstruct std::.*\n", ""),
    # Doxygen cannot tell where a constraint ends if the return type follows on the same line.
    (r"^( *requires .*?>) (cache<K, V> get)", r"\2"),
    # List the asynchronous forms after the others.
    (r"^  // ---- Asynchronous forms .*\n((?s:.*?))^ private:", r"  /// \\name Asynchronous forms\n  /// See async_call.\n  /// @{\n\n\1  /// @}\n private:"),
    # Without an empty line, Doxygen appends a member's comment to the trailing comment of the member before it.
    (r"(///<.*\n)(?= */// )", r"\1\n"),
    # The comment at the head describes the file.
    (r"\A(?://.*\n)+", lambda head: "/// \\file\n" + re.sub(r"(?m)^//", "///", head[0]) + "\n"),
    (r"\bdocs/([\w/-]+)\.md\b", r"[\1](../../\1/index.html)"),
]


def without_internals(header: str) -> str:
    for pattern, replacement in REWRITES:
        header = re.sub(pattern, replacement, header, flags=re.M)
    return header


def generate(output: pathlib.Path) -> None:
    if not shutil.which("doxygen"):
        sys.exit("the C++ API reference needs Doxygen, which is not installed: apt-get install doxygen")
    output.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="coterie-reference-") as folder:
        headers = pathlib.Path(folder, "coterie")
        headers.mkdir()
        for header in ROOT.glob("include/coterie/*.hpp"):
            (headers / header.name).write_text(without_internals(header.read_text(encoding="utf-8")), encoding="utf-8")
        settings = SETTINGS.format(headers=headers, root=ROOT, output=output.resolve())
        if subprocess.run(["doxygen", "-"], input=settings, text=True, cwd=folder, check=False).returncode != 0:
            sys.exit("Doxygen failed: correct the comments that it names above, in include/coterie")


def on_post_build(config: Mapping[str, str]) -> None:
    """MkDocs calls this function after it has written the site."""
    generate(pathlib.Path(config["site_dir"], "reference/cpp-api"))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    generate(pathlib.Path(sys.argv[1]))
