"""The messages between a worker and a child of its process pool."""

from __future__ import annotations

import pickle
import socket
import threading
from typing import Any


class Channel:
    """Sends tuples over a socket. Any thread can send, but only one may receive."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self._sending = threading.RLock()  # A finalizer or a signal handler may log.

    def send(self, *message: object) -> None:
        data = pickle.dumps(message)
        with self._sending:
            self.socket.sendall(len(data).to_bytes(8, "big") + data)

    def receive(self) -> tuple[Any, ...]:
        """Raises ConnectionError if the other side has closed the channel."""
        return tuple(pickle.loads(self._read(int.from_bytes(self._read(8), "big"))))

    def _read(self, size: int) -> bytearray:
        data = bytearray()
        while len(data) < size:
            if not (part := self.socket.recv(min(size - len(data), 1 << 16))):
                raise ConnectionError("the channel is closed")
            data += part
        return data
