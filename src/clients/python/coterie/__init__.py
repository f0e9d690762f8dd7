"""The blocking, thread-safe client for coterie. Begin with `start` or `connect`.

Use `coterie.aio` with asyncio. A duration is a number of seconds or a timedelta.
"""

from . import aio
from ._blocking.caches import CachedReference, LoadingCache
from ._blocking.cluster import (
    Admin, Cache, Channel, Cluster, Journal, Queue, Values, connect, start)
from ._blocking.config import Config
from ._blocking.holds import Hold
from ._blocking.index_feed import Index, IndexFeed
from ._blocking.instance import Instance, Subscription
from ._blocking.jobs import Jobs, LocalJob
from ._blocking.streams import Watch, Worker
from ._blocking.work import Batch, Question, Run, Task, Work
from ._core.common.codec import Codec
from ._core.services.index_feed import IndexProgress, IndexRebuild
from ._core.services.plugins import Plugins, PluginSet
from ._files import atomic_read, atomic_write
from ._outcomes import Failure, FailureCause, Handled, PastAttempt
from .errors import (
    BadArgument, Busy, Closed, DuplicateEntry, Error, Exists, Indeterminate, Limit, LockLost,
    NotAllowed, NotFound, OtherRevision, StartFailed, Timeout, Unavailable)
from .records import (
    Add, AddedEntry, Answer, Append, Asked, BrokenLink, CacheStats, Change, Committed, Complete,
    Consumer, DueRun, Duration, Enqueue, Entries, Entry, EntryFilter, EntryState, EntryStatus,
    Event, FailureNotice, Gap, Guard, HealthCondition, Holder, IfCurrent, InstanceInfo,
    InstanceState, Invalidated, Invalidation, Job, Leader, Listed, LockInfo, Member, MemberChange,
    MemberEvent, MemberRole, MemberSnapshot, MemberState, Message, Missed, NewEntry, NewTask, Page,
    PastRun, Put, QueueControls, QueueEntry, QueueInfo, QueueOptions, Remove, RemovePrefix, Removed,
    Reset, RunOutput, Scheduled, Status, Step, Token, Touch, Value, Verified, WorkerInfo)

__version__ = "3.0.0"
__all__ = [
    "Add", "AddedEntry", "Admin", "Answer", "Append", "Asked", "BadArgument", "Batch", "BrokenLink",
    "Busy", "Cache", "CacheStats", "CachedReference", "Change", "Channel", "Closed", "Cluster",
    "Codec", "Committed", "Complete", "Config", "Consumer", "DueRun", "DuplicateEntry", "Duration",
    "Enqueue", "Entries", "Entry", "EntryFilter", "EntryState", "EntryStatus", "Error", "Event",
    "Exists",
    "Failure", "FailureCause", "FailureNotice", "Gap", "Guard", "Handled", "HealthCondition",
    "Hold", "Holder", "IfCurrent", "Indeterminate", "Index", "IndexFeed", "IndexProgress",
    "IndexRebuild", "Instance", "InstanceInfo", "InstanceState", "Invalidated", "Invalidation",
    "Job", "Jobs", "Journal", "Leader", "Limit", "Listed", "LoadingCache", "LocalJob", "LockInfo",
    "LockLost", "Member", "MemberChange", "MemberEvent", "MemberRole", "MemberSnapshot",
    "MemberState", "Message", "Missed", "NewEntry", "NewTask", "NotAllowed", "NotFound",
    "OtherRevision", "Page", "PastAttempt", "PastRun", "PluginSet", "Plugins", "Put", "Question",
    "Queue", "QueueControls", "QueueEntry", "QueueInfo", "QueueOptions", "Remove", "RemovePrefix",
    "Removed", "Reset", "Run", "RunOutput", "Scheduled", "StartFailed", "Status", "Step",
    "Subscription", "Task", "Timeout", "Token", "Touch", "Unavailable", "Value", "Values",
    "Verified", "Watch", "Work", "Worker", "WorkerInfo", "aio", "atomic_read", "atomic_write",
    "connect", "start"]
