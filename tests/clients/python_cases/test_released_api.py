"""The package accepts the calls of the previous release, except for the listed removals."""

import shutil
from pathlib import Path

import pytest

import coterie
from released_api import RECORD, api_of, parse

PACKAGE = Path(coterie.__file__).parent
RELEASED = parse(RECORD.read_text())

# These are members such as "coterie.Queue.drop", and parameters such as "coterie.Queue.add(delay)".
# Recording the next release empties this set.
REMOVED: set[str] = set()


def parameters_of(member: str) -> tuple[list[str], set[str], set[str]]:
    """Returns the names of the positional parameters, of all, and of the required ones."""
    words = [word for word in member.partition("(")[2][:-1].split(",") if word not in ("", "/")]
    end = next((index for index, word in enumerate(words) if word.startswith("*")), len(words))
    names = [word.rstrip("=") for word in words]
    return names[:end], set(names) - {"*"}, {word for word in words if word.isidentifier()}


def losses(released: str, current: str | None) -> list[str]:
    """Returns the member if it is missing or incompatible, and otherwise its lost parameters."""
    name = released.partition("(")[0]
    if current is None or "(" in released and "(" not in current:
        return [name]
    if "(" not in released:
        return []
    old_positions, old_names, old_required = parameters_of(released)
    positions, names, required = parameters_of(current)
    # A position may have a new name if its old name is gone, which counts as a lost parameter.
    renamed = {new for old, new in zip(old_positions, positions) if old not in names}
    if (not required <= old_required | renamed or len(old_positions) > len(positions)
            or any(old != new and old in names for old, new in zip(old_positions, positions))):
        return [name]
    return [f"{name}({parameter})" for parameter in old_names - names]


def lost_in(package: Path) -> set[str]:
    current = {(owner, member.partition("(")[0]): member for owner, member in api_of(package)}
    return {f"{owner}.{loss}" for owner, member in RELEASED
            for loss in losses(member, current.get((owner, member.partition("(")[0])))}


def test_exactly_the_listed_names_are_removed() -> None:
    assert len(RELEASED) > 1000
    assert lost_in(PACKAGE) == REMOVED


@pytest.mark.parametrize("file, old, new, lost", [
    ("__init__.py", '"atomic_read", ', "", "coterie.atomic_read"),
    ("_blocking/cluster.py", "    drop = call(aio.Queue.drop)\n", "", "coterie.Queue.drop"),
    ("aio/_holds.py", "self.fence = ", "self.token = ", "coterie.Hold.fence"),
    ("aio/_journals.py", "read(self, after: int = 0, *, limit", "read(self, after: int = 0, *, max",
     "coterie.Journal.read(limit)"),
    ("aio/_journals.py", "read(self, after: int = 0", "read(self, after: int",
     "coterie.aio.Journal.read"),
    ("records.py", "    first: int\n    last: int\n", "    last: int\n    first: int\n",
     "coterie.Gap.__init__")],
    ids=["export", "method", "attribute", "keyword", "default", "order"])
def test_an_incompatible_change_is_found(tmp_path: Path, file: str, old: str, new: str,
                                         lost: str) -> None:
    package = shutil.copytree(PACKAGE, tmp_path / "coterie")
    (package / file).write_text((package / file).read_text().replace(old, new))
    assert lost in lost_in(package)
