"""The Django cache and session engine."""

import asyncio
import contextlib
import multiprocessing
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from unittest import mock

import pytest

import coterie
from coterie import _shared
from coterie._core.services import cache_feed
from coterie.testing import LocalCluster
from support import PATIENCE
from waiting import eventually

pytest.importorskip("django", reason="apt-get install python3-django")

from django.contrib.sessions.backends.base import CreateError, UpdateError  # noqa: E402
from django.core.exceptions import ImproperlyConfigured  # noqa: E402
from django.test import override_settings  # noqa: E402

from coterie.django import _near_cache, sessions  # noqa: E402
from coterie.django._near_cache import near_cache  # noqa: E402
from coterie.django.cache import CoterieCache  # noqa: E402
from coterie.django.sessions import SessionStore  # noqa: E402

pytestmark = pytest.mark.usefixtures("django_project", "client")

NEAR = {"near_cache": {"max_entries": 100, "max_age": timedelta(hours=1)}}


@pytest.fixture
def cache():
    return CoterieCache(uuid.uuid4().hex, {})


def near_hit(cache, key):
    """Returns the key's value once reading it takes no request."""
    def attempt():
        cache.get(key)
        with mock.patch.object(_shared.cluster(), "values", None), contextlib.suppress(AttributeError):
            return [CoterieCache(cache._prefix, {"OPTIONS": NEAR}).get(key)]
    return eventually(attempt)[0]


@pytest.fixture
def session():
    store = SessionStore()
    store["user"] = "é"
    store.save()
    return store


def test_values_keep_their_type(cache):
    for value in [None, True, -7, "7", b"\x80", 2 ** 63, 1.5, {"a": (1,)}, ""]:
        cache.set("key", value)
        assert repr(cache.get("key", "missing")) == repr(value) and "key" in cache
    assert [cache.delete("key"), cache.delete("key"), cache.get("key", "missing")] == [True, False, "missing"]


@pytest.mark.filterwarnings("ignore:Cache key")
def test_odd_keys_stay_distinct(cache):
    keys = ["", " ", "a", "A", "a/", "a//b", "a/../b", "a?b", "a#b", "%61", "a+b", "a\n", "\0", "é", "\ud800", *("x" * n for n in (219, 220, 5000))]
    data = {key: number for number, key in enumerate(keys)}
    assert cache.set_many(data) == [] and cache.get_many(keys) == data
    cache.delete_many(keys * 2)
    assert cache.get_many(keys) == {}


def test_timeouts(cache):
    for timeout in (0, -1):
        cache.set_many({"set": 1, "touch": 1, "add": 1}, 10 ** 12)
        cache.set("set", 2, timeout)
        assert cache.touch("touch", timeout) and not cache.add("add", 2, timeout) and cache.add("new", 2, timeout)
        assert cache.get_many(["set", "touch", "add", "new"]) == {"add": 1}
    assert cache.touch("add", None) and cache.touch("add", None) and cache.touch("add", 10 ** 12) and not cache.touch("new")
    cache.touch("add", 0.3)
    with pytest.raises(ValueError, match="not found"):
        eventually(lambda: cache.incr("add") < 0)
    assert "add" not in cache


def test_an_oversized_value_does_not_leave_the_old_one(cache):
    large, oversized = b"\xff" * 1_000_000, bytes(1 << 20)
    cache.set_many({"a": 1, "b": 1})
    cache.set("a", oversized)
    assert cache.set_many({"b": oversized, **dict.fromkeys(range(9), large)}) == ["b"]
    assert not cache.add("c", oversized)
    assert cache.get_many(["a", "b", "c", 0, 8]) == {0: large, 8: large}


def test_add_and_incr_are_atomic(cache):
    with ThreadPoolExecutor(6) as pool:
        assert sum(pool.map(lambda _: cache.add("count", 0), range(6))) == 1
        assert sorted(pool.map(lambda _: cache.incr("count"), range(30))) == list(range(1, 31))
    assert cache.decr("count", 31) == -1 and asyncio.run(cache.aincr("count", 2 ** 63 - 1)) == 2 ** 63 - 2
    with pytest.raises(OverflowError):
        cache.incr("count", 2)
    cache.set("count", "1")
    with pytest.raises(TypeError):
        cache.incr("count")


@pytest.mark.parametrize("count", [3, pytest.param(10_001, marks=pytest.mark.long)])
def test_clear_removes_only_its_own_keys(client, session, count):
    cache, neighbor = CoterieCache("", {}), CoterieCache("django/cache2", {})
    neighbor.set("key", 1)
    cache.set_many(dict.fromkeys(range(count), 1))
    cache.clear()
    assert list(client.values.keys("django/cache/")) == []
    assert neighbor.get("key") == 1 and session.exists(session.session_key)


def test_a_near_hit_is_a_copy_and_each_write_invalidates_it(client):
    cache = CoterieCache(uuid.uuid4().hex, {"OPTIONS": NEAR})
    cache.set("key", [1])
    near_hit(cache, "key").append(2)
    assert cache.get_many(["key", "missing"]) == {"key": [1]}
    for write, expected in [(lambda: cache.set("key", 2), 2), (lambda: cache.incr("key"), 2), (lambda: cache.set_many({"key": 2}), 2),
                            (lambda: cache.set_many(dict.fromkeys(["key", *range(300)], 2)), 2), (lambda: cache.delete("key"), None),
                            (lambda: cache.delete_many(["key"]), None), (lambda: cache.touch("key", 0), None), (cache.clear, None)]:
        cache.set("key", 1)
        assert near_hit(cache, "key") == 1
        write()
        assert cache.get("key") == expected


def test_add_and_incr_bypass_the_near_cache_and_its_age_bounds_a_missed_change(client, monkeypatch):
    monkeypatch.setattr(cache_feed._CacheFeed, "_apply", lambda *_: None)
    cache = CoterieCache(uuid.uuid4().hex, {"OPTIONS": NEAR})
    plain = CoterieCache(cache._prefix, {})
    cache.set_many({"count": 1, "gone": 1})
    assert [near_hit(cache, key) for key in ("count", "gone")] == [1, 1]
    plain.set("count", 10)
    plain.delete("gone")
    assert (cache.incr("count"), cache.add("gone", 2), cache.get("gone")) == (11, True, 2)

    brief = CoterieCache(cache._prefix, {"OPTIONS": {"near_cache": {"max_entries": 1, "max_age": 0.2}}})
    eventually(lambda: brief.get("count") and near_cache(client, brief._prefix, brief._near).peek(brief._key("count", None)))
    plain.set("count", 20)
    eventually(lambda: brief.get("count") == 20)


def test_a_near_cache_follows_other_writers_and_expiry(local):
    cache = CoterieCache(uuid.uuid4().hex, {"OPTIONS": NEAR})
    with local.connect() as other:
        key = cache._key("key", None)
        other.values.put(key, "1")
        assert near_hit(cache, "key") == 1
        other.values.put(key, "2")
        eventually(lambda: near_hit(cache, "key") == 2)
        other.values.transact(coterie.Touch(key, 0.2))
        eventually(lambda: cache.get("key") is None)


def test_a_near_cache_is_bypassed_without_a_quorum():
    with LocalCluster(3, timeout=PATIENCE) as local, local.connect() as client, _shared.override(client):
        cache = CoterieCache("partitioned", {"OPTIONS": NEAR})
        cache.set("key", 1)
        assert near_hit(cache, "key") == 1
        for node in local.nodes[1:]:
            node.kill()
        time.sleep(cache_feed.MAX_STALENESS)
        with override_settings(COTERIE_STORAGE_TIMEOUT=0.2), pytest.raises(coterie.Unavailable):
            cache.get("key")


def test_a_write_or_a_clear_reaches_the_near_caches_of_other_processes(local):
    cache = CoterieCache(uuid.uuid4().hex, {"OPTIONS": NEAR})
    cache.set("key", 1)
    for write, expected in ((lambda: cache.set("key", 2), 2), (cache.clear, None)):
        near_hit(cache, "key")
        with mock.patch.dict(_near_cache._caches, clear=True), _shared.override(local.connect()):
            write()
        eventually(lambda: cache.get("key") == expected)


def test_a_read_that_a_write_crosses_is_not_kept(client, monkeypatch):
    async def read_and_write(*args):
        found = await read(*args)
        cache.set("key", 2)
        return found

    cache, read = CoterieCache(uuid.uuid4().hex, {"OPTIONS": NEAR}), _near_cache.read
    cache.set_many({"key": 1, "other": 1})
    near_hit(cache, "other")
    with mock.patch.object(_near_cache, "read", read_and_write):
        assert cache.get("key") == 1
    assert cache.get("key") == 2


def test_options_limit_the_size_and_lifetime_of_values(client):
    cache = CoterieCache(uuid.uuid4().hex, {"TIMEOUT": timedelta(seconds=7), "OPTIONS": {"max_value_size": 100, "max_ttl": timedelta(seconds=60)}})
    assert cache.set_many({"small": "x", "large": "x" * 100}) == ["large"]
    with mock.patch.object(client.values, "put") as put:
        cache.set("key", 1)
        for timeout in (None, 61, timedelta(seconds=5)):
            cache.set("key", 1, timeout)
    assert [call.kwargs["ttl"] for call in put.call_args_list] == [7, 60, 60, 5]
    for options in ({"near_cache": True}, {"near_cache": {"max_entries": 1}}, {"near_cache": {"max_entries": 1, "max_age": None}}, {"max_ttl": 0},
                    {"max_value_size": "1k"}):
        with pytest.raises(ImproperlyConfigured, match="OPTIONS"):
            CoterieCache("", {"OPTIONS": options})


def test_a_url_is_not_a_location():
    with pytest.raises(ImproperlyConfigured, match="key prefix"):
        CoterieCache("redis://localhost/0", {})


@pytest.mark.filterwarnings("ignore:.*fork")
def test_the_setting_configures_a_client_that_survives_fork(local, cache, monkeypatch):
    monkeypatch.setattr(_shared, "_overrides", [])
    with override_settings(COTERIE={"nodes": local.addresses}), coterie.django.cluster():
        cache.set("count", 1)
        child = multiprocessing.get_context("fork").Process(target=cache.incr, args=["count"], daemon=True)
        child.start()
        child.join(PATIENCE)
        assert cache.incr("count") == 3


@pytest.mark.parametrize("timeout, storage_timeout", [(0.05, None), (100 * PATIENCE, timedelta(seconds=0.05))])
def test_an_unreachable_cluster_is_an_error(cache, session, monkeypatch, tmp_path, timeout, storage_timeout):
    monkeypatch.setattr(_shared, "_overrides", [])
    near = CoterieCache("near", {"OPTIONS": NEAR})
    with override_settings(COTERIE={"nodes": tmp_path, "timeout": timeout}, COTERIE_STORAGE_TIMEOUT=storage_timeout), coterie.django.cluster():
        for call in (lambda: cache.get("key"), lambda: cache.set("key", 1), lambda: near.get_many("ab"), lambda: near.set_many({"a": 1}),
                     lambda: cache.touch("key"), cache.clear, session.load, session.save, session.delete):
            with pytest.raises(coterie.Unavailable):
                call()
    assert session.session_key


def test_a_session_is_shared_and_its_cookie_is_hidden(client, session):
    assert SessionStore(session.session_key)["user"] == "é"
    keys = list(client.values.keys("django/sessions/"))
    assert keys and not any(session.session_key in key for key in keys)
    with pytest.raises(CreateError):
        SessionStore(session.session_key).save(must_create=True)


def test_an_unknown_cookie_gets_a_new_session():
    cookie = "../\n é" * 100
    session = SessionStore(cookie)
    session.save()
    assert session.exists(session.session_key) and not session.exists(cookie)


def test_a_logout_during_save_is_not_undone(client, session, monkeypatch):
    transact = client.values.transact

    def log_out_and_transact(*steps, **conditions):
        SessionStore(session.session_key).flush()
        return transact(*steps, **conditions)

    with monkeypatch.context() as patch, pytest.raises(UpdateError):
        patch.setattr(client.values, "transact", log_out_and_transact)
        session.save()
    assert not session.exists(session.session_key)


@pytest.mark.parametrize("left, expected", [(1000, {"user": "old"}), (-1, {})])
def test_a_stored_expiry_time_is_honoured_and_hidden(client, session, left, expected):
    stored = session.encode({"user": "old", "_coterie_expires": time.time() + left})
    client.values.put(sessions._storage_key(session.session_key), stored, ttl=1000)
    loaded = SessionStore(session.session_key)
    assert (loaded.load(), loaded.session_key) == (expected, session.session_key if expected else None)


@pytest.mark.parametrize("age", [-1, 1])
def test_sessions_expire(session, age):
    session.set_expiry(age)
    session.save()
    eventually(lambda: SessionStore(session.session_key).load() == {})
