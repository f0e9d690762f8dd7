"""Blocking calls that run in the application's thread, against mock nodes."""

import coterie

from .session_mock import SessionNode
from .support import PATIENCE, beside, equal, raises


def open_session(node):
    writing = beside(node.cluster.values.put, "k", "v")
    node.open()
    node.next("PUT values").respond(committed=1, revision=1)
    writing.result(PATIENCE)


def case_the_loop_retries_a_direct_write_with_the_same_number(folder):
    with SessionNode(folder) as node:
        open_session(node)
        writing = beside(node.cluster.values.put, "k", "v")
        equal(node.next("PUT values").drop().sequence, "2 1 0")
        equal(node.next("PUT values").respond(403).sequence, "2 1 0")
        raises(coterie.Indeterminate, writing.result, PATIENCE)
        beside(node.cluster.values.put, "k", "v")
        equal(node.next("PUT values").sequence, "3 2 2")


def case_closing_ends_direct_calls(folder):
    with SessionNode(folder) as node:
        open_session(node)
        values = node.cluster.values
        writing, reading = beside(values.put, "k", "v"), beside(values.get, "k")
        node.next("PUT values")
        node.next("GET values")
        node.is_ending = True
        node.cluster.close()
        raises(coterie.Indeterminate, writing.result, PATIENCE)
        raises(coterie.Closed, reading.result, PATIENCE)
        raises(coterie.Closed, values.put, "k", "v")
