"""Administration of nodes, instances and API tokens."""

from __future__ import annotations

from datetime import datetime, timedelta, timezone
from typing import AsyncIterator, Literal, Mapping, Sequence

from .._core.common.shapes import Json, checked_name, encoded, in_seconds, ms, parse, rfc3339
from .._core.services.owner import Service
from .._core.transport.http import Path, Request
from ..errors import BadArgument
from ..records import Duration, Status, Token


class Admin(Service):
    """Operations that require the role `operate`.

    Operations on a node apply to the first node of `connect`, and never fail over to another one.
    """

    async def break_lock(self, name: str, fence: int) -> None:
        """Takes a lock from the holder with this fencing token, which may still be using it."""
        await self._client.json(Request("DELETE", "locks", checked_name(name), {"fence": fence}))

    async def passivate_instance(self, application: str, instance: str) -> None:
        """Makes an instance passive, without waiting for it to drain."""
        await self._set_passive(application, instance, True)

    async def activate_instance(self, application: str, instance: str) -> None:
        """Puts a passive instance back into service."""
        await self._set_passive(application, instance, False)

    async def _set_passive(self, application: str, instance: str, is_passive: bool) -> None:
        name = f"{checked_name(application)}/{checked_name(instance)}"
        await self._client.json(Request("PATCH", "instances", name,
                                        body=encoded({"passive": is_passive})))

    async def revoke_session(self, session: int) -> None:
        """Refuses further renewals of a session. What it holds is freed when its TTL expires."""
        await self._client.json(Request("DELETE", "sessions", str(session)))

    async def activate_node(self) -> Status:
        """Puts the node back into service, and returns its status."""
        return await self._patch("node", {"active": True})

    async def passivate_node(self, drain: Duration = 30) -> Status:
        """Drains the node and returns its status. Its job runs have `drain` seconds to finish."""
        return await self._patch("node", {"active": False, "drain_ms": ms(drain)},
                                 in_seconds(drain))

    async def set_node_tags(self, tags: Mapping[str, str | None]) -> Status:
        """Sets the given tags of the node, and returns its status. None removes a tag."""
        return await self._patch("node", {"tags": dict(tags)})

    async def hold_level(self, hold: bool = True) -> Status:
        """Sets whether the node keeps the feature level from rising, and returns its status."""
        return await self._patch("cluster", {"hold_level": hold})

    async def transfer_leadership(self, to: str) -> Status:
        """Asks the node to make the member `to` the Raft leader, and returns its status."""
        return await self._patch("cluster", {"leader": to})

    async def _patch(self, route: str, changes: Json, lasts: float = 0) -> Status:
        request = Request("PATCH", route, body=encoded(changes), path=Path.ALONE)
        transport = self._client.transport
        reply = await transport.call(request, lasts, only_at=transport.nodes[0])
        return parse(Status, reply.json)

    async def remove_member(self, name: str) -> None:
        """Removes a member that is permanently down from the cluster."""
        await self._client.json(Request("DELETE", "members", checked_name(name)))

    def tokens(self) -> AsyncIterator[Token]:
        """Iterates over the API tokens, without their secrets."""
        return self._client.items(Token, Request("GET", "tokens"))

    async def add_token(self, id: str, role: Literal["read", "write", "operate"], *,
                        prefixes: Sequence[str] | None = None, ttl: Duration | None = None,
                        expires: datetime | None = None) -> str:
        """Creates an API token and returns its secret. `prefixes` limits the names it may use.

        The token expires after `ttl` seconds, or at the time `expires`, or else never.
        """
        if (lifetime := ms(ttl)) is not None:
            if expires is not None:
                raise BadArgument("a token cannot have both `ttl` and `expires`: pass only one")
            expires = datetime.now(timezone.utc) + timedelta(milliseconds=lifetime)
        body = encoded({"role": role, "names": prefixes, "ends": rfc3339(expires)})
        request = Request("POST", "tokens", checked_name(id), body=body)
        return str((await self._client.json(request))["token"])

    async def remove_token(self, id: str) -> None:
        """Revokes an API token, along with its streams and sessions."""
        await self._client.json(Request("DELETE", "tokens", checked_name(id)))
