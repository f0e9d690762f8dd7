"""Connected sockets that no child process keeps: a copy would keep a dead owner's lock."""

from __future__ import annotations

import asyncio
import contextlib
import os
import select
import socket
import ssl
import weakref
from typing import Any, Callable, cast

from ..common import native
from ..common.blocking_calls import call_in_thread
from ..common.waiting import within
from .nodes import Node

# It waits for up to this many milliseconds, and returns a true value if the socket is ready.
Poller = Callable[[float], object]

MAX_UNSENT = 64 << 10  # The system buffers this much of an upload, so that its progress shows.

_all: weakref.WeakSet[socket.socket] = weakref.WeakSet()
_no_fork = native.new_lock()  # from making a socket until it is in _all


def _leave_to_parent() -> None:
    """The numbers stay in use, for the objects that have them will close them some time."""
    _no_fork.release()
    numbers = [s.fileno() for s in _all if s.fileno() >= 0]
    if numbers:
        with open(os.devnull, "rb") as nothing:
            for number in numbers:
                os.dup2(nothing.fileno(), number, inheritable=False)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_no_fork.acquire, after_in_parent=_no_fork.release,
                        after_in_child=_leave_to_parent)


def poller(sock: socket.socket, for_writing: bool = False) -> Poller:
    if not hasattr(select, "poll"):
        wait = native.original("select", "select")
        reading, writing = ((), (sock,)) if for_writing else ((sock,), ())
        return lambda timeout_ms: any(wait(reading, writing, (), timeout_ms / 1000))
    events = native.original("select", "poll")()
    events.register(sock, select.POLLOUT if for_writing else select.POLLIN)
    return cast(Poller, events.poll)


async def connected(node: Node, timeout: float) -> socket.socket:
    """Raises OSError. The addresses of a host share the time."""
    if node.path:
        return await _connected(socket.AF_UNIX, node.socket_path(), timeout)
    resolve = native.original("socket", "getaddrinfo")
    try:
        found = resolve(node.host, node.port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    except socket.gaierror:
        found = await within(timeout, call_in_thread(resolve, node.host, node.port,
                                                     socket.AF_UNSPEC, socket.SOCK_STREAM))
    for family, _, _, _, address in found[:-1]:
        with contextlib.suppress(OSError):
            return await _connected(family, address, timeout / len(found))
    return await _connected(found[-1][0], found[-1][4], timeout / len(found))


def with_tls(sock: socket.socket, context: ssl.SSLContext, host: str) -> ssl.SSLSocket:
    """Replaces a socket with a TLS socket that has not begun its handshake."""
    with _no_fork:
        made = context.wrap_socket(sock, server_hostname=host, do_handshake_on_connect=False,
                                   suppress_ragged_eofs=False)
        _all.add(made)
    return made


async def _connected(family: int, address: Any, timeout: float) -> socket.socket:
    new_socket = native.original("socket", "socket")
    with _no_fork:
        made: socket.socket = new_socket(family, socket.SOCK_STREAM)
        _all.add(made)
    try:
        made.setblocking(False)
        if isinstance(address, str):
            made.connect(address)  # is through at once, or fails
        else:
            made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with contextlib.suppress(AttributeError, OSError):  # Not every system has this option.
                made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, MAX_UNSENT)
            await within(timeout, asyncio.get_running_loop().sock_connect(made, address))
    except BaseException as error:
        made.close()
        if isinstance(error, OSError) and error.errno and error.errno > 0:
            error.strerror = os.strerror(error.errno)  # asyncio only says "Connect call failed".
        raise
    return made
