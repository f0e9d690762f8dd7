"""Checks that an operation does not disturb a cluster's leader."""

from nodes import check, cluster, eventually


class LeaderWatch:
    """Use this only in the suite `timing`, because a node that waits 300 ms for the CPU or the disk also causes an election."""

    def __init__(self, c: cluster, fields: tuple[str, ...] = ("leader", "term", "view_id")):
        self.cluster, self.fields = c, fields
        self.before = eventually(lambda: c.json("a", "status"), lambda status: status["quorum"])

    def check_that_it_stayed(self) -> None:
        after = self.cluster.json("a", "status")
        changes = {field: (self.before[field], after[field]) for field in self.fields if after[field] != self.before[field]}
        check("the leader stays", not changes, changes)
