#!/usr/bin/env python3
"""Checks that the feature matrix in docs/reference/clients.md matches the scenarios. COTERIE must be set, but is not run."""

import argparse
import pathlib
import re
import sys

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from catalog import load_scenarios  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from nodes import check, finish  # noqa: E402

PAGE = TESTS.parent / "docs/reference/clients.md"
MARKER = "<!-- tests/conformance/matrix.py --write generates this table. -->\n\n"


def table() -> str:
    scenarios = load_scenarios().values()
    areas = [one.area for one in scenarios]
    lines = [f"| Area | Feature | {' | '.join(LANGUAGES)} |", "|---" * (2 + len(LANGUAGES)) + "|"]
    for one in sorted(scenarios, key=lambda one: areas.index(one.area)):
        lines.append(f"| {one.area} | {one.feature} | {' | '.join('no' if language in one.unsupported else 'yes' for language in LANGUAGES)} |")
    return "\n".join(lines) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="update the page first")
    expected, count = re.subn(re.escape(MARKER) + r"(\|.*\n)*", lambda _: MARKER + table(), PAGE.read_text(encoding="utf-8"))
    if parser.parse_args().write:
        PAGE.write_text(expected, encoding="utf-8")
    check("the page has one feature matrix", count == 1, f"{MARKER} occurs {count} times")
    check("the matrix matches the scenarios", PAGE.read_text(encoding="utf-8") == expected, "run tests/conformance/matrix.py --write")
    finish()


if __name__ == "__main__":
    main()
