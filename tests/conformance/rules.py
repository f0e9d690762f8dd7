"""Declares and runs the scenarios in protocol/, each of which checks a rule of the session protocol against scripted nodes."""

import contextlib
import dataclasses
import importlib
import pathlib
import re
import time
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from nodes import TIMING, check
from remote import Driver, environment
from scripted_node import ScriptedNode
from testbed import INTERNAL_ERRORS, Testbed

HERE = pathlib.Path(__file__).resolve().parent
SPECIFICATION = HERE.parents[1] / "docs/reference/session-protocol.md"
SECTIONS = re.findall(r"^#{2,3} (.+)$", SPECIFICATION.read_text(), re.M)
CONCURRENCY = 4 if TIMING else 12  # This many scenarios run at once, in addition to the slow ones.


@dataclasses.dataclass(frozen=True)
class Rule:
    section: str
    title: str
    body: Callable[..., None]
    cases: dict[str, Any] | None
    slow: bool
    timing: bool
    unsupported: tuple[str, ...]


def rule(section: str, title: str, cases: dict[str, Any] | None = None, *, slow: bool = False, timing: bool = False,
         unsupported: tuple[str, ...] = ()) -> Callable[..., Rule]:
    """Declares a scenario, whose body gets a new node and, if there are `cases`, runs once for each.

    A `slow` one waits for a client's timer. Set `timing` if a pause of the machine can fail it.
    """
    assert section in SECTIONS, f"{SPECIFICATION.name} has no section {section!r}"
    return lambda body: Rule(section, title, body, cases, slow, timing, unsupported)


def load_rules() -> dict[str, Rule]:
    """Returns the scenarios by protocol.FILE.FUNCTION, with one for each case."""
    found = {}
    for file in sorted(HERE.glob("protocol/*.py")):
        for name, one in vars(importlib.import_module(f"protocol.{file.stem}")).items():
            if isinstance(one, Rule) and one.cases:
                for label, case in one.cases.items():
                    found[f"protocol.{file.stem}.{name}[{label}]"] = dataclasses.replace(one, body=lambda node, body=one.body, case=case: body(node, case))
            elif isinstance(one, Rule):
                found[f"protocol.{file.stem}.{name}"] = one
    return found


@contextlib.contextmanager
def running_rules(bed: Testbed, rules: dict[str, Rule]) -> Iterator[None]:
    """Runs the scenarios concurrently in one driver, and reports each as a check. The slow ones continue while the block runs."""
    def run(name: str) -> tuple[str, bool, str]:
        began, title = time.monotonic(), f"{name}: {rules[name].section}: {rules[name].title}"
        try:
            with contextlib.ExitStack() as cleanup:
                rules[name].body(ScriptedNode(driver, bed.folder, cleanup))
            return f"{title} ({time.monotonic() - began:.1f} s)", True, ""
        except Exception:
            return title, False, traceback.format_exc()

    log = bed.folder / "protocol.log"
    driver = Driver(bed.language, bed.commands[bed.language], log, environment(COTERIE_BIN=str(HERE / "scripted_attach.py")))
    with ThreadPoolExecutor(len(rules)) as waiting, ThreadPoolExecutor(CONCURRENCY) as working:
        slow = [waiting.submit(run, name) for name in rules if rules[name].slow]
        for report in working.map(run, [name for name in rules if not rules[name].slow]):
            check(*report)
        yield
        for future in slow:
            check(*future.result())
    logged = log.read_text(errors="replace")
    start = max(map(logged.find, INTERNAL_ERRORS))
    check(f"the {bed.language} client survives the scripted nodes without an internal error", driver.process.poll() is None and start < 0,
          logged[start:][:2000] if start >= 0 else logged[-2000:])
    driver.kill()
