"""The asynchronous methods of tasks and of the Django back ends wait for the cluster without a thread pool."""

import asyncio
import contextvars
import importlib
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

import coterie
from coterie import _shared
from coterie.tasks import TaskResult, TaskWorker, task
from coterie.testing import LocalCluster
from support import PATIENCE


@task
def double(number):
    return 2 * number


def run_without_threads(function):
    """Fails if the coroutine uses any executor, which is how `to_thread` and `sync_to_async` reach their threads."""
    async def run():
        with mock.patch.object(ThreadPoolExecutor, "submit", side_effect=AssertionError("the call has used a thread pool")):
            return await asyncio.wait_for(function(), PATIENCE)
    return asyncio.run(run())


def assert_all_time_out(*calls):
    async def call_all():
        return await asyncio.gather(*(call() for call in calls for _ in range(8)), return_exceptions=True)
    assert [error for error in run_without_threads(call_all) if not isinstance(error, (coterie.Unavailable, coterie.Indeterminate))] == []


@pytest.fixture(scope="module")
def frozen():
    with LocalCluster(timeout=PATIENCE) as local:
        local.nodes[0].freeze()
        yield local


@pytest.fixture
def outage(frozen):
    with frozen.connect(timeout=0.3) as client, _shared.override(client):
        yield


@pytest.fixture
def cache(django_project):
    from coterie.django.cache import CoterieCache
    return lambda **options: CoterieCache(uuid.uuid4().hex, {"OPTIONS": options})


def test_tasks_and_their_results(queue):
    async def use():
        result, cancelled = [await double.using(queue=queue, idempotency_key=key).aenqueue(21) for key in (1, 2)]
        with pytest.raises(coterie.Timeout):
            await result.aget(0)
        assert (await result.astatus()).state == "ready" and [await cancelled.acancel(), await cancelled.acancel()] == [True, False]
        with pytest.raises(coterie.Exists):
            await task(queue=queue, name=queue)(lambda: None).using(idempotency_key=1).aenqueue()
        with TaskWorker(queue):
            assert await result == 42
    run_without_threads(use)


def test_tasks_time_out_in_an_outage(outage):
    result = TaskResult("default:1")
    assert_all_time_out(lambda: double.aenqueue(1), result.astatus, result.acancel, lambda: result.aget(0))


def test_the_first_calls_share_the_creation_of_the_client(local, queue, monkeypatch):
    async def enqueue():
        calls = [asyncio.ensure_future(double.using(queue=queue).aenqueue(1)) for _ in range(5)]
        await asyncio.sleep(0)
        calls.pop(0).cancel()
        await asyncio.sleep(0)
        may_create.set()  # This line is reached only if the loop is not blocked.
        return await asyncio.gather(*calls)

    def create_slowly(**options):
        assert may_create.wait(PATIENCE)
        return create(**options)

    may_create, create = threading.Event(), _shared._create
    for name, value in {"_overrides": [], "_connected": None, "_configured": {"nodes": []}, "_create": mock.Mock(wraps=create_slowly)}.items():
        monkeypatch.setattr(_shared, name, value)
    with pytest.raises(coterie.BadArgument, match="list of nodes is empty"):
        run_without_threads(enqueue)
    may_create.clear()
    _shared.configure(nodes=local.addresses)
    assert len({result.id for result in run_without_threads(enqueue)}) == 4 and _shared._create.call_count == 2
    _shared.cluster().close()


def test_the_middleware_of_aenqueue_may_block(local, queue):
    class Middleware:
        def add(self, queue, entry):
            with pytest.raises(RuntimeError, match="no running event loop"):  # Django's ORM refuses to run on one.
                asyncio.get_running_loop()
            seen.append(request.get())
            with threading.RLock():  # Only the same thread can release it.
                seen.append((yield entry))

    async def enqueue():
        request.set("the caller's context")
        return await double.using(queue=queue).aenqueue(1)

    seen, request = [], contextvars.ContextVar("request")
    with local.connect(middleware=[Middleware()]) as client, _shared.override(client):
        result = run_without_threads(enqueue)
    assert seen == ["the caller's context", int(result.id.rpartition(":")[2])]


def test_aenqueue_raises_whatever_its_middleware_raises(local):
    class Abort(BaseException):
        pass

    class Middleware:
        def add(self, queue, entry):
            raise Abort
            yield

    with local.connect(middleware=[Middleware()]) as client, _shared.override(client), pytest.raises(Abort):
        run_without_threads(lambda: double.aenqueue(1))


@pytest.mark.parametrize("options", [{}, {"near_cache": {"max_entries": 9, "max_age": 60}}])
def test_the_cache(client, cache, options):
    async def use():
        await cache.aset("a", [1])
        assert [await cache.aadd("a", 2), await cache.aadd("b", 2), await cache.aincr("b", 3)] == [False, True, 5]
        assert await cache.aset_many({"c": 3, "d": 4}) == [] and await cache.aget_many("abz") == {"a": [1], "b": 5}
        assert [await cache.atouch("a"), await cache.atouch("z"), await cache.adelete("a"), await cache.ahas_key("a")] == [True, False, True, False]
        await cache.adelete_many("bc")
        assert [await cache.aget(key, "missing") for key in "bcd"] == ["missing", "missing", 4]
        assert [await cache.aadd("e", 5), await cache.atouch("e", 0), await cache.ahas_key("e")] == [True, True, False]
        await cache.aclear()
        assert await cache.aget("d") is None

    cache = cache(**options)
    run_without_threads(use)


@pytest.mark.parametrize("options", [{}, {"near_cache": {"max_entries": 9, "max_age": 60}}])
def test_the_cache_has_its_own_timeout_in_an_outage(frozen, cache, options):
    from django.test import override_settings

    cache = cache(**options)
    calls = {"aget": ["a"], "aget_many": ["ab"], "ahas_key": ["a"], "aset": ["a", 1], "aadd": ["a", 1], "atouch": ["a"], "adelete": ["a"], "aincr": ["a"],
             "aset_many": [{"a": 1}], "adelete_many": ["ab"], "aclear": [], "adecr": ["a"], "aget_or_set": ["a", 1], "aincr_version": ["a"],
             "adecr_version": ["a"]}
    methods = [name for name in dir(cache) if name.startswith("a") and hasattr(cache, name[1:]) and name != "aclose"]
    with _shared.override(frozen.connect(timeout=100 * PATIENCE, sessions=False)), override_settings(COTERIE_STORAGE_TIMEOUT=0.3):
        assert_all_time_out(*(lambda name=name: getattr(cache, name)(*calls[name]) for name in methods))


def test_a_subclass_that_overrides_only_a_blocking_method_is_not_bypassed(client, cache):
    class Mixin:
        def get(self, key, default, version):
            return super().get(key, default, version) + 1

        def delete(self, key, version=None):
            return f"deleted {key}"

    class Subclass(Mixin, type(cache())):
        pass

    subclass = Subclass(uuid.uuid4().hex, {})
    asyncio.run(subclass.aset("key", 1))
    assert asyncio.run(subclass.aget("key")) == 2
    assert subclass.touch("key", 0) == "deleted key"


def test_a_key_function_sees_the_thread_of_its_request(client, cache):
    from asgiref.sync import async_to_sync

    tenant = threading.local()
    cache = type(cache())(uuid.uuid4().hex, {"KEY_FUNCTION": lambda key, *_: f"{getattr(tenant, 'name', 'public')}:{key}"})
    cache.set("key", "public")
    tenant.name = "acme"
    cache.set("key", "private")
    assert async_to_sync(cache.aget)("key") == "private"


def query(result):
    """Like Django's ORM, it refuses to run on an event loop."""
    from django.utils.asyncio import async_unsafe
    return async_unsafe("a query has run on the event loop")(lambda: result)()


def test_values_and_keys_may_query_the_database(client, cache):
    from django.utils.functional import SimpleLazyObject

    class Lazy:
        def __reduce__(self):
            return query, (query("rows"),)

        def __iter__(self):
            return map(query, "ab")

    async def use():
        await cache.aset("a", Lazy())
        assert await cache.aadd("b", SimpleLazyObject(lambda: query("rows"))) and await cache.aget("a") == "rows"
        for keys in (Lazy(), iter(Lazy()), iter("ab")):
            assert await cache.aget_many(keys) == {"a": "rows", "b": "rows"}

    cache = cache()
    asyncio.run(use())


@pytest.fixture
def store(django_project):
    pytest.importorskip("django", "5.1", reason="asynchronous sessions need Django 5.1 or later")
    return importlib.import_module("coterie.django.sessions").SessionStore


def test_sessions(client, store):
    from django.contrib.sessions.backends.base import UpdateError

    async def use():
        session = store("an-unknown-cookie")
        await session.aset("user", "ada")
        await session.asave()
        first = session.session_key
        await session.acycle_key()
        assert [await session.aexists(key) for key in ("an-unknown-cookie", first, session.session_key)] == [False, False, True]
        other = store(session.session_key)
        assert await other.aget("user") == "ada"
        await other.aflush()
        with pytest.raises(UpdateError):
            await session.asave()
    run_without_threads(use)


def test_a_session_subclass_chooses_its_keys(client, store):
    class Subclass(store):
        def _get_new_session_key(self):
            return "shop-" + super()._get_new_session_key()

    session = Subclass()
    asyncio.run(session.asave())
    assert session.session_key.startswith("shop-")


def test_a_session_serializer_may_query_the_database(client, store):
    class Serializer(store().serializer):
        def loads(self, data):
            return query(super().loads(data))

    session = store()
    session["user"] = "ada"
    session.save()
    other = store(session.session_key)
    other.serializer = Serializer
    assert asyncio.run(other.aget("user")) == "ada"


def test_sessions_time_out_in_an_outage(outage, store):
    names = ["aload", "asave", "acreate", "adelete", "aflush", "acycle_key", "akeys"]
    assert_all_time_out(lambda: store().aexists("some-cookie"), *(lambda name=name: getattr(store("some-cookie"), name)() for name in names))


@pytest.fixture
def native_add(django_project):
    pytest.importorskip("django.tasks", reason="django.tasks needs Django 6.0 or later")
    return importlib.import_module("shop.native_tasks").add


def test_django_tasks(native_add, queue):
    from django.tasks import signals

    def record(task_result, **_):
        seen.append(task_result.id)

    seen = []
    signals.task_enqueued.connect(record)
    result = asyncio.run(native_add.using(queue_name=queue).aenqueue(1, right=2))  # Django calls blocking receivers in a thread.
    stored = run_without_threads(lambda: native_add.aget_result(result.id))
    assert (stored.args, stored.kwargs, seen) == ([1], {"right": 2}, [result.id])


def test_a_subclass_of_the_tasks_back_end_is_not_bypassed(native_add):
    class Subclass(type(native_add.get_backend())):
        def enqueue(self, task, args, kwargs):
            return args

        def get_result(self, result_id):
            return result_id

    backend = Subclass("default", {})
    assert [asyncio.run(call) for call in (backend.aenqueue(native_add, [1], {}), backend.aget_result("id"))] == [[1], "id"]


def test_django_tasks_time_out_in_an_outage(outage, native_add):
    assert_all_time_out(lambda: native_add.aenqueue(1, 2), lambda: native_add.aget_result("default:1"))
