"""The package still has the names and accepts the calls of every release. See released_api.py."""

import shutil
from pathlib import Path

import pytest

import coterie
from released_api import RECORD, api_of, parse

PACKAGE = Path(coterie.__file__).parent
RELEASED = parse(RECORD.read_text())


def parameters_of(member: str) -> tuple[list[str], set[str], set[str]]:
    """Returns the names of the positional parameters, of all, and of the required ones."""
    words = [word for word in member.partition("(")[2][:-1].split(",") if word not in ("", "/")]
    end = next((index for index, word in enumerate(words) if word.startswith("*")), len(words))
    names = [word.rstrip("=") for word in words]
    return names[:end], set(names) - {"*"}, {word for word in words if word.isidentifier()}


def accepts_calls_of(released: str, current: str) -> bool:
    old_positions, old_names, old_required = parameters_of(released)
    positions, names, required = parameters_of(current)
    # A position may have a new name if the older name has become a keyword-only alias.
    return (old_names <= names and required <= old_required
            and len(old_positions) <= len(positions)
            and all(old == new or old not in positions
                    for old, new in zip(old_positions, positions)))


def lost_in(package: Path) -> list[str]:
    current = {(owner, member.partition("(")[0]): member for owner, member in api_of(package)}
    return sorted(f"{owner}.{member}" for owner, member in RELEASED
                  if (found := current.get((owner, member.partition("(")[0]))) is None
                  or "(" in member and not ("(" in found and accepts_calls_of(member, found)))


def test_nothing_that_was_released_is_lost() -> None:
    assert len(RELEASED) > 1000
    assert lost_in(PACKAGE) == []


@pytest.mark.parametrize("file, old, new, lost", [
    ("__init__.py", '"atomic_read", ', "", "coterie.atomic_read(path)"),
    ("_blocking/cluster.py", "    drop = call(aio.Queue.drop)\n", "", "coterie.Queue.drop()"),
    ("aio/_holds.py", "self.fence = ", "self.token = ", "coterie.Hold.fence"),
    ("aio/_journals.py", "read(self, after: int = 0, *, limit", "read(self, after: int = 0, *, max",
     "coterie.Journal.read(after=,*,limit=)"),
    ("aio/_journals.py", "read(self, after: int = 0", "read(self, after: int",
     "coterie.aio.Journal.read(after=,*,limit=)"),
    ("records.py", "    first: int\n    last: int\n", "    last: int\n    first: int\n",
     "coterie.Gap.__init__(first,last)")],
    ids=["export", "method", "attribute", "keyword", "default", "order"])
def test_an_incompatible_change_is_found(tmp_path: Path, file: str, old: str, new: str,
                                         lost: str) -> None:
    package = shutil.copytree(PACKAGE, tmp_path / "coterie")
    (package / file).write_text((package / file).read_text().replace(old, new))
    assert lost in lost_in(package)
