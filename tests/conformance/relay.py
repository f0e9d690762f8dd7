"""A Unix socket in front of a node, which injects the faults of a network or a proxy."""

import contextlib
import pathlib
import select
import socket
import threading

BAD_GATEWAY = b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


class Relay:
    """It serves until the process exits. `inject` chooses one of these faults:

    stall    It reads nothing. Afterwards it delivers what has waited, even if the client has gone.
    lose     Requests that start with `losing` reach the node, but their responses never reach the client.
    cut      It passes on what it has read of a request, and closes the connection.
    refuse   It closes the connection instead.
    proxy    It responds with the status 502 instead.
    """

    def __init__(self, path: pathlib.Path, node: pathlib.Path) -> None:
        self.address, self.node = str(path), str(node)
        self.fault, self.losing = "", b""
        self.requests = 0  # It counts a long request once for each part that arrives.
        self.changed = threading.Condition()
        self.connections: list[threading.Thread] = []
        self.clients: list[socket.socket] = []
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(self.address)
        self.listener.listen(1024)
        threading.Thread(target=self.accept, daemon=True).start()

    def inject(self, fault: str = "", losing: bytes = b"") -> None:
        with self.changed:
            self.fault, self.losing = fault, losing
            self.changed.notify_all()

    def disconnect(self) -> None:
        """Closes all current connections, including the idle ones."""
        while self.clients:
            with contextlib.suppress(OSError):
                self.clients.pop(0).shutdown(socket.SHUT_RDWR)

    def is_idle(self) -> bool:
        return not any(connection.is_alive() for connection in self.connections)

    def accept(self) -> None:
        while True:
            connection = threading.Thread(target=self.forward_requests, args=(self.listener.accept()[0],), daemon=True)
            connection.start()
            self.connections.append(connection)

    def forward_requests(self, client: socket.socket) -> None:
        is_lost = threading.Event()
        self.clients.append(client)
        with contextlib.suppress(OSError), client, socket.socket(socket.AF_UNIX) as node:
            node.connect(self.node)
            threading.Thread(target=self.forward_responses, args=(node, client, is_lost), daemon=True).start()
            readable = select.poll()
            readable.register(client, select.POLLIN)
            while readable.poll():
                with self.changed:
                    self.changed.wait_for(lambda: self.fault != "stall")
                    fault, losing = self.fault, self.losing
                data = client.recv(1 << 16)
                self.requests += bool(data)
                if fault == "cut" or fault == "lose" and data.startswith(losing):
                    is_lost.set()
                if fault == "proxy":
                    client.sendall(BAD_GATEWAY)
                elif fault != "refuse":
                    node.sendall(data)
                if not data or fault in ("cut", "refuse", "proxy"):
                    break
            node.shutdown(socket.SHUT_RDWR)

    def forward_responses(self, node: socket.socket, client: socket.socket, is_lost: threading.Event) -> None:
        with contextlib.suppress(OSError):
            while data := node.recv(1 << 16):
                if not is_lost.is_set():
                    client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)
