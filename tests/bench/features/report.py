"""Marks the rows of the feature benchmark, and formats them as Markdown. It measures nothing."""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

FACTOR = 3


class Cost(NamedTuple):
    """Microseconds of CPU time per item. `client` is None if the node is embedded, or the client is not part of coterie."""

    client: float | None
    node: float

    @property
    def total(self) -> float:
        return (self.client or 0) + self.node


class Row(NamedTuple):
    """One workload through one interface, with a cost for each size in ascending order."""

    interface: str
    is_client: bool
    costs: Sequence[Cost]


def marks(row: Row, rows: Sequence[Row]) -> list[str]:
    """Returns the reasons to mark a row. `rows` are those of the same workload and source tree."""
    totals = [cost.total for cost in row.costs]
    growth = max((larger / smaller for smaller, larger in itertools.combinations(totals, 2)), default=1)
    excess, cheapest = max(((total / cost.total, other.interface) for other in rows if other.is_client for total, cost in zip(totals, other.costs)),
                           default=(1, ""))
    return [text for factor, text in ((growth, f"grows {growth:.1f}×"), (excess, f"{excess:.1f}× {cheapest}")) if factor > FACTOR]


def figure(number: float) -> str:
    """Rounds to two significant digits."""
    rounded = float(f"{number:.2g}")
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:g}"


def line(*cells: str) -> str:
    return "| " + " | ".join(cells) + " |"


def header(*titles: str) -> str:
    return line(*titles) + "\n|" + "---|" * len(titles)


def details(row: Row) -> str:
    return " / ".join(figure(cost.node) if cost.client is None else f"{figure(cost.client)} + {figure(cost.node)}" for cost in row.costs)


def summary(rows: Sequence[Row]) -> str:
    """Returns the totals of one workload, with the marked rows in bold."""
    texts = ((row, f"{row.interface} {'/'.join(figure(cost.total) for cost in row.costs)}") for row in rows)
    return ", ".join(f"**{text}**" if marks(row, rows) else text for row, text in texts)
