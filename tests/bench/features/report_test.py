#!/usr/bin/env python3
"""Tests the marking rule of the feature benchmark with invented figures."""

import unittest

from report import Cost, Row, details, marks, summary


def row(interface: str, *totals: float, is_client: bool = True) -> Row:
    return Row(interface, is_client, [Cost(total / 4, total * 3 / 4) for total in totals])


def marks_alone(*totals: float) -> list[str]:
    alone = row("Java", *totals)
    return marks(alone, [alone])


class Marks(unittest.TestCase):
    def test_a_cost_must_more_than_triple(self) -> None:
        self.assertEqual(marks_alone(4, 8, 12), [])
        self.assertEqual(marks_alone(4, 8, 13), ["grows 3.2×"])

    def test_growth_counts_between_any_two_sizes(self) -> None:
        self.assertEqual(marks_alone(100, 4, 16), ["grows 4.0×"])
        self.assertEqual(marks_alone(4, 16, 4), ["grows 4.0×"])

    def test_a_falling_cost_and_a_single_size_are_not_marked(self) -> None:
        self.assertEqual(marks_alone(400, 40, 4), [])
        self.assertEqual(marks_alone(4), [])

    def test_rows_are_compared_with_the_cheapest_client_at_the_same_size(self) -> None:
        rows = [row("Java", 40, 8, 4), row("Python", 16, 16, 12), row("TypeScript", 40, 20, 16), row("CLI", 80, 8, 4, is_client=False)]
        self.assertEqual([marks(one, rows) for one in rows], [[], [], ["4.0× Java"], ["5.0× Python"]])

    def test_only_a_client_sets_the_standard(self) -> None:
        rows = [row("C", 1, 1, 1, is_client=False), row("CLI", 9, 9, 9, is_client=False), row("Java", 8, 8, 8)]
        self.assertEqual([marks(one, rows) for one in rows], [[], [], []])
        self.assertEqual(marks(rows[1], rows[:2]), [])

    def test_the_tables_show_the_parts_and_the_marks(self) -> None:
        rows = [Row("C", False, [Cost(None, 0.0345), Cost(None, 1234)]), row("Java", 2000, 2000)]
        self.assertEqual([details(one) for one in rows], ["0.035 / 1,200", "500 + 1,500 / 500 + 1,500"])
        self.assertEqual(summary(rows), "**C 0.035/1,200**, Java 2,000/2,000")


if __name__ == "__main__":
    unittest.main()
