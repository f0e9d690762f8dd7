"""An SMTP server that records mail, and can stall its senders so that a fault hits running tasks."""

import contextlib
import email
import itertools
import socketserver
import threading
from collections.abc import Iterator


class MailServer(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.received: dict[str, list[str]] = {}  # The bodies for each subject.
        self.stalled = 0
        self.accepting = threading.Event()
        self.accepting.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    @contextlib.contextmanager
    def stalling(self) -> Iterator[None]:
        """Delays the greeting, so the mail of a sender that is killed meanwhile never arrives."""
        self.stalled = 0
        self.accepting.clear()
        try:
            yield
        finally:
            self.accepting.set()


class Connection(socketserver.StreamRequestHandler):
    server: MailServer

    def handle(self) -> None:
        if not self.server.accepting.is_set():
            self.server.stalled += 1
            self.server.accepting.wait()
        with contextlib.suppress(ConnectionError):
            self.wfile.write(b"220 ready\r\n")
            for command in self.rfile:
                if command.upper() == b"DATA\r\n":
                    self.wfile.write(b"354 continue\r\n")
                    mail = email.message_from_bytes(b"".join(itertools.takewhile(lambda line: line != b".\r\n", self.rfile)))
                    self.server.received.setdefault(mail["Subject"], []).append(" ".join(mail.get_payload().split()))
                self.wfile.write(b"250 ok\r\n")
