"""The standard names of options, which are those of the CLI."""

import inspect
import os
import pickle
import re
import subprocess
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from pytest import raises

import coterie
from coterie import (
    Add, Admin, Cache, Channel, Cluster, EntryFilter, Jobs, Journal, NewTask, Queue, QueueOptions,
    Values)
from coterie._core.common.shapes import parse
from support import PATIENCE, beside, take

# These calls do the work of each command. Every option of the command must be a parameter of one.
CALLS = {
    "lock exec": [Cluster.lock], "lock list": [Cluster.locks], "lock show": [Cluster.lock_info],
    "lead": [Cluster.campaign], "ask": [Channel.ask],
    "job add": [Jobs.put], "job list": [Jobs.all], "job show": [Jobs.get],
    "job log": [Jobs.output], "job history": [Jobs.history], "job cancel": [Jobs.cancel],
    "queue add": [Queue.add], "queue work": [Queue.work], "queue wait": [Queue.wait],
    "queue set": [QueueOptions, Queue.set_controls], "queue entries": [EntryFilter],
    "queue retry": [EntryFilter], "queue cancel": [EntryFilter],
    "queue purge": [Queue.purge, EntryFilter],
    "journal append": [Journal.append], "journal peek": [Journal.peek],
    "journal process": [Journal.process], "journal count": [Journal.count],
    "journal reset": [Journal.reset], "journal follow": [Journal.follow],
    "kv get": [Values.get], "kv put": [Values.put], "kv touch": [coterie.Touch, Values.transact],
    "kv add": [Values.add, Values.transact], "kv remove": [Values.remove],
    "kv list": [Values.items], "kv watch": [Values.watch],
    "kv txn": [Values.transact, coterie.Put, NewTask, coterie.Complete],
    "cache invalidate": [Cache.invalidate], "token add": [Admin.add_token]}

# A parameter has the name of its option, with `_` instead of `-`, except for these.
PARAMETERS = {
    "lock": ["guard"], "fence": ["guard"], "if-revision": ["if_revisions"], "if": ["if_revisions"],
    "max": ["limit"], "max-wait": ["timeout"], "state": ["states"], "of": ["node"],
    "run": ["fence"], "param": ["params"], "tag": ["tags"], "except": ["except_dates"],
    "misfire": ["on_misfire"], "overlap": ["on_overlap"]}

# These options are calls or operations of their own.
OWN_CALLS = {
    "job add": {"local": Jobs.schedule_local},
    "queue add": {"wait": Queue.wait, "max-wait": Queue.wait},
    "queue retry": {"all": Queue.retry_all}, "queue cancel": {"all": Queue.cancel_all},
    "queue remove": {"dead-letters": Queue.purge, "release-key": Queue.release_key,
                     "whole-queue": Queue.drop},
    "journal consumers": {"remove": Journal.remove_consumer},
    "journal set": {"retention": Journal.set_retention},
    "kv remove": {"prefix": coterie.RemovePrefix}, "kv watch": {"exact": Values.watch_key},
    "kv list": {"values": Values.items},
    "kv txn": {"put": coterie.Put, "remove": coterie.Remove, "remove-prefix": coterie.RemovePrefix,
               "add": Add, "append": coterie.Append, "enqueue": coterie.Enqueue,
               "if-current": coterie.IfCurrent, "complete": coterie.Complete,
               "skip-if-duplicate": coterie.Enqueue}}

# These options have no counterpart. Most concern the terminal, or do what a program's loop does.
ONLY_IN_CLI = {
    "lock list": "max-age", "lock show": "max-age",
    "job list": "max-age", "job show": "max-age", "job history": "max-age",
    "job next": "zone dst-gap dst-overlap count",
    "job import": "system runner zone replace dry-run skip-problems id-prefix",
    "queue add": "binary", "queue work": "drain drain-timeout result", "queue show": "max",
    "queue entries": "max all", "queue retry": "dry-run", "queue cancel": "dry-run yes",
    "queue purge": "dry-run yes",
    "journal peek": "stale max-age", "journal count": "stale max-age",
    "journal process": "follow drain-timeout skip-gaps", "journal follow": "all",
    "journal consumers": "instance", "journal skip-gap": "consumer instance",
    "kv list": "max after max-age", "token add": "from"}


def section(command, title):
    """Returns the first word of each item under a heading of the command's help."""
    text = subprocess.check_output([os.environ["COTERIE"], *command.split(), "--help"], text=True)
    found = re.search(rf"(?m)^{title}:\n((?: .*\n)+)", text)
    return re.findall(r"(?m)^  (?:-\w, )?(?:--)?([a-z][\w-]*)", found[1]) if found else []


def has_parameter(command, option):
    names = {option.replace("-", "_"), *PARAMETERS.get(option, ())}
    return any(names & inspect.signature(call).parameters.keys() for call in CALLS.get(command, ()))


def test_every_option_of_the_cli_has_a_counterpart():
    commands = [f"{group} {word}".strip() for group in (*section("", "Service commands"), "token")
                for word in section(group, "Commands") or [""]]
    assert set(commands) >= CALLS.keys() | OWN_CALLS.keys()
    missing = {(command, option) for command in commands for option in section(command, "Options")
               if option not in ("help", *OWN_CALLS.get(command, ()))
               and not has_parameter(command, option)}
    assert missing == {(command, option) for command, options in ONLY_IN_CLI.items()
                       for option in options.split()}


@pytest.mark.parametrize("option", ["backoff", "max_backoff", "dedup_window", "max_entries",
                                    "max_bytes"])
def test_a_queue_option_is_stored(cluster, name, option):
    cluster.queue(name).configure(QueueOptions(**{option: 7000}))
    assert getattr(cluster.queue(name).info().options, option) == 7000


@pytest.mark.parametrize("call", [
    lambda c, name, **key: c.queue(name).add("m", **key),
    lambda c, name, **key: c.queue(name).add_if_absent("m", **key).id,
    lambda c, name, **key: c.queue(name).add_all(["m"], **key),
    lambda c, name, **key: c.queue(name).add_all([NewTask("m", **key)]),
    lambda c, name, **key: c.journal(name).append("m", **key),
    lambda c, name, **key: c.journal(name).append_all(["m"], **key)])
def test_an_idempotency_key_deduplicates_and_its_removed_name_is_refused(cluster, name, call):
    assert call(cluster, name, idempotency_key="k") == call(cluster, name, idempotency_key="k")
    raises(TypeError, call, cluster, name, key="k").match("'key'")


async def test_asyncio_takes_and_returns_an_idempotency_key(nodes, name):
    async with nodes.connect_async() as cluster:
        queue = cluster.queue(name)
        entry = await queue.add("m", idempotency_key="k/0")
        assert (await queue.add_if_absent("m", idempotency_key="k/0")).id == entry
        assert await queue.add_all(["m"], idempotency_key="k") == [entry]
        assert (await queue.entry(entry)).idempotency_key == "k/0"


@pytest.mark.parametrize("record, stored", [
    (NewTask("m", idempotency_key="k"), {"key": "k"}),
    (QueueOptions(backoff=2, max_bytes=3), {"pause": 2, "most_bytes": 3}),
    (coterie.Invalidated(tag="t"), {"mark": "t"}),
    (coterie.Token("t", "read", ["p"], None), {"names": ["p"]}),
    (parse(coterie.EntryStatus, {"key": "k"}), {"key": "k"}),
    (parse(coterie.QueueInfo, {"due": 1, "aside": 2}), {"due": 1, "aside": 2})])
def test_a_pickle_has_the_field_names_of_version_1(record: object, stored: dict[str, Any]) -> None:
    state: Any = record.__reduce_ex__(pickle.HIGHEST_PROTOCOL)[2]
    assert state.items() >= stored.items() and len(state) == len(vars(record))
    assert vars(pickle.loads(pickle.dumps(record))) == vars(record)


def test_a_job_has_a_backoff(node):
    beside(node.cluster.jobs.put, "j", runner="r", retry_backoff=2)
    node.open()
    assert node.next("PUT jobs").json["retry_pause_ms"] == 2000


def test_a_token_has_a_ttl_and_prefixes(cluster):
    earliest = datetime.now(timezone.utc) + timedelta(seconds=3599)
    raises(coterie.BadArgument, cluster.admin.add_token, "brief", "read", ttl=1, expires=earliest)
    cluster.admin.add_token("brief", "read", prefixes=["shop."], ttl=3600)
    [token] = [one for one in cluster.admin.tokens() if one.id == "brief"]
    cluster.admin.remove_token("brief")
    assert token.prefixes == ["shop."]
    assert earliest < token.ends < earliest + timedelta(seconds=PATIENCE)


def test_an_invalidation_has_a_tag(cluster, other, name):
    with cluster.cache(name).watch() as watch:
        other.cache(name).invalidate(tag="books")
        while not isinstance(event := take(watch), coterie.Invalidated):
            pass
    assert event.tag == "books"
