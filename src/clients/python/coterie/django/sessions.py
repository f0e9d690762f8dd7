"""A Django session engine on the key-value store."""

from __future__ import annotations

import contextlib
import math
import time
from typing import Any

from django.contrib.sessions.backends.base import CreateError, SessionBase, UpdateError

from .. import Value
from .._shared import cluster
from ._storage import apply_if_absent, apply_if_present, digest, limited, session_prefix, write_step

# The stored data has this extra key, which holds a Unix time. Version 0.4.0 did not write it.
_EXPIRES = "_coterie_expires"


class SessionStore(SessionBase):
    """Stores each session as a key with a TTL, under the setting COTERIE_SESSION_PREFIX.

    A TTL pauses while the cluster is down, so each session also stores its time of expiry.

    If the cluster is unreachable, calls raise `coterie.Error` instead of logging the user out.
    """

    _session_key: str | None

    def load(self) -> Any:
        if stored := _read(self.session_key):
            data = self.decode(stored.text)
            if time.time() < data.pop(_EXPIRES, math.inf):
                return data
        self._session_key = None
        return {}

    def exists(self, session_key: str | None) -> bool:
        return bool(_read(session_key))

    def create(self) -> None:
        self.modified = True
        while True:
            with contextlib.suppress(CreateError):
                self._session_key = self._get_new_session_key()
                return self.save(must_create=True)

    def save(self, must_create: bool = False) -> None:
        """Raises UpdateError if the session has been deleted, so a logout is never undone."""
        data = self._get_session(no_load=must_create)  # Loading discards an unknown session key.
        if self.session_key is None:
            return self.create()
        age = self.get_expiry_age()
        encoded = self.encode({**data, _EXPIRES: time.time() + age})
        step = write_step(_storage_key(self.session_key), encoded, age)
        with limited():
            if must_create:
                if not apply_if_absent(step):
                    raise CreateError
            elif not apply_if_present(step):
                raise UpdateError

    def delete(self, session_key: str | None = None) -> None:
        if key := self.session_key if session_key is None else session_key:
            with limited():
                cluster().values.remove(_storage_key(key))

    @classmethod
    def clear_expired(cls) -> None:
        """Does nothing, because the cluster removes expired sessions."""


def _read(session_key: str | None) -> Value | None:
    with limited():
        return cluster().values.get(_storage_key(session_key)) if session_key else None


def _storage_key(session_key: str) -> str:
    """Hashes the cookie, which can be any text, and must not appear in key listings or logs."""
    return session_prefix() + digest(session_key)
