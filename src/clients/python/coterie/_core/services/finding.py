"""Makes the client: from arguments, else the environment, else the nodes of this machine."""

from __future__ import annotations

import asyncio
import math
import os
import re
import ssl
from typing import Sequence, Union

from ...errors import BadArgument, Error, Unavailable
from ..common.runtime import ErrorHandler, Runtime
from ..common.shapes import Json, ms
from ..session.options import SessionOptions
from ..transport import nodes
from ..transport.failover import LATENESS, Settings
from ..transport.http import Request, Timing
from ..transport.nodes import Node
from ..transport.transport import Transport
from .client import Client

Path = Union[str, "os.PathLike[str]"]
Addresses = Union[Path, Sequence[Path], None]
Trust = Union[Path, ssl.SSLContext, None]


async def client_for(addresses: Addresses, token: str | None, ca: Trust, timeout: float,
                     options: SessionOptions, on_error: ErrorHandler | None) -> Client:
    if not 0 < timeout < math.inf:
        raise BadArgument(f"invalid timeout {timeout}: use a finite number of seconds above 0")
    token = (os.environ.get("COTERIE_TOKEN", "") if token is None else token).strip()
    if not re.fullmatch("[!-~]*", token):
        raise BadArgument("the token contains invalid characters: expected cot_NAME_SECRET")
    if addresses is None:
        addresses = os.environ.get("COTERIE_API", "").strip() or None
    found = await _of_this_machine(timeout) if addresses is None else _named(listed(addresses))
    tls = _context(ca) if any(node.tls for node in found) else None
    settings = Settings(found, token, tls, timeout, options.enabled, options.ttl / 4,
                        options.follow_node)
    return Client(Runtime(on_error), settings, options)


def listed(addresses: Path | Sequence[Path]) -> list[Path]:
    if isinstance(addresses, str):
        return [part.strip() for part in addresses.split(",") if part.strip()]
    return [addresses] if isinstance(addresses, os.PathLike) else list(addresses)


def _named(addresses: list[Path]) -> list[Node]:
    if not addresses:
        raise BadArgument("the list of nodes is empty: specify at least one address")
    return list(dict.fromkeys(nodes.node_at(os.fspath(one)) for one in addresses))


def _context(ca: Trust) -> ssl.SSLContext:
    if isinstance(ca, ssl.SSLContext):
        return ca
    file = ca or os.environ.get("COTERIE_CA") or None
    try:
        context = ssl.create_default_context(cafile=file)
    except OSError as error:
        raise BadArgument(f"cannot read CA certificates from {file}: {error}") from None
    # With this option, which older Python versions set, a truncated response would look complete.
    context.options &= ~getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
    return context


async def _of_this_machine(timeout: float) -> list[Node]:
    """As the command does: other directories count only when no node lives in the own one."""
    if not hasattr(os, "geteuid"):
        raise Unavailable("cannot discover nodes on this system: set COTERIE_API")
    own = nodes.own_directory()
    live = (await _answering(nodes.nodes_in([own]), timeout)
            or await _answering(nodes.nodes_in(nodes.other_directories()), timeout))
    if not live:
        raise Unavailable(f"no node of this user responds (searched {own}): start one, "
                          "e.g. with `coterie dev`, or set COTERIE_API")
    names = {status["cluster"] for status in live.values()}
    ids = {status["cluster_id"] for status in live.values()} - {None}  # None: it is yet to join
    if len(names) > 1 or len(ids) > 1:
        told = ", ".join(f"{node} of {status['cluster']}" for node, status in live.items())
        raise BadArgument(f"the nodes on this machine belong to several clusters ({told}): "
                          "set COTERIE_API to the nodes of one cluster")
    return sorted(live, key=lambda node: not live[node]["ready"])


async def _answering(found: list[Node], timeout: float) -> dict[Node, Json]:
    """The status of each that gives one."""
    if not found:
        return {}
    transport = Transport(Runtime(), Settings(found, None, None, timeout))
    timing = Timing(ms(transport.patience), transport.patience + LATENESS)

    async def status_of(node: Node) -> Json:
        try:
            return (await transport.send(node, Request("GET", "status"), timing)).json
        except Error:
            return {}

    asking = [transport.runtime.spawn(status_of(node)) for node in found]
    try:
        # Once one node has responded, a frozen one must not delay the application's start.
        pending = set(asking)
        while pending and not any(task.done() and task.result() for task in asking):
            _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        await asyncio.wait(asking, timeout=transport.patience / 5)
        answers = [task.result() if task.done() else {} for task in asking]
    finally:
        await transport.close()
    return {node: status for node, status in zip(found, answers) if status}
