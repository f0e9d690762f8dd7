"""The blocking, thread-safe client for coterie. Start with `connect`.

Use `coterie.aio` with asyncio. All durations are in seconds.
"""

from . import aio
from ._blocking.cluster import Cache, Channel, Cluster, Jobs, Journal, Queue, Values, connect
from ._blocking.holds import Hold
from ._blocking.streams import Watch, Worker
from ._blocking.work import Batch, Question, Run, Task, Work
from .errors import (
    BadArgument, Busy, Closed, Error, Exists, Indeterminate, Limit, LockLost, NotAllowed, NotFound,
    OtherRevision, Unavailable)
from .records import (
    Add, Answer, Asked, Change, Committed, DueRun, Entries, Entry, Gap, Guard, Holder, Invalidated,
    Invalidation, Job, Leader, Listed, LockInfo, Member, Message, Missed, NewEntry, NewTask, Page,
    PastRun, Put, QueueEntry, QueueInfo, QueueOptions, Remove, RemovePrefix, Removed, Reset,
    Scheduled, Status, Step, Touch, Value, Verified)

__version__ = "0.4.0"
__all__ = [
    "Add", "Answer", "Asked", "BadArgument", "Batch", "Busy", "Cache", "Change", "Channel",
    "Closed", "Cluster", "Committed", "DueRun", "Entries", "Entry", "Error", "Exists", "Gap",
    "Guard", "Hold", "Holder", "Indeterminate", "Invalidated", "Invalidation", "Job", "Jobs",
    "Journal", "Leader", "Limit", "Listed", "LockInfo", "LockLost", "Member", "Message", "Missed",
    "NewEntry", "NewTask", "NotAllowed", "NotFound", "OtherRevision", "Page", "PastRun", "Put",
    "Question", "Queue", "QueueEntry", "QueueInfo", "QueueOptions", "Remove", "RemovePrefix",
    "Removed", "Reset", "Run", "Scheduled", "Status", "Step", "Task", "Touch", "Unavailable",
    "Value", "Values", "Verified", "Watch", "Work", "Worker", "aio", "connect"]
