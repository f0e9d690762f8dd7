"""Where nodes are: addresses as users write them, and the control directories."""

from __future__ import annotations

import glob
import os
import re
import socket
import stat
from typing import NamedTuple
from urllib.parse import urlsplit

from ...errors import BadArgument

_PREFIX = re.compile(r"([A-Za-z0-9._~!$&'()*+,;=:@/-]|%[0-9A-Fa-f]{2})*")
_PACKAGED = "/run/coterie"


class Node(NamedTuple):
    """Has a path, or a host, a port and an optional prefix of all request paths."""

    path: str = ""
    host: str = ""
    port: int = 0
    tls: bool = False
    prefix: str = ""

    @property
    def authority(self) -> str:
        if self.path:
            return "localhost"
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def socket_path(self) -> str:
        """Looked up for each connection: a link may lead elsewhere after the node's restart."""
        path = os.path.join(self.path, "api.sock") if os.path.isdir(self.path) else self.path
        return os.path.realpath(path) if os.path.islink(path) else path

    def __str__(self) -> str:
        return self.path or f"{'https' if self.tls else 'http'}://{self.authority}{self.prefix}"


def node_at(address: str) -> Node:
    # The message does not repeat the address, for a token may have been put there.
    wrong = BadArgument("invalid node address: use http[s]://HOST:PORT[/PREFIX], or the path of a "
                        "socket or data directory, and pass any token separately")
    if "://" not in address:
        if "/" not in address and not os.path.exists(address):
            raise wrong
        if not hasattr(socket, "AF_UNIX"):
            raise BadArgument("this system has no Unix sockets: use http[s]://HOST:PORT")
        return Node(path=os.path.abspath(address))
    try:
        url = urlsplit(address)
        port, host = url.port, (url.hostname or "").encode("idna").decode()
    except ValueError:
        raise wrong from None
    if (url.scheme not in ("http", "https") or not host or "@" in url.netloc
            or not _PREFIX.fullmatch(url.path) or url.query or url.fragment):
        raise wrong
    tls = url.scheme == "https"
    return Node(host=host, port=(443 if tls else 80) if port is None else port, tls=tls,
                prefix=url.path.rstrip("/"))


def own_directory() -> str:
    """Where a node that was started like this process puts its links."""
    run = os.environ.get("XDG_RUNTIME_DIR", "")
    if _takes_a_folder(run):
        return os.path.join(run, "coterie")
    run = os.environ.get("RUNTIME_DIRECTORY", "").partition(":")[0]
    if os.path.isabs(run) and os.path.basename(run) == "coterie" and _is_trusted(run):
        return run
    return os.path.join(run, "coterie") if _takes_a_folder(run) else f"/tmp/coterie-{os.geteuid()}"


def other_directories() -> list[str]:
    """Returns the control directories of services and of this user's other logins."""
    user = os.geteuid()
    found = [f"/run/user/{user}/coterie", f"/tmp/coterie-{user}", _PACKAGED]
    found += [d for d in glob.glob("/run/*/coterie") if not _anybody_writes(os.path.dirname(d))]
    return sorted(set(found))


def nodes_in(directories: list[str]) -> list[Node]:
    """Live or not. A link has the node's process id in its name, so its target is what lasts."""
    links = [link for directory in directories if _is_trusted(directory)
             for link in glob.glob(os.path.join(glob.escape(directory), "*.api"))
             if re.search(r"-\d+\.api$", link)]
    return [Node(path=path) for path in sorted({os.path.realpath(link) for link in links})]


def _takes_a_folder(path: str) -> bool:
    return (os.path.isabs(path) and os.path.isdir(path) and os.access(path, os.W_OK | os.X_OK)
            and (os.geteuid() != 0 or os.stat(path).st_uid == 0))


def _anybody_writes(path: str) -> bool:
    try:
        return bool(os.stat(path).st_mode & stat.S_IWOTH)
    except OSError:
        return True


def _is_trusted(directory: str) -> bool:
    """Returns whether only this user, or for root the packaged node, can have put a link there."""
    try:
        about = os.lstat(directory)
    except OSError:
        return False
    if not stat.S_ISDIR(about.st_mode):
        return False
    if os.geteuid() == 0 and directory == _PACKAGED:
        return about.st_mode & 0o022 == 0
    return about.st_uid == os.geteuid() and about.st_mode & 0o077 == 0
