"""Locks without a session, while their node is frozen, killed or stopped."""

import signal

import pytest
from pytest import raises

import coterie
from support import PATIENCE, beside


@pytest.fixture(autouse=True)
def repair(nodes, monkeypatch):
    monkeypatch.setenv("COTERIE_SESSIONS", "false")
    yield
    nodes.repair()


@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL])
def test_a_lock_at_a_failed_node_is_lost_before_another_client_gets_it(nodes, other, name, fault):
    with nodes.connect("c") as cluster:
        held = cluster.lock(name)
        woken = beside(held.lost.wait)
        nodes.signal("c", fault)
        try:
            with other.lock(name, wait=PATIENCE) as successor:
                assert held.lost.is_set() and successor.fence > held.fence
        finally:
            nodes.signal("c", signal.SIGCONT)
        assert woken.result(PATIENCE)
        raises(coterie.LockLost, held.release)


def test_a_node_that_stops_notifies_holders_and_its_waiters_go_elsewhere(nodes, name):
    with nodes.connect("ba") as cluster:
        with cluster.lock(name) as held:
            waiter, stopping = beside(cluster.lock, name), beside(nodes.stop, "b", PATIENCE)
            assert held.ending.wait(PATIENCE) and held.valid_for > 0
        with waiter.result(PATIENCE):
            assert cluster.lock_info(name).holders[0].node == "a"
    stopping.result(PATIENCE)
