"""The asyncio client's entry point for a managed node."""

from __future__ import annotations

import inspect
import os
from typing import Any, Mapping

from .._core.common.shapes import ms
from .._core.managed.attachment import Attachment
from .._core.managed.command import Invocation
from .._core.managed.program import external_node
from .._core.managed.settings import settings_line
from .._core.services import exits
from .._core.services.finding import listed
from ..errors import BadArgument
from ..records import Duration
from ._cluster import Cluster, connect
from ._holds import Opening

# A test cluster sets this variable beside the COTERIE_NODE_* variables that describe its node.
TESTING = "COTERIE_TESTING"

_CLIENT_OPTIONS = tuple(inspect.signature(connect).parameters)


def start(*, client: Mapping[str, Any] | None = None, start_timeout: Duration = 60,
          **settings: object) -> Opening[Cluster]:
    """Starts or shares a managed node, and returns its client. Use `async with` or `await`.

    See `coterie.start` for the arguments and errors.
    """
    async def make() -> Cluster:
        options = dict(client or {})
        for name in options:
            if name not in _CLIENT_OPTIONS:
                raise BadArgument(f"{name} is not an option of the client: use one of "
                                  f"{', '.join(_CLIENT_OPTIONS)}, or pass it outside client")
        fallbacks = listed(options.pop("nodes", None) or [])
        line = settings_line(settings, _CLIENT_OPTIONS)
        if external := external_node():
            options.update(token=None, ca=None)  # The environment has those of the external node.
            return await connect(external, **options)
        if os.environ.get(TESTING):
            fallbacks, line, options["token"] = [], b"{}", ""
        attachment = Attachment(Invocation.here(line, ms(start_timeout) or 1))
        try:
            ready = await attachment.until_ready()
            is_default = options.get("instance") is None and not os.environ.get("COTERIE_INSTANCE")
            if is_default:
                options["instance"] = ready.node
            cluster = await connect([ready.data, *fallbacks], **options)
        except Exception:
            await attachment.close()
            raise
        except BaseException:
            attachment.detach()
            raise
        cluster._client.rewinds_cursors = is_default and ready.rewind
        cluster._client.adopt(attachment)
        exits.track(cluster._client)
        try:
            await cluster._client.lifecycle.preview.start(cluster._client.transport.node)
        except BaseException:
            cluster._client.close_when_dropped()
            raise
        return cluster
    return Opening(make)
