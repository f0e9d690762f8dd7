"""The driver for Django's cache and sessions. They read and write a few keys of their own, beside the stored ones."""

import sys

import django
from django.conf import settings
from protocol import Operations, Step, serve

OWN_KEYS = 20

settings.configure(SECRET_KEY="bench", COTERIE={"timeout": 120, "session_ttl": 120})
django.setup()

from coterie._callers import blocking  # noqa: E402
from coterie.django.cache import CoterieCache  # noqa: E402
from coterie.django.sessions import SessionStore  # noqa: E402


class Cache(Operations):
    def get(self) -> Step:
        cache = CoterieCache(self.name, {})
        cache.set_many(dict.fromkeys(self.keys[:OWN_KEYS], self.data))
        return lambda i: cache.get(self.keys[i % OWN_KEYS % self.count]) == self.data

    def put(self) -> Step:
        cache = CoterieCache(self.name, {})

        def step(number: int) -> int:
            cache.set(self.key(number), self.data)
            return number % 100 != 0 or cache.get(self.key(number)) == self.data
        return step

    def get_many(self) -> Step:
        cache = CoterieCache(self.name, {})
        cache.set_many(dict.fromkeys(self.keys, self.text))
        return lambda _: len(cache.get_many(self.keys))

    def put_many(self) -> Step:
        cache = CoterieCache(self.name, {})
        return lambda _: self.count - len(cache.set_many(dict.fromkeys(self.keys, self.text)))

    def near_hit(self) -> Step:
        CoterieCache(self.name, {}).set_many(dict.fromkeys(self.keys, self.text))
        cache = CoterieCache(self.name, {"OPTIONS": {"near_cache": {"max_entries": self.count, "max_age": 600}}})
        near = blocking(cache._near_cache)
        while cache.get_many(self.keys) and near.hit(cache._key(self.keys[0], None)) is None:
            pass  # The near cache is bypassed until it has its first lease.
        return lambda _: cache.get(self.keys[0]) == self.text


class Sessions(Operations):
    def _saved(self) -> SessionStore:
        session = SessionStore()
        session["value"] = self.data.hex()[:self.length]
        session.create()
        return session

    def get(self) -> Step:
        cookies = [self._saved().session_key for _ in self.keys[:OWN_KEYS]]
        return lambda i: len(SessionStore(cookies[i % len(cookies)])["value"]) == self.length

    def put(self) -> Step:
        session = self._saved()

        def step(number: int) -> int:
            session["number"] = number
            session.save()
            return number % 100 != 0 or SessionStore(session.session_key)["number"] == number
        return step


serve({"cache": Cache, "sessions": Sessions}[sys.argv[1]], sys.argv[2:])
