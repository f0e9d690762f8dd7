"""Django's system checks and transactions, and the requests that its storage takes."""

import contextlib
import uuid
from unittest import mock

import pytest

from coterie.tasks import _definition, task
from support import PATIENCE

pytest.importorskip("django", reason="apt-get install python3-django")

from django.core import checks  # noqa: E402
from django.db import transaction  # noqa: E402
from django.test import override_settings  # noqa: E402

from coterie.django.cache import CoterieCache  # noqa: E402
from coterie.django.sessions import SessionStore  # noqa: E402
from coterie.testing import LocalCluster  # noqa: E402
from coterie.testing._ports import reserve_port  # noqa: E402

pytestmark = pytest.mark.usefixtures("django_project")


def warnings(caches, **settings):
    backends = {alias: {"BACKEND": "coterie.django.cache.CoterieCache", "LOCATION": location} for alias, location in caches.items()}
    with override_settings(CACHES=backends, SESSION_ENGINE="coterie.django.sessions", **settings):
        return [(message.id, message.msg) for message in checks.run_checks(tags=["coterie"])]


def test_overlapping_prefixes_are_reported():
    assert warnings({"default": "", "other": "django/cache2", "invalid": "redis://localhost"}) == []
    (id, text), = warnings({"default": "django"})
    assert id == "coterie.W001" and "'django/'" in text and "the sessions" in text
    assert len(warnings({"default": "shop", "inner": "shop/inner", "same": "shop/"})) == 3


def test_names_that_the_token_does_not_cover_are_reported(monkeypatch):
    with contextlib.ExitStack() as stack:
        address = f"127.0.0.1:{reserve_port(stack)}"
        local = stack.enter_context(LocalCluster(args=["--api", address], timeout=PATIENCE))
        token = local.connect().admin.add_token("shop", "write", prefixes=["shop."])
        monkeypatch.setattr("coterie.django.checks._TIMEOUT", PATIENCE)
        stack.enter_context(mock.patch.dict(_definition.registry, clear=True))
        for queue in ("shop.mail", "default"):
            task(queue=queue, name=queue)(lambda: None)
        options = {"nodes": f"http://{address}", "token": token}
        found = warnings({"default": "shop/cache", "covered": "shop.cache"}, COTERIE=options)
        assert [(id, text.split("'")[1]) for id, text in found] == [("coterie.W002", name) for name in ("shop/cache/", "django/sessions/", "default")]
        assert [id for id, _ in warnings({}, COTERIE={**options, "token": f"{token}x"})] == ["coterie.W003"]
        assert warnings({}, COTERIE={**options, "start": True}) == []
        local.nodes[0].kill()
        monkeypatch.setattr("coterie.django.checks._TIMEOUT", 0.05)
        assert warnings({}, COTERIE=options) == []


def test_a_task_is_enqueued_only_after_the_commit(client, queue):
    def messages():
        return [entry.message for entry in client.queue(queue).entries()]

    record, items = task(queue=queue)(lambda items: None), ["committed"]
    record.enqueue_on_commit("at once")
    with pytest.raises(TypeError), transaction.atomic():
        record.enqueue_on_commit("rolled back")
        record.enqueue_on_commit(object())
    with transaction.atomic():
        record.using(database="default").enqueue_on_commit(items)
        items.clear()
        assert len(messages()) == 1
    assert messages() == ['{"args":["at once"],"kwargs":{}}', '{"args":[["committed"]],"kwargs":{}}']


def test_incr_and_session_saves_take_one_write_and_no_read(client):
    cache, session = CoterieCache(uuid.uuid4().hex, {}), SessionStore()
    cache.set("count", 1)
    session["user"] = "ada"
    session.save()
    with mock.patch.object(client, "values", mock.Mock(wraps=client.values)) as values:
        assert cache.incr("count") == 2
        session.save()
        with pytest.raises(ValueError, match="not found"):
            cache.incr("missing")
    assert [call[0] for call in values.method_calls] == ["transact"] * 3 and "missing" not in cache
