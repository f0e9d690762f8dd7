"""The folders that an application may use in its node's data directory and shared directory."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Literal, get_args

from ...errors import BadArgument, NotFound, Unavailable
from ..common.shapes import Json
from ..transport.http import Request
from .client import Client

DataFolder = Literal["logs", "tmp", "caches"]
SharedFolder = Literal["data", "caches", "export", "import", "plugins"]


@dataclass(frozen=True)
class Location:
    root: Path
    folder: str | None
    is_shared: bool

    def prepare(self) -> Path:
        """Creates the folder. A hung mount blocks this, so never call it on the event loop."""
        try:
            (self.root / (".coterie-home" if self.is_shared else "")).stat()
            if self.folder:
                (self.root / self.folder).mkdir(exist_ok=True)
        except OSError as error:
            raise Unavailable(f"cannot use the directory {self.root}: {error}; check that it is "
                              "mounted and writable on this machine") from error
        return self.root / (self.folder or "")


async def locate(client: Client, kind: Literal["data", "shared"], folder: str | None) -> Location:
    is_shared, node = kind == "shared", client.transport.nodes[0]
    known = get_args(SharedFolder if is_shared else DataFolder)
    if folder is not None and folder not in known:
        raise BadArgument(f"invalid folder {folder!r}: use one of {', '.join(known)}")
    roots = client.part(_roots)
    if not roots.get(kind):
        reply = await client.transport.call(Request("GET", "directories"), only_at=node)
        roots.update(reply.json)
    if roots[kind] is None:
        raise NotFound(f"{node} has no {kind} directory: configure one for that node",
                       {"code": "no_shared_home"} if is_shared else None)
    return Location(Path(roots[kind]), folder, is_shared)


def _roots(client: Client) -> Json:
    """Creates the part of a client that remembers the directories of its first node."""
    return {}
