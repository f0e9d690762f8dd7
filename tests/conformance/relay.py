"""A Unix socket in front of a node, which can lose the responses to one kind of request."""

import contextlib
import pathlib
import socket
import threading


class Relay:
    """While `losing` is set, requests that start with it reach the node, but their responses never reach the client. It serves until the process exits."""

    def __init__(self, path: pathlib.Path, node: pathlib.Path) -> None:
        self.address, self.node = str(path), str(node)
        self.losing: bytes | None = None
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(self.address)
        self.listener.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            threading.Thread(target=self.forward_requests, args=(self.listener.accept()[0],), daemon=True).start()

    def forward_requests(self, client: socket.socket) -> None:
        is_lost = threading.Event()
        with contextlib.suppress(OSError), client, socket.socket(socket.AF_UNIX) as node:
            node.connect(self.node)
            threading.Thread(target=self.forward_responses, args=(node, client, is_lost), daemon=True).start()
            while data := client.recv(1 << 16):
                if (losing := self.losing) and data.startswith(losing):
                    is_lost.set()
                node.sendall(data)
            node.shutdown(socket.SHUT_RDWR)

    def forward_responses(self, node: socket.socket, client: socket.socket, is_lost: threading.Event) -> None:
        with contextlib.suppress(OSError):
            while (data := node.recv(1 << 16)) and not is_lost.is_set():
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)
