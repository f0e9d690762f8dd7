"""Lists keys from a view, which one node keeps at one revision."""

from __future__ import annotations

import contextlib

from ...errors import Error, Indeterminate, Unavailable
from ...records import Value
from ..common.shapes import Json, optional_name, parse
from ..transport.http import Path, Request
from ..transport.nodes import Node
from ..transport.retries import Tries, passes
from .client import Client

PAGE_SIZE = 1000


class View:
    def __init__(self, client: Client, prefix: str) -> None:
        self._client = client
        self._transport = client.transport
        self._query = {"prefix": optional_name(prefix), "limit": PAGE_SIZE}
        self._node: Node | None = None
        self._position: Json | None = None  # It is None before the first page and after the last.
        self._is_closed = False

    async def next_page(self) -> list[Value] | None:
        """Returns None after the last page."""
        if not self._node:
            self._node, page = await self._open()
        elif self._position:
            request = self._request(**self._position)
            page = (await self._transport.call(request, only_at=self._node)).json
        else:
            return None
        if page["next"] is None:
            self._position = None
            self._client.streams.discard(self.close)
        else:
            self._position = {"view": page["view"], "after": page["next"]}
            self._client.streams.add(self.close)
        return [parse(Value, item) for item in page["items"]]

    async def _open(self) -> tuple[Node, Json]:
        tries, request = Tries(self._transport, urgent=True), self._request(view="new")
        while True:
            node = self._transport.node
            try:
                return node, (await self._transport.attempt(node, request, tries.begin_attempt(),
                                                            end=tries.end)).json
            except Indeterminate as error:
                await tries.after(node, Unavailable(str(error)))
            except Error as error:
                if not passes(error):
                    raise
                await tries.after(node, error)

    def _request(self, **query: object) -> Request:
        return Request("GET", "values", query={**self._query, **query}, path=Path.ALONE)

    async def close(self) -> None:
        """Makes one attempt to free the view, which otherwise expires."""
        position = self._position
        if self._node and position and not self._is_closed and not self._client.is_inherited():
            self._is_closed = True
            self._client.streams.discard(self.close)
            request = Request("DELETE", "views", query={"view": position["view"]}, path=Path.ALONE)
            with contextlib.suppress(Error):
                await self._transport.attempt(self._node, request, self._transport.attempt_time)
