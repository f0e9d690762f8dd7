"""Tells a node's responses from those of anything else on the way. This module does no I/O."""

from __future__ import annotations

import json
import re

from ...errors import Error, Indeterminate, Limit, Unavailable, error_of
from ..common.shapes import Json
from .http import Reply, Request
from .nodes import Node

PROBLEM_TYPE = "application/problem+json"

_DECODER = json.JSONDecoder()
_ETAG = re.compile('(W/)?"[0-9]{1,20}"')

# A success of these routes has this field. A route that ends in "/" has a name. Every other read
# returns "items", and every other write returns nothing.
_FIELDS = {tuple(route.split()): field for field, routes in {
    "revision": ["PUT values/", "DELETE values/", "POST transactions"],
    "ids": ["POST queues/", "POST queue-batches/", "POST journals/", "POST journal-batches/"],
    "count": ["DELETE queue-keys/", "POST aside/", "DELETE aside/", "POST entries/", "GET cursors/",
              "PATCH jobs/", "POST runs/", "DELETE runs/"],
    "name": ["GET locks/", "GET elections/", "GET queues/"],
    "id": ["GET jobs/", "PUT jobs/", "GET entry/"],
    "node": ["GET status", "PATCH cluster", "PATCH node"],
    "position": ["GET session/cursors/", "POST session/cursors/", "PUT session/cursors/",
                 "GET instance-cursors/"],
    "items": ["POST questions/", "POST leases/caches"],
    "attempts": ["PUT queues/"],
    "run": ["GET output/"],
    "times": ["POST schedule"],
    "data": ["GET directories"],
    "passive": ["GET instances/"],
    "sets": ["GET plugins"],
    "token": ["POST tokens/"],
    "lease": ["POST leases/caches/"],
    "handle": ["POST sessions"],
    "valid_ms": ["POST session/renew"],
    "tickets": ["POST session/poll"],
    "fence": ["POST session/locks/"],
    "released": ["DELETE session/locks/"],
}.items() for route in routes}
# A success of these writes also has the log index at which it took effect.
_INDEXED = {("POST", "session/locks/"), ("PUT", "session/queues/"), ("PUT", "session/runners/"),
            ("DELETE", "session/runners/"), ("PATCH", "session")}


class NotSent(Unavailable):
    """The attempt has ended before it left the client, so it is no failure of a node."""


def required_field(method: str, route: str) -> str | None:
    return _FIELDS.get((method, route), "items" if method == "GET" else None)


def _number_in(field: str) -> int | None:
    return int(field) if field.isdecimal() and len(field) <= 20 else None


def object_in(data: bytes | bytearray) -> Json:
    """Returns the JSON object in `data`, or an empty one if there is none."""
    try:
        text = data.decode().strip(" \t\r\n")
        found, end = _DECODER.raw_decode(text)
    except (ValueError, RecursionError):
        return {}
    return found if isinstance(found, dict) and end == len(text) else {}


def foreign(node: Node, status: int) -> Error:
    """Returns the error for a response that no node has sent. All but a 413 count as lost."""
    if status == 413:
        return Limit(f"a proxy at {node} refused the request with HTTP status 413: send less data, "
                     "or raise the proxy's limit for request bodies", {"proxy_status": status})
    return Indeterminate(f"{node} responded with HTTP status {status}, but not as a coterie node "
                         "does: check the address and any proxy", {"proxy_status": status})


def is_blocked_by_proxy(error: Error) -> bool:
    """Returns whether a proxy does not pass on this kind of request."""
    return error.problem.get("proxy_status") in (403, 404, 405, 413)


def error_in(node: Node, status: int, headers: dict[str, str], body: bytes) -> Error:
    is_problem = status >= 400 and headers.get("content-type", "").lower().startswith(PROBLEM_TYPE)
    problem = object_in(body) if is_problem else {}
    if not isinstance(problem.get("code"), str) or "repeat" not in problem:
        return foreign(node, status)
    problem = {"title": f"{node} responded with HTTP status {status}", **problem, "status": status}
    for header, name in (("retry-after", "retry_after"), ("coterie-index", "log_index")):
        if (number := _number_in(headers.get(header, ""))) is not None:
            problem[name] = number
    return error_of(problem)


def reply_to(request: Request, node: Node, status: int, headers: dict[str, str],
             body: bytes) -> Reply:
    """Returns a node's success, or raises its error. Raises Indeterminate for anything else."""
    if status >= 300:
        raise error_in(node, status, headers, body)
    route = request.route if request.name is None else request.route + "/"
    members: Json = {}
    if route == "values/" and request.method == "GET":
        is_valid = status == 200 and bool(_ETAG.fullmatch(headers.get("etag", "")))
    elif field := required_field(request.method, route):
        members = object_in(body)
        is_valid = field in members
    else:
        is_valid = status in (202, 204)
    index: int | None = 0
    if "coterie-index" in headers or (request.method, route) in _INDEXED:
        index = _number_in(headers.get("coterie-index", ""))
    if not is_valid or index is None:
        raise foreign(node, status)
    return Reply(headers, body, members, index)
