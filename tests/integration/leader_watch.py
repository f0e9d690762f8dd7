"""Checks that an operation does not disturb a cluster's leader."""

import threading
import time

from nodes import check, cluster, eventually, skip

STALL = 0.25  # Followers start an election after 300 ms at the earliest.


class LeaderWatch(threading.Thread):
    """A stall of the whole machine also causes an election, so this thread looks for one.

    It ignores the nodes' own reports of stalls, because the operation under test could be their cause.
    """

    def __init__(self, c: cluster, fields: tuple[str, ...] = ("leader", "term", "view_id")):
        super().__init__(daemon=True)
        self.cluster, self.fields = c, fields
        self.done, self.longest_gap = threading.Event(), 0.0
        self.start()
        self.before = eventually(lambda: (status := c.json("a", "status"))["quorum"] and status)

    def run(self) -> None:
        last, is_done = time.monotonic(), False
        while not is_done:
            is_done, now = self.done.wait(0.01), time.monotonic()
            self.longest_gap, last = max(self.longest_gap, now - last), now

    def check_that_it_stayed(self) -> None:
        after = self.cluster.json("a", "status")
        self.done.set()
        self.join()
        changes = {field: (self.before[field], after[field]) for field in self.fields if after[field] != self.before[field]}
        if changes and self.longest_gap > STALL:
            skip("the leader stays", f"the machine stalled for {self.longest_gap:.1f} s")
        else:
            check("the leader stays", not changes, changes)
