"""Frozen data classes for arguments and results. Results have seconds, and times in UTC."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from enum import Enum
from typing import TYPE_CHECKING, Any, ClassVar, Literal, Optional, Sequence, Union

from ._outcomes import Failure, PastAttempt
from .errors import BadArgument

# An argument that is a duration takes a number of seconds or a timedelta.
Duration = Union[float, timedelta]


class _Renamed:
    """A record with fields that have other names in the API's JSON, and in pickles.

    Pickles are stored data, e.g. in Django's cache, which processes of several versions share.
    """

    if TYPE_CHECKING:  # At run time, the annotation would count as a field.
        _STORED_NAMES: ClassVar[dict[str, str]]

    def __getstate__(self) -> dict[str, Any]:
        return {self._STORED_NAMES.get(name, name): value for name, value in vars(self).items()}

    def __setstate__(self, state: dict[str, Any]) -> None:
        fields = {stored: name for name, stored in self._STORED_NAMES.items()}
        vars(self).update((fields.get(name, name), value) for name, value in state.items())


# ---- locks and elections


@dataclass(frozen=True)
class Guard:
    """A condition that makes a write fail if you no longer hold a lock.

    `lock` is the lock's name, and `fence` is the fencing token with which it must still be held.
    """

    lock: str
    fence: int


@dataclass(frozen=True)
class Holder:
    """One holder of a lock, with its node, fencing token and label.

    `instance` is "APPLICATION/INSTANCE" for a client's session, and None otherwise. The same holds
    for leaders, messages, requests, jobs and runs.
    """

    node: str
    fence: int
    label: str
    instance: Optional[str] = field(default=None, compare=False)


@dataclass(frozen=True)
class LockInfo:
    """The current state of a lock.

    `mode` is "exclusive", "shared" or "semaphore". `held` and `waiters` count holders and waiting
    callers. `idle` means that no client holds the lock, but a node still has it cached for fast
    reacquisition. `delayed` means that the lock is temporarily unavailable because its holder
    disappeared without releasing it. This lasts for the `delay` that the holder specified.
    """

    name: str
    mode: str
    holders: list[Holder]
    held: int
    waiters: int
    acquired: Optional[datetime]
    idle: bool
    delayed: bool
    permits: Optional[int]


@dataclass(frozen=True)
class Leader:
    """The leader of an election. If there is no leader, every field except `name` is None."""

    name: str
    node: Optional[str]
    label: Optional[str]
    fence: Optional[int]
    since: Optional[datetime]
    candidates: Optional[int]
    instance: Optional[str] = field(default=None, compare=False)


# ---- values


@dataclass(frozen=True)
class Value:
    """A key with its value and the revision at which it was last written."""

    key: str
    value: bytes
    revision: int

    @property
    def text(self) -> str:
        """Returns the value decoded as UTF-8, or raises UnicodeDecodeError."""
        return self.value.decode()


@dataclass(frozen=True)
class Removed:
    """A watch event reporting that a key was removed. `ended` is True if its TTL expired."""

    key: str
    revision: int
    ended: bool = False


@dataclass(frozen=True)
class Reset:
    """A watch event that tells you to discard your local data.

    For a key-value watch, discard your copy of the watched keys; their current values follow. For a
    cache watch, clear the cache.
    """


@dataclass(frozen=True)
class Listed:
    """A watch event that marks the end of the initial listing of existing keys.

    `after` is the revision of that listing. Later events report changes made after it.
    """

    after: int


@dataclass(frozen=True)
class Put:
    """A transaction operation that sets a key, optionally expiring after `ttl` seconds."""

    key: str
    value: Union[bytes, str]
    ttl: Optional[Duration] = None


@dataclass(frozen=True)
class Remove:
    """A transaction operation that removes a key."""

    key: str


@dataclass(frozen=True)
class RemovePrefix:
    """A transaction operation that removes all keys that start with `key`."""

    key: str


@dataclass(frozen=True)
class Add:
    """A transaction operation that adds `amount` to a counter stored as a decimal integer.

    A missing key counts as 0. `ttl` applies only if this operation creates the key.
    """

    key: str
    amount: int = 1
    ttl: Optional[Duration] = None


@dataclass(frozen=True)
class Touch:
    """A transaction operation that makes a key expire `ttl` seconds from now.

    If `ttl` is None, the key no longer expires.
    """

    key: str
    ttl: Optional[Duration] = None


@dataclass(frozen=True)
class Enqueue:
    """A transaction operation that adds an entry to a queue.

    If the item's idempotency key is in use, the transaction raises DuplicateEntry. With
    `skip_if_duplicate`, it instead applies its other operations, and returns the earlier id.
    """

    queue: str
    item: Union[NewTask, str, bytes]
    skip_if_duplicate: bool = False


@dataclass(frozen=True)
class Append:
    """A transaction operation that appends an entry to a journal."""

    journal: str
    message: str
    type: Optional[str] = None


@dataclass(frozen=True)
class IfCurrent:
    """A transaction condition: the Task in `delivery` must still belong to its handler.

    The transaction raises LockLost if the entry has been completed, cancelled or delivered again,
    or if the handler has timed out.
    """

    delivery: QueueEntry


@dataclass(frozen=True)
class Complete:
    """A transaction operation that completes a Task. It includes the condition IfCurrent.

    The transaction raises Limit if `result` is larger than 64 KiB.
    """

    delivery: QueueEntry
    result: Union[bytes, str] = ""


@dataclass(frozen=True)
class Committed:
    """The result of a transaction that was committed at `revision`.

    If the last operation on keys was Add, `result` is the counter's new value. Otherwise, it is the
    number of keys that this operation affected. `enqueued` and `appended` are the ids of the new
    queue and journal entries, in the order of their operations.
    """

    revision: int
    result: int
    enqueued: tuple[int, ...] = ()
    appended: tuple[int, ...] = ()


Step = Union[Put, Remove, RemovePrefix, Add, Touch, Enqueue, Append, IfCurrent, Complete]
Change = Union[Value, Removed, Reset, Listed]

# ---- queues and journals


@dataclass(frozen=True)
class NewTask(_Renamed):
    """An entry for `Queue.add_all` or Enqueue. Its fields match the arguments of `Queue.add`."""

    _STORED_NAMES = {"idempotency_key": "key"}

    message: Union[str, bytes]
    type: Optional[str] = None
    idempotency_key: Optional[str] = None
    group: Optional[str] = None
    priority: Optional[int] = None
    delay: Optional[Duration] = None
    expires: Optional[Duration] = None
    handler_timeout: Optional[Duration] = None
    traceparent: Optional[str] = None
    not_before: Optional[datetime] = None
    attempts: Optional[int] = None


@dataclass(frozen=True)
class QueueEntry(_Renamed):
    """An entry of a work queue.

    `attempt` starts at 1 and increases after each failure. `error` is the reason for the last
    failure. `fence` is a fencing token that increases with each delivery; it is None while no
    worker has the entry. `traceparent` is the producer's W3C trace context. If `binary` is True,
    `message` consists of hexadecimal digits; use `body`.
    """

    _STORED_NAMES = {"idempotency_key": "key"}

    id: int
    queue: str
    created: datetime
    type: str
    message: str
    idempotency_key: Optional[str]
    group: Optional[str]
    priority: int
    attempt: int
    fence: Optional[int]
    error: Optional[str]
    binary: bool = False
    handler_timeout: Optional[float] = None
    traceparent: Optional[str] = None

    @property
    def body(self) -> bytes:
        """Returns the exact bytes of the message."""
        return bytes.fromhex(self.message) if self.binary else self.message.encode()


@dataclass(frozen=True)
class Delivery(QueueEntry):
    """A queue entry as a worker receives it.

    `attempts` is its own limit, if it has one. `postponements` counts the calls of `postpone`.
    """

    attempts: Optional[int] = None
    postponements: int = 0


@dataclass(frozen=True)
class FailureNotice:
    """Reports that the entry `id` of `queue` was dead-lettered or has expired.

    The cluster adds it to the queue that the control `on_failure` names. `group` is "" for an entry
    without a group. Read the entry's type and message with `Queue.entry`.
    """

    queue: str
    id: int
    cause: Literal["failed", "rejected", "timed_out", "lost", "expired"]
    attempt: int
    group: str
    error: str

    @classmethod
    def of(cls, entry: QueueEntry) -> FailureNotice:
        """Returns the notice in a queue entry. Raises BadArgument if the entry is not a notice."""
        problem = f"entry {entry.id} of queue {entry.queue} is not a failure notice"
        if entry.type != "coterie.failure":
            raise BadArgument(f"{problem}: its type is {entry.type!r}, not 'coterie.failure'")
        try:
            notice = json.loads(entry.body)
            return cls(notice["queue"], int(notice["id"]), notice["cause"], int(notice["attempt"]),
                       notice["group"], notice["error"])
        except (ValueError, TypeError, KeyError) as error:
            raise BadArgument(f"{problem}: its message is malformed ({error!r})") from error


EntryState = Literal[
    "ready", "blocked", "delayed", "active", "dead", "completed", "cancelled", "expired"]


@dataclass(frozen=True)
class EntryStatus(QueueEntry):
    """A queue entry in any state.

    Completed, cancelled and expired entries exist only for the queue's result TTL. `stopping` means
    that an active entry was cancelled or has timed out. `losses` counts crashes of its workers, and
    `due` is when it became or becomes ready. `started`, `worker` and `progress` describe its last
    delivery.

    `attempts` is the entry's own limit, if it has one. `Queue.entry` and `Queue.wait` fill in
    `history`, which lists the last ten unsuccessful deliveries from the oldest to the newest, and
    `failure`, which is that of the newest.
    """

    state: EntryState = "ready"
    stopping: bool = False
    losses: int = 0
    due: Optional[datetime] = None
    started: Optional[datetime] = None
    finished: Optional[datetime] = None
    worker: Optional[str] = None
    progress: Optional[str] = None
    result: bytes = b""
    attempts: Optional[int] = None
    failure: Optional[Failure] = field(default=None, hash=False)
    history: Optional[list[PastAttempt]] = field(default=None, hash=False)


class _Omitted(Enum):
    CONDITION = "omitted"


@dataclass(frozen=True)
class EntryFilter:
    """Selects the queue entries that meet all of the given conditions.

    `failed` selects entries that have an error. `search` looks for a substring of the type,
    message, key, group, worker, error or its causes, ignoring ASCII case. `newest_first` affects
    only listings.

    Omit the conditions that you do not need. A call raises BadArgument if one is None, so that a
    missing value, such as the `group` of an entry without a group, cannot select the whole queue.
    """

    states: Union[EntryState, Sequence[EntryState], _Omitted] = _Omitted.CONDITION
    failed: bool = False
    group: Union[str, _Omitted] = _Omitted.CONDITION
    type: Union[str, _Omitted] = _Omitted.CONDITION
    search: Union[str, _Omitted] = _Omitted.CONDITION
    newest_first: bool = False


@dataclass(frozen=True)
class QueueControls:
    """The settings of `Queue.pause` and `Queue.set_controls`. A value of 0 or "" means "off"."""

    paused: bool
    max_concurrency: int
    rate_limit: int
    rate_period: float
    handler_timeout: float
    result_ttl: float
    on_failure: str = ""


@dataclass(frozen=True)
class WorkerInfo:
    """A node or client session that works on a queue.

    `stopping` counts handlers that were cancelled or have timed out, and have not returned.
    """

    name: str
    concurrency: int
    active: int
    stopping: int


@dataclass(frozen=True)
class QueueOptions(_Renamed):
    """The cluster-wide options of a queue. A field left as None uses its default.

    An entry is dead-lettered after `attempts` failures (default: 10). The retry backoff doubles
    from `backoff` (10 s) up to `max_backoff` (1 h, or `backoff` if that is longer). `dedup_window`
    is how long idempotency keys are remembered (10 min).

    `max_entries` (1,000,000) and `max_bytes` (1 GiB) are the queue's maximum size. The cluster
    reports a warning if the queue is longer than `warn_length` (100,000) or an entry has been ready
    for longer than `warn_age` (1 h).
    """

    _STORED_NAMES = {
        "backoff": "pause", "max_backoff": "longest_pause", "dedup_window": "key_window",
        "max_entries": "most_entries", "max_bytes": "most_bytes"}

    attempts: Optional[int] = None
    backoff: Optional[float] = None
    max_backoff: Optional[float] = None
    dedup_window: Optional[float] = None
    max_entries: Optional[int] = None
    max_bytes: Optional[int] = None
    warn_length: Optional[int] = None
    warn_age: Optional[float] = None

    if TYPE_CHECKING:  # The class is also a result, so its fields always hold seconds.
        def __init__(
            self, attempts: int | None = None, backoff: Duration | None = None,
            max_backoff: Duration | None = None, dedup_window: Duration | None = None,
            max_entries: int | None = None, max_bytes: int | None = None,
            warn_length: int | None = None, warn_age: Duration | None = None,
        ) -> None: ...

    def __post_init__(self) -> None:
        for name, value in vars(self).items():
            if isinstance(value, timedelta):
                object.__setattr__(self, name, value.total_seconds())


@dataclass(frozen=True)
class QueueInfo(_Renamed):
    """The statistics and options of a queue.

    `ready`, `blocked`, `delayed`, `active` and `dead` count the entries in each state, and `length`
    is the sum of the first three. `places` is the total concurrency of all workers. `oldest` is the
    age of the oldest ready entry in seconds.

    `finished` counts the entries that are kept for the result TTL. Only `Queue.info` fills in
    `workers`.
    """

    _STORED_NAMES = {"ready": "due", "blocked": "behind", "delayed": "later", "active": "taken",
                     "dead": "aside"}

    name: str
    length: int
    ready: int
    blocked: int
    delayed: int
    active: int
    dead: int
    bytes: int
    places: int
    oldest: float
    done_per_s: float
    totals: dict[str, int]
    warning: Optional[str]
    options: QueueOptions
    finished: Optional[int] = None
    controls: Optional[QueueControls] = None
    workers: Optional[list[WorkerInfo]] = None
    cancelled: Optional[int] = None
    timed_out: Optional[int] = None


@dataclass(frozen=True)
class AddedEntry:
    """The result of `Queue.add_if_absent`.

    If `duplicate` is true, nothing was added, and `id` belongs to the key's first entry.
    """

    id: int
    duplicate: bool


@dataclass(frozen=True)
class NewEntry:
    """An entry to append to a journal."""

    message: str
    type: Optional[str] = None


@dataclass(frozen=True)
class Entry:
    """An entry of a journal. Ids increase, but are not consecutive."""

    id: int
    journal: str
    created: datetime
    type: str
    message: str


@dataclass(frozen=True)
class Page:
    """One page of journal entries.

    Pass `after` to `Journal.read` for the next page; `more` is True if further entries exist. `gap`
    is True if some entries before this page were deleted before you read them.
    """

    entries: list[Entry]
    after: int
    gap: bool
    more: bool


@dataclass(frozen=True)
class Gap:
    """Reports that journal entries may have been deleted before you read them.

    The affected ids range from `first` to `last`, inclusive.
    """

    first: int
    last: int


@dataclass(frozen=True)
class Entries:
    """A batch of journal entries, in order."""

    entries: list[Entry]


@dataclass(frozen=True)
class Consumer:
    """A journal consumer. `cursor` is its last processed id, and `count` entries follow that."""

    name: str
    cursor: int
    count: int


# ---- messages, questions, caches


@dataclass(frozen=True)
class Message:
    """A message received on a publish/subscribe channel.

    `sender` is the node on which it was published. `boot` is an identifier that changes whenever
    that node restarts. `seq` is the message's sequence number, which starts over after a restart.
    """

    channel: str
    sender: str
    boot: str
    seq: int
    body: bytes
    instance: Optional[str] = field(default=None, compare=False)

    @property
    def text(self) -> str:
        """Returns the body decoded as UTF-8, or raises UnicodeDecodeError."""
        return self.body.decode()


@dataclass(frozen=True)
class Missed:
    """An event that tells a channel subscriber that it may have missed messages.

    It occurs after a reconnect, or when a sender's sequence numbers have a gap.
    """


@dataclass(frozen=True)
class Asked:
    """An incoming request for your code to reply to.

    `sender` is the name of the node that sent the request. That node waits up to `patience` seconds
    for the reply.
    """

    channel: str
    sender: str
    patience: float
    body: bytes
    instance: Optional[str] = field(default=None, compare=False)

    @property
    def text(self) -> str:
        """Returns the body decoded as UTF-8, or raises UnicodeDecodeError."""
        return self.body.decode()


@dataclass(frozen=True)
class Answer:
    """One node's reply to `Channel.ask`, or one instance's reply to `Channel.ask_instances`.

    `result` is "answered" (`body` is the reply), "failed" (`body` is the handler's error), "nobody"
    (the node has no handler), "late" (timed out), "gone" (the node or handler went away) or "busy"
    (too many pending requests). `instance` has the form "APPLICATION/INSTANCE".
    """

    node: str
    result: str
    body: bytes
    instance: Optional[str] = None

    @property
    def text(self) -> str:
        """Returns the body decoded as UTF-8, or raises UnicodeDecodeError."""
        return self.body.decode()


@dataclass(frozen=True)
class Invalidated(_Renamed):
    """A cache watch event that tells you to evict entries from your local cache.

    Evict the entry named in `key`, or all entries with `tag`.
    """

    _STORED_NAMES = {"tag": "mark"}

    key: Optional[str] = None
    tag: Optional[str] = None


@dataclass(frozen=True)
class Verified:
    """A cache watch event that reports whether invalidations are being delivered reliably.

    If `verified` is False, bypass your cache until you receive an event in which it is True.
    """

    verified: bool


@dataclass(frozen=True)
class CacheStats:
    """The number of entries in a self-loading cache, and its counters since it was created."""

    size: int
    hits: int = 0
    misses: int = 0
    loads: int = 0
    load_failures: int = 0
    evictions: int = 0


Invalidation = Union[Invalidated, Reset, Verified]

# ---- jobs


@dataclass(frozen=True)
class Job:
    """A scheduled job and its state.

    `next` and `last` are the times of its next and last runs. `runnable` is True if a handler for
    the job is registered on a node that is not in passive mode. `waiting` is True if a due run is
    waiting to start. `instance` executes the newest run in progress.

    Only `Jobs.get` fills in `params`, `except_dates` and `definition`. The definition has all
    options as keyword arguments: `jobs.put(id, **job.definition)` changes nothing.
    """

    id: str
    runner: str
    schedule: str
    zone: Optional[str]
    mode: str
    owner: Optional[str]
    next: Optional[datetime]
    last: Optional[datetime]
    last_outcome: Optional[str]
    last_success: Optional[datetime]
    paused: bool
    runnable: bool
    waiting: bool
    tags: dict[str, str]
    after: Optional[str]
    on_failure: Optional[str]
    version: int
    params: Optional[dict[str, Any]]
    except_dates: Optional[list[str]] = None
    instance: Optional[str] = field(default=None, compare=False)
    definition: Optional[dict[str, Any]] = field(default=None, compare=False)


@dataclass(frozen=True)
class Scheduled:
    """The result of `Jobs.put`. `changed` is False if an existing job was left unchanged."""

    id: str
    version: int
    changed: bool
    next: Optional[datetime]


@dataclass(frozen=True)
class DueRun:
    """The details of one execution of a job, which the job's handler receives.

    `fence` is a fencing token that increases with each attempt.
    """

    job: str
    scheduled: datetime
    attempt: int
    fence: int
    params: dict[str, Any]


@dataclass(frozen=True)
class PastRun:
    """One run in a job's history.

    `outcome` is None while the run is in progress. `took` is its duration in seconds, `coalesced`
    counts the missed runs that were merged into it, and `by_hand` is True if it was started
    manually.
    """

    scheduled: datetime
    started: Optional[datetime]
    took: Optional[float]
    outcome: Optional[str]
    attempt: int
    coalesced: int
    fence: int
    node: Optional[str]
    message: str
    by_hand: bool
    instance: Optional[str] = field(default=None, compare=False)


@dataclass(frozen=True)
class RunOutput:
    """A finished run and the output that it wrote."""

    run: PastRun
    output: bytes


# ---- instances

InstanceState = Literal["passivating", "passive", "activating", "active"]


@dataclass(frozen=True)
class InstanceInfo:
    """One session of an application instance.

    `state` is "active", "passive" or "revoked". `address` is the client's `advertise` option.
    `locks`, `queues` and `runners` name what it holds or has registered, and `entries` and `runs`
    count its work in progress.
    """

    session: int
    application: str
    instance: str
    address: Optional[str]
    tags: dict[str, str]
    state: str
    node: Optional[str]
    ttl: float
    opened: datetime
    locks: list[str]
    queues: list[str]
    runners: list[str]
    entries: int
    runs: int


# ---- the cluster


@dataclass(frozen=True)
class HealthCondition:
    """A problem of the cluster, or of some of its nodes, applications, queues or jobs.

    Match on the stable `code`, because `summary` and `remedy` are texts for people. `subject_type`
    is "cluster", "node", "application", "queue", "job" or "token". `subjects` has the first 50 of
    `count` names.
    """

    code: str
    severity: Literal["notice", "warning", "critical"]
    subject_type: str
    subjects: list[str]
    count: int
    summary: str
    remedy: str


@dataclass(frozen=True)
class Status:
    """The status of one node, and the state of the cluster as that node sees it.

    `may_fail` is the number of additional voting nodes that can fail without the cluster losing its
    quorum. `level` is the cluster's feature level, which identifies the features that all members
    support. `conditions` has the most severe first.
    """

    cluster: str
    cluster_id: Optional[str]
    node: str
    node_id: str
    state: str
    role: str
    ready: bool
    quorum: bool
    leader: Optional[str]
    term: int
    voters: int
    voters_in_contact: int
    may_fail: Optional[int]
    passive: list[str]
    warnings: list[str]
    version: str
    level: int
    counters: dict[str, Any]
    conditions: Optional[list[HealthCondition]] = None


class MemberState(str, Enum):
    """The state of a member. UNKNOWN stands for a state that only a later version knows."""

    UNKNOWN = "unknown"
    ALIVE = "alive"
    SUSPECT = "suspect"
    STOPPING = "stopping"
    UNREACHABLE = "unreachable"
    FAILED = "failed"
    LEFT = "left"


class MemberRole(str, Enum):
    """A member's role in consensus. It is NONE if the reporting node has no replicated log."""

    NONE = ""
    VOTER = "voter"
    STANDBY = "standby"
    OBSERVER = "observer"


@dataclass(frozen=True)
class BrokenLink:
    """A faulty link from one member to the live member `to`.

    `tcp` and `udp` say whether that protocol works, `one_way` means that the opposite direction
    works, and `text` describes the fault for people.
    """

    to: str
    tcp: bool
    udp: bool
    one_way: bool
    text: str


@dataclass(frozen=True)
class Member:
    """A node that is a member of the cluster.

    `address` is its address for node-to-node traffic, not the HTTP API address that clients use.
    `lag` is the number of committed log entries that it lacks, if known, and `broken_links` lists
    the faulty links from it. Both are None in a MemberChange.
    `conditions` has the codes of the health conditions that name it, except for notices. It is None
    in a MemberChange.
    """

    name: str
    id: str
    address: str
    state: str
    role: str
    since: Optional[datetime]
    rtt: Optional[float]
    tags: dict[str, str]
    version: str
    leader: bool
    passive: bool
    lag: Optional[int] = None
    broken_links: Optional[list[BrokenLink]] = None
    conditions: Optional[list[str]] = None

    @property
    def typed_state(self) -> MemberState:
        """`state` as an enum member."""
        return next((one for one in MemberState if one.value == self.state), MemberState.UNKNOWN)

    @property
    def typed_role(self) -> MemberRole:
        """`role` as an enum member."""
        return next((one for one in MemberRole if one.value == self.role), MemberRole.NONE)


@dataclass(frozen=True)
class MemberSnapshot:
    """A watch event with all members that have not left. It replaces what earlier events said."""

    members: list[Member]


@dataclass(frozen=True)
class MemberChange:
    """A watch event with one member as it is after a change.

    Later versions may add kinds. Treat an unknown one like "updated".
    """

    kind: Literal["joined", "left", "failed", "recovered", "tags_changed", "updated",
                  "leader_elected", "leader_lost"]
    member: Member


MemberEvent = Union[MemberSnapshot, MemberChange]


@dataclass(frozen=True)
class Event:
    """A change that a node observed. docs/reference/events.md lists the kinds and their fields."""

    index: int
    time: datetime
    kind: str
    fields: dict[str, str]


@dataclass(frozen=True)
class Token(_Renamed):
    """An API token that is limited to `prefixes`, and expires at the time `ends`."""

    _STORED_NAMES = {"prefixes": "names"}

    id: str
    role: str
    prefixes: list[str]
    ends: Optional[datetime]
