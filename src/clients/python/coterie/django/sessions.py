"""A Django session engine on the key-value store."""

from __future__ import annotations

import contextlib
import math
import time
from typing import Any

from django.contrib.sessions.backends.base import CreateError, SessionBase, UpdateError
from django.core.signing import JSONSerializer

from .. import Value
from .._callers import ASYNC, Caller, blocking
from ._custom_code import custom_code_in_thread
from ._storage import apply_if_absent, apply_if_present, digest, limited, session_prefix, write_step

# A session that version 2.0.0 or earlier has stored may have this extra key, with a Unix time.
_EXPIRES = "_coterie_expires"


@custom_code_in_thread(lambda session: session.serializer is not JSONSerializer)
class SessionStore(SessionBase):
    """Stores each session as a key with a TTL, under the setting COTERIE_SESSION_PREFIX.

    If the cluster is unreachable, calls raise `coterie.Error` instead of logging the user out.
    """

    _session_key: str | None

    def load(self) -> Any:
        return blocking(self._load)

    async def aload(self) -> Any:
        return await self._load(ASYNC)

    async def _load(self, caller: Caller) -> Any:
        if stored := await _read(caller, self.session_key):
            data = self.decode(stored.text)
            if time.time() < data.pop(_EXPIRES, math.inf):
                return data
        self._session_key = None
        return {}

    def exists(self, session_key: str | None) -> bool:
        return bool(blocking(_read, session_key))

    async def aexists(self, session_key: str | None) -> bool:
        return bool(await _read(ASYNC, session_key))

    def create(self) -> None:
        self.modified = True
        while True:
            with contextlib.suppress(CreateError):
                self._session_key = self._get_new_session_key()
                return self.save(must_create=True)

    async def acreate(self) -> None:
        self.modified = True
        while True:
            with contextlib.suppress(CreateError):
                self._session_key = await self._aget_new_session_key()
                return await self.asave(must_create=True)

    def save(self, must_create: bool = False) -> None:
        """Raises UpdateError if the session has been deleted, so a logout is never undone."""
        data = self._get_session(no_load=must_create)  # Loading discards an unknown session key.
        if self.session_key is None:
            return self.create()
        blocking(self._store, data, must_create)

    async def asave(self, must_create: bool = False) -> None:
        data = await self._aget_session(no_load=must_create)
        if self.session_key is None:
            return await self.acreate()
        await self._store(ASYNC, data, must_create)

    async def _store(self, caller: Caller, data: dict[str, Any], must_create: bool) -> None:
        age = self.get_expiry_age()  # The session is loaded, so this does not block.
        step = write_step(_storage_key(self.session_key), self.encode(data), age)
        with limited():
            if must_create:
                if not await apply_if_absent(caller, step):
                    raise CreateError
            elif not await apply_if_present(caller, step):
                raise UpdateError

    def delete(self, session_key: str | None = None) -> None:
        blocking(self._delete, session_key)

    async def adelete(self, session_key: str | None = None) -> None:
        await self._delete(ASYNC, session_key)

    async def _delete(self, caller: Caller, session_key: str | None) -> None:
        if key := self.session_key if session_key is None else session_key:
            with limited():
                await caller.call(lambda client: client.values.remove(_storage_key(key)))

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because the cluster removes expired sessions."""


async def _read(caller: Caller, session_key: str | None) -> Value | None:
    if not session_key:
        return None
    key = _storage_key(session_key)
    with limited():
        return await caller.call(lambda client: client.values.get(key))


def _storage_key(session_key: str) -> str:
    """Hashes the cookie, which can be any text, and must not appear in key listings or logs."""
    return session_prefix() + digest(session_key)
