"""Checks that an operation does not disturb a cluster's leader."""

from nodes import check, cluster, eventually, skip


class LeaderWatch:
    """Other tests share the machine, and a node that waits 300 ms for the CPU or the disk can also cause an election."""

    def __init__(self, c: cluster):
        self.cluster = c
        self.earlier_delays = self.delays()
        self.before = eventually(lambda: (status := c.json("a", "status"))["quorum"] and status)

    def delays(self) -> int:
        counters = [self.cluster.json(name, "status")["counters"] for name in "abc"]
        return sum(of_node.get(name, 0) for of_node in counters for name in ("late_wakes", "pauses", "raft_stalled"))

    def check_that_it_stayed(self) -> None:
        after = self.cluster.json("a", "status")
        changes = {field: (self.before[field], after[field]) for field in ("leader", "term", "view_id") if after[field] != self.before[field]}
        if changes and "view_id" not in changes and (delays := self.delays() - self.earlier_delays):
            skip("the leader stays", f"there was an election, but the nodes were delayed {delays} times")
        else:
            check("the leader stays", not changes, changes)
