"""The list of scenarios."""

import dataclasses
import importlib
import pathlib
from collections.abc import Callable

from testbed import Testbed

Body = Callable[[Testbed], None]


@dataclasses.dataclass(frozen=True)
class Scenario:
    area: str
    feature: str
    unsupported: tuple[str, ...]
    timing: bool
    body: Body


def scenario(area: str, feature: str, unsupported: tuple[str, ...] = (), *, timing: bool = False) -> Callable[[Body], Scenario]:
    """Declares a scenario. Every language must pass it, except those in `unsupported`. Set `timing` if a pause of the machine can fail it."""
    return lambda body: Scenario(area, feature, unsupported, timing, body)


def load_scenarios() -> dict[str, Scenario]:
    """Returns the scenarios of all files in scenarios/, by FILE.FUNCTION."""
    files = sorted(pathlib.Path(__file__).with_name("scenarios").glob("*.py"))
    return {f"{file.stem}.{name}": value for file in files
            for name, value in vars(importlib.import_module(f"scenarios.{file.stem}")).items() if isinstance(value, Scenario)}
