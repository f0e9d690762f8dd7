"""What calls take and give. Durations are seconds, times are in UTC, fences are integers."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Optional, Union

# ---- locks and elections


@dataclass(frozen=True)
class Guard:
    """A change that has it is made only while the lock is held by this fence."""

    lock: str
    fence: int


@dataclass(frozen=True)
class Holder:
    node: str
    fence: int
    label: str


@dataclass(frozen=True)
class LockInfo:
    """An idle lock is free: its node keeps it for whoever asks next."""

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
    """Who leads in an election. While nobody does all but `name` is None."""

    name: str
    node: Optional[str]
    label: Optional[str]
    fence: Optional[int]
    since: Optional[datetime]
    candidates: Optional[int]


# ---- values


@dataclass(frozen=True)
class Value:
    key: str
    value: bytes
    revision: int

    @property
    def text(self) -> str:
        return self.value.decode()


@dataclass(frozen=True)
class Removed:
    """A key is gone; with `ended` because its time was over."""

    key: str
    revision: int
    ended: bool = False


@dataclass(frozen=True)
class Reset:
    """Forget all that this watch has told, or all that the cache has."""


@dataclass(frozen=True)
class Listed:
    """All values were told as they stand at the revision `after`. Changes follow."""

    after: int


@dataclass(frozen=True)
class Put:
    key: str
    value: Union[bytes, str]
    ttl: Optional[float] = None


@dataclass(frozen=True)
class Remove:
    key: str


@dataclass(frozen=True)
class RemovePrefix:
    key: str


@dataclass(frozen=True)
class Add:
    """Counts a decimal number up. A key that is not there counts as 0."""

    key: str
    amount: int = 1
    ttl: Optional[float] = None


@dataclass(frozen=True)
class Touch:
    """Gives a value a new time to live."""

    key: str
    ttl: Optional[float] = None


@dataclass(frozen=True)
class Committed:
    """`result` is what the last step gives: a sum, or how many keys it met."""

    revision: int
    result: int


Step = Union[Put, Remove, RemovePrefix, Add, Touch]
Change = Union[Value, Removed, Reset, Listed]

# ---- queues and journals


@dataclass(frozen=True)
class NewTask:
    """An entry to add to a queue. One with a `key` that the queue knows is not added again."""

    message: str
    type: Optional[str] = None
    key: Optional[str] = None
    group: Optional[str] = None
    priority: Optional[int] = None
    delay: Optional[float] = None
    expires: Optional[float] = None


@dataclass(frozen=True)
class QueueEntry:
    id: int
    queue: str
    created: datetime
    type: str
    message: str
    key: Optional[str]
    group: Optional[str]
    priority: int
    attempt: int
    fence: Optional[int]
    error: Optional[str]


@dataclass(frozen=True)
class QueueOptions:
    """What is None gets its default."""

    attempts: Optional[int] = None
    pause: Optional[float] = None
    longest_pause: Optional[float] = None
    key_window: Optional[float] = None
    most_entries: Optional[int] = None
    most_bytes: Optional[int] = None
    warn_length: Optional[int] = None
    warn_age: Optional[float] = None


@dataclass(frozen=True)
class QueueInfo:
    """`length` is the sum of `due`, `behind` (another of their group) and `later`."""

    name: str
    length: int
    due: int
    behind: int
    later: int
    taken: int
    aside: int
    bytes: int
    places: int
    oldest: float
    done_per_s: float
    totals: dict[str, int]
    warning: Optional[str]
    options: QueueOptions


@dataclass(frozen=True)
class NewEntry:
    """An entry to append to a journal."""

    message: str
    type: Optional[str] = None


@dataclass(frozen=True)
class Entry:
    id: int
    journal: str
    created: datetime
    type: str
    message: str


@dataclass(frozen=True)
class Page:
    """With `gap` some entries before these are gone. The next page begins at `after`."""

    entries: list[Entry]
    after: int
    gap: bool
    more: bool


@dataclass(frozen=True)
class Gap:
    """Entries between these ids, both included, may be lost. What follows is whole again."""

    first: int
    last: int


@dataclass(frozen=True)
class Entries:
    entries: list[Entry]


# ---- messages, questions, caches


@dataclass(frozen=True)
class Message:
    channel: str
    sender: str
    boot: str
    seq: int
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()


@dataclass(frozen=True)
class Missed:
    """Messages may be missing here: the connection was down, or a sender's numbers jump."""


@dataclass(frozen=True)
class Asked:
    channel: str
    sender: str
    patience: float
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()


@dataclass(frozen=True)
class Answer:
    """`result` is answered, failed, nobody, late, gone, outdated or busy."""

    node: str
    result: str
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()


@dataclass(frozen=True)
class Invalidated:
    """Forget this key, or all entries with this mark."""

    key: Optional[str] = None
    mark: Optional[str] = None


@dataclass(frozen=True)
class Verified:
    """Whether each invalidation would be heard of. While not, the cache is not to be believed."""

    verified: bool


Invalidation = Union[Invalidated, Reset, Verified]

# ---- jobs


@dataclass(frozen=True)
class Job:
    """Only one that was asked for by its id has `params`."""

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


@dataclass(frozen=True)
class Scheduled:
    """`changed` is false when the job was there like that."""

    id: str
    version: int
    changed: bool
    next: Optional[datetime]


@dataclass(frozen=True)
class DueRun:
    job: str
    scheduled: datetime
    attempt: int
    fence: int
    params: dict[str, Any]


@dataclass(frozen=True)
class PastRun:
    """A line of a job's history. `outcome` is None while it runs."""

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


# ---- the cluster


@dataclass(frozen=True)
class Status:
    """Of the node that has answered."""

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


@dataclass(frozen=True)
class Member:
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
