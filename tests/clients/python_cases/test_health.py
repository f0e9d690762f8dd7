"""Health conditions in the status and in the members."""

import coterie
from support import PATIENCE, beside

CONDITION = {"code": "disk_full", "severity": "warning", "subject_type": "node", "subjects": ["b"],
             "count": 1, "summary": "the disk of b is full", "remedy": "free some space"}


def test_conditions_are_typed(node):
    node.cluster.status()
    node.answers_status = False
    status = beside(node.cluster.status)
    node.next("GET status").respond(200, conditions=[CONDITION])
    assert status.result(PATIENCE).conditions == [coterie.HealthCondition(**CONDITION)]
    members = beside(node.cluster.members)
    node.next("GET members").respond(200, items=[{"conditions": ["disk_full"]}], next=None)
    assert [one.conditions for one in members.result(PATIENCE)] == [["disk_full"]]
