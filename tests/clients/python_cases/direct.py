"""Blocking calls that run in the application's thread, against mock nodes."""

import random
import socket
from unittest import mock

import coterie
from coterie._core.connections import DirectConnection
from coterie._core.nodes import Node

from .scripted import STREAM, answer, lines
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


def case_fragmented_responses_are_parsed_and_damaged_ones_raise_nothing_else(folder):
    def body_of(response):
        async def exchange():
            await connection.ask(b"", PATIENCE)
            return await connection.body()

        near, far = socket.socketpair()
        with near, far, mock.patch("coterie._core.connections.READ_SIZE", rng.randint(1, 120)):
            far.sendall(response)
            far.close()
            connection = DirectConnection(Node(path="mock"), near, bool)
            ended = raises((StopIteration, coterie.Indeterminate), exchange().send, None)
            return getattr(ended, "value", None)

    rng = random.Random(54)
    for _ in range(300):
        response = bytearray(rng.choice([answer(200, {}), STREAM + lines({}) + b"0\r\n\r\n"]))
        equal(body_of(response).strip(), b"{}")
        equal(body_of(response[:rng.randrange(len(response))]), None)
        response[rng.randrange(len(response))] = rng.randrange(256)
        body_of(response)
