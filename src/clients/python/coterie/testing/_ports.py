"""Loopback ports that parallel test processes do not take from each other."""

from __future__ import annotations

import contextlib
import random
import socket

# These are below Linux's ephemeral ports, which a connection could take while a node restarts.
_PORTS = range(30_500, 32_768)


def reserve_port(reservations: contextlib.ExitStack) -> int:
    """Returns a free TCP and UDP port, which stays reserved until `reservations` closes."""
    for port in random.SystemRandom().sample(_PORTS, len(_PORTS)):
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as reservation:
            reservation.bind(f"\0coterie-test-port-{port}")
            for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                with socket.socket(type=kind) as probe:
                    probe.bind(("127.0.0.1", port))
            reservations.enter_context(reservation.dup())
            return port
    raise OSError(f"cannot start a node: no port from {_PORTS[0]} to {_PORTS[-1]} is free")
