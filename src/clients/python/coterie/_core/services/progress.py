"""Sends the progress of a queue entry in the background."""

from __future__ import annotations

import asyncio

from ...errors import Error, Indeterminate, LockLost
from ..common.runtime import log
from ..transport.http import Request
from ..transport.retries import passes
from .work import Piece

INTERVAL = 0.25  # The seconds between the requests for one entry.
MAX_TEXT = 1_000  # The cluster keeps this many bytes, so further characters are not sent.


class Progress:
    """Keeps only the latest text, and sends one request at a time until the delivery ends."""

    def __init__(self, piece: Piece) -> None:
        self._piece = piece
        self._client = piece._worker.client
        self._text: str | None = None
        self._sender: asyncio.Task[None] | None = None

    def update(self, text: str) -> bool:
        """Stores the text from any thread. If it returns True, call `start` on the event loop."""
        previous, self._text = self._text, str(text)[:MAX_TEXT]
        return previous is None

    def start(self) -> None:
        self._sender = self._sender or self._client.spawn(self._send_changes())

    async def _send_changes(self) -> None:
        sent = None
        try:
            while not self._piece.is_settled and not self._piece.stop.is_set():
                text = self._text
                if text is not None and text != sent:
                    sent = text if await self._send(text) else None
                await asyncio.sleep(INTERVAL)
        except LockLost:
            pass  # The delivery has ended.
        except Error as error:
            log.warning("cannot report the progress of entry %s: %s", self._piece.record.id, error)

    async def _send(self, text: str) -> bool:
        """Makes one attempt, and returns False after a temporary failure."""
        transport, entry = self._client.transport, self._piece.record
        request = Request("PUT", "progress", entry.queue, {"id": entry.id, "fence": entry.fence},
                          text.encode(errors="replace"))
        try:
            await transport.attempt(transport.node, request, transport.attempt_time)
        except Error as error:
            if passes(error) or isinstance(error, Indeterminate):
                return False
            raise
        return True
