"""The clock for timeouts, which keeps running while an application's test has frozen the time."""

from __future__ import annotations

import functools
import time
from typing import Callable

# freezegun replaces time.monotonic in every module that has imported it, but not clock_gettime.
monotonic: Callable[[], float] = (
    functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC) if hasattr(time, "clock_gettime")
    else functools.partial(time.monotonic))
