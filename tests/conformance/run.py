#!/usr/bin/env python3
"""Runs the conformance scenarios for one client library. COTERIE must name the built CLI."""

import argparse
import pathlib
import sys

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from catalog import load_scenarios  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from nodes import finish  # noqa: E402
from rules import load_rules, run_rules  # noqa: E402
from testbed import open_testbed  # noqa: E402


def main() -> None:
    languages = {language.lower(): language for language in LANGUAGES}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("language", choices=languages)
    parser.add_argument("words", nargs="*", default=[""], help="run only the scenarios whose FILE.FUNCTION contains one of these")
    arguments = parser.parse_args()
    language = languages[arguments.language]
    rules, chosen = ({name: one for name, one in found.items() if language not in one.unsupported and any(word in name for word in arguments.words)}
                     for found in (load_rules(), load_scenarios()))
    if not rules and not chosen:
        parser.error(f"no scenario for {language} matches {' or '.join(arguments.words)}")
    with open_testbed([language], with_nodes=bool(chosen)) as bed:
        if rules:
            run_rules(bed, rules)
        for name, one in chosen.items():
            with bed.case(f"{name}: {one.feature}"):
                one.body(bed)
    finish()


if __name__ == "__main__":
    main()
