"""The asyncio client for coterie. Begin with `start` or `connect`.

Its objects are not thread-safe: use them only on the event loop that created the client. Import
data classes and exceptions from `coterie`. A duration is a number of seconds or a timedelta.
"""

from .._core.common.waiting import Signal
from ._admin import Admin
from ._caches import CachedReference, LoadingCache
from ._cluster import Cluster, connect
from ._config import Config
from ._holds import Hold, Opening
from ._index_feed import Index, IndexFeed
from ._instance import Instance, Subscription
from ._jobs import Jobs, LocalJob
from ._journals import Journal
from ._messages import Cache, Channel
from ._queues import Queue
from ._start import start
from ._streams import Watch, Worker
from ._values import Values
from ._work import Batch, Question, Run, Task, Work

__all__ = [
    "Admin", "Batch", "Cache", "CachedReference", "Channel", "Cluster", "Config", "Hold", "Index",
    "IndexFeed", "Instance", "Jobs", "Journal", "LoadingCache", "LocalJob", "Opening", "Question",
    "Queue", "Run", "Signal", "Subscription", "Task", "Values", "Watch", "Work", "Worker",
    "connect", "start"]
