#!/usr/bin/env python3
"""Runs the conformance scenarios for one client library, or for all side by side. COTERIE must name the built CLI."""

import argparse
import contextlib
import multiprocessing
import pathlib
import sys
import threading
from concurrent.futures import ProcessPoolExecutor

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from catalog import load_scenarios  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from nodes import finish, results  # noqa: E402
from rules import load_rules, running_rules  # noqa: E402
from testbed import open_testbed  # noqa: E402


def select(found: dict, language: str, arguments: argparse.Namespace) -> dict:
    return {f"{language} {name}": one for name, one in found.items()
            if one.timing == arguments.timing and language not in one.unsupported and any(word in name for word in arguments.words)}


def run(language: str, arguments: argparse.Namespace, built: threading.Barrier) -> dict[str, int]:
    """Runs one language's scenarios, and returns the numbers of checks. It has its own process, so that its scripted nodes delay no others."""
    sys.stdout.reconfigure(write_through=False)  # Each line is written at once, even with PYTHONUNBUFFERED.
    rules, scenarios = (select(found, language, arguments) for found in (load_rules(), load_scenarios()))
    try:
        with open_testbed([language], with_nodes=bool(scenarios)) as bed, contextlib.suppress(threading.BrokenBarrierError):
            built.wait()  # No scenario competes with a compiler.
            with running_rules(bed, rules) if rules else contextlib.nullcontext():
                for name, one in scenarios.items():
                    with bed.case(f"{name}: {one.feature}"):
                        one.body(bed)
    except BaseException:
        built.abort()
        raise
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("language", nargs="?", default="all", choices=["all", *map(str.lower, LANGUAGES)])
    parser.add_argument("words", nargs="*", default=[""], help="run only the scenarios whose FILE.FUNCTION contains one of these")
    parser.add_argument("--timing", action="store_true", help="run the scenarios that need an idle machine, instead of the others")
    arguments = parser.parse_intermixed_args()
    found = load_rules() | load_scenarios()
    languages = [language for language in LANGUAGES if arguments.language in ("all", language.lower()) and select(found, language, arguments)]
    if not languages:
        parser.error(f"no scenario matches {' or '.join(arguments.words)} {'with' if arguments.timing else 'without'} --timing")
    with multiprocessing.Manager() as manager, ProcessPoolExecutor(len(languages)) as pool:
        built = manager.Barrier(len(languages))
        for future in [pool.submit(run, language, arguments, built) for language in languages]:
            for verdict, count in future.result().items():
                results[verdict] += count
    finish()


if __name__ == "__main__":
    main()
