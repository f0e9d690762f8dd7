"""Invalid arguments and options."""

import uuid
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from unittest import mock

import pytest
from pytest import raises

import coterie
from coterie._core.services import job_times
from support import PATIENCE, beside

LATER = datetime(2100, 1, 1, tzinfo=timezone.utc)
INVALID_CALLS = {
    "empty key": lambda c: c.values.get(""),
    "one key for many": lambda c: c.values.get_many("key"),
    "negative wait": lambda c: c.lock("x", wait=-1),
    "negative delay": lambda c: c.queue("q").add("m", delay=timedelta(-1)),
    "header in a key": lambda c: c.queue("q").add("m", idempotency_key="a\r\nX: y"),
    "delay and start time": lambda c: c.queue("q").add("m", not_before=LATER, delay=1),
    "naive start time": lambda c: c.queue("q").add("m", not_before=datetime.max),
    "naive job time": lambda c: c.jobs.put("j", runner="r", at=datetime.now()),
    "offset as a zone": lambda c: c.jobs.put("j", runner="r", cron="0 3 1 1 *",
                                             zone=timezone(timedelta(hours=2))),
    "parent directory": lambda c: c.data_directory("../b"),
    "empty cache": lambda c: c.loading_cache("c", str, max_entries=0),
    "tuple as a cache key": lambda c: c.loading_cache("c", str).get((1, 2)),
    "put without copies": lambda c: c.loading_cache("c", str).put("a", "b")}


@pytest.mark.parametrize("call", INVALID_CALLS)
def test_an_invalid_call_is_refused(cluster, call):
    raises(coterie.BadArgument, INVALID_CALLS[call], cluster)


@pytest.mark.parametrize("wrong", [["a", "b"], {"a": 1}, {"a"}, None], ids=repr)
def test_a_collection_or_none_is_refused_as_a_name(cluster, wrong):
    values, jobs, journal = cluster.values, cluster.jobs, cluster.journal("j")
    calls = [
        cluster.lock, cluster.lock_info, cluster.campaign, cluster.leader, cluster.watch_leader,
        cluster.queue, cluster.journal, cluster.channel, cluster.cache, values.get, values.add,
        values.remove, values.watch_key, jobs.get, jobs.run, jobs.remove, jobs.history, jobs.runner,
        journal.process, journal.reset, journal.remove_consumer, cluster.admin.remove_token,
        cluster.queue("q").release_key, cluster.instance.owner_of,
        lambda name: cluster.config(name, 1), lambda name: cluster.loading_cache(name, str),
        lambda name: values.put(name, ""), lambda name: values.get_many([name]),
        lambda name: values.transact(coterie.RemovePrefix(name)),
        lambda name: values.transact(coterie.Enqueue(name, "")),
        lambda name: jobs.put(name, runner="r", at=LATER),
        lambda name: jobs.schedule_local(name, print, every=1)]
    if wrong is not None:  # These arguments are optional.
        calls += [values.watch, journal.peek, cluster.cache("c").invalidate,
                  lambda name: list(values.items(name)), lambda name: list(values.snapshot(name))]
    for call in calls:
        with raises(coterie.BadArgument, match="as a name or key"):
            call(wrong)


@pytest.mark.parametrize("key", [17, uuid.UUID(int=1), b"bytes", ("user", 17)], ids=repr)
def test_another_value_is_a_name_by_its_text(cluster, key):
    text = "bytes" if isinstance(key, bytes) else str(key)
    with cluster.lock(key):
        raises(coterie.Busy, cluster.lock, text, wait=0)
    cluster.values.put(key, "1")
    assert (cluster.values.add(key), cluster.values.get(text).text) == (2, "2")


@pytest.mark.parametrize("options", [
    *({"nodes": address} for address in (
        "", "nowhere:7420", "ftp://x", "http://", "http://x:port", "http://x/a path",
        "https://me:secret@x", "http://x?token=secret", [])),
    {"token": "secret\r\nX: y"}, {"session_ttl": 1}, {"application": "a/b"}, {"tags": {"a": 1}},
    {"job_concurrency": 0}, {"sessions": False, "follow_node": True}, {"middleware": object()},
    {"middleware": [object()]}, {"middleware": [mock.Mock(spec=["add"], add=print)]}])
def test_an_invalid_option_is_refused_and_secrets_are_not_shown(folder, options):
    error = raises(coterie.BadArgument, coterie.connect, **{"nodes": folder} | options)
    assert "secret" not in str(error.value)


def test_session_options_are_read_from_the_environment(folder, monkeypatch):
    for option, value in {"APP": "shop", "INSTANCE": "web-1", "SESSIONS": "false"}.items():
        monkeypatch.setenv(f"COTERIE_{option}", value)
    with coterie.connect(folder) as cluster:
        assert (cluster.instance.application, cluster.instance.name) == ("shop", "web-1")
        raises(coterie.BadArgument, cluster.instance.register)
    monkeypatch.setenv("COTERIE_SESSIONS", "perhaps")
    raises(coterie.BadArgument, coterie.connect, folder)


@pytest.mark.parametrize("field", ["states", "failed", "group", "type", "search"])
def test_a_missing_filter_value_does_not_select_the_whole_queue(node, field):
    queue = node.cluster.queue("q")
    for change in (queue.purge, queue.cancel_all, queue.retry_all):
        raises(coterie.BadArgument, change, coterie.EntryFilter(**{field: None}))


@pytest.mark.parametrize("schedule", [{}, {"cron": "no"}, {"every": 0.01},
                                      {"every": 1, "zone": "UTC"},
                                      {"every": 1, "except_dates": ["02-30"]}])
def test_an_invalid_local_schedule_is_refused(cluster, schedule):
    raises(coterie.BadArgument, cluster.jobs.schedule_local, "job", print, **schedule)


@pytest.mark.parametrize("value", [2**64, [-2**63 - 1], Decimal("0.1"), float("nan"), None, [[]]])
def test_a_job_parameter_that_would_not_arrive_exactly_is_refused(cluster, value):
    with raises(coterie.BadArgument, match="'value'"):
        cluster.jobs.put("job", runner="nobody", at=LATER, params={"value": value})


def test_an_empty_batch_succeeds_until_the_client_is_closed(cluster, name):
    calls = cluster.queue(name).add_all, cluster.journal(name).append_all
    assert [call(iter(())) for call in calls] == [[], []]
    cluster.close()
    for call in calls:
        raises(coterie.Closed, call, [])


def test_a_warning_about_a_local_schedule_is_logged_once(node, caplog, monkeypatch):
    monkeypatch.setattr(job_times, "PAGE_SIZE", 1)
    monkeypatch.setattr(job_times, "HORIZON", timedelta(days=36500))
    starting = beside(node.connect(sessions=False).jobs.schedule_local, "job", print, cron="cron")
    for year in (2100, 2101):
        node.next("POST schedule").respond(times=[f"{year}-01-01T00:00:00Z"], warning="ambiguous")
    starting.result(PATIENCE)
    node.next("POST schedule")  # The client has processed both replies.
    assert caplog.messages == ["local job job: ambiguous"]
