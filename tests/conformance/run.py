#!/usr/bin/env python3
"""Runs the conformance scenarios for one client library, or for all side by side. COTERIE must name the built CLI."""

import argparse
import contextlib
import pathlib
import sys
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from catalog import load_scenarios  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from nodes import finish  # noqa: E402
from rules import load_rules, running_rules  # noqa: E402
from testbed import Testbed, open_testbed  # noqa: E402


def main() -> None:
    def select(found: dict, language: str) -> dict:
        return {f"{language} {name}": one for name, one in found.items()
                if one.timing == arguments.timing and language not in one.unsupported and any(word in name for word in arguments.words)}

    def prepare(language: str) -> Testbed:
        return cleanup.enter_context(open_testbed([language], with_nodes=bool(select(scenarios, language))))

    def run(bed: Testbed) -> None:
        chosen = select(rules, bed.language)
        with running_rules(bed, chosen) if chosen else contextlib.nullcontext():
            for name, one in select(scenarios, bed.language).items():
                with bed.case(f"{name}: {one.feature}"):
                    one.body(bed)

    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("language", nargs="?", default="all", choices=["all", *map(str.lower, LANGUAGES)])
    parser.add_argument("words", nargs="*", default=[""], help="run only the scenarios whose FILE.FUNCTION contains one of these")
    parser.add_argument("--timing", action="store_true", help="run the scenarios that need an idle machine, instead of the others")
    arguments = parser.parse_intermixed_args()
    rules, scenarios = load_rules(), load_scenarios()
    languages = [language for language in LANGUAGES if arguments.language in ("all", language.lower()) and select(rules | scenarios, language)]
    if not languages:
        parser.error(f"no scenario matches {' or '.join(arguments.words)} {'with' if arguments.timing else 'without'} --timing")
    with contextlib.ExitStack() as cleanup, ThreadPoolExecutor(len(languages)) as pool:
        beds = list(pool.map(prepare, languages))  # No scenario competes with a compiler.
        # Only the main thread receives Ctrl-C, so a single language runs there.
        list((pool.map if len(beds) > 1 else map)(run, beds))
    finish()


if __name__ == "__main__":
    main()
