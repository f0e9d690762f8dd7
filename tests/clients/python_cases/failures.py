"""The node c is frozen, killed and stopped. The cases follow each other."""

import signal
import threading

import coterie

from .support import PATIENCE, beside, equal, raises, take, until


def successor_of(held, other):
    """Gives whether `held` was known to be lost when the next one got it, and that one's fence."""
    def follow():
        with other.lock(held.name) as next_one:
            return held.lost.is_set(), next_one.fence
    return beside(follow)


def case_a_frozen_node_loses_its_lock_before_another_gets_it(nodes):
    with nodes.connect("c") as cluster, nodes.connect("a") as other:
        held = cluster.lock("frozen")
        woken, successor = beside(held.lost.wait), successor_of(held, other)
        nodes.signal("c", signal.SIGSTOP)
        try:
            with nodes.connect("ca", timeout=1.5) as reader:
                until(lambda: not beside(reader.status).exception(PATIENCE))
            was_lost, fence = successor.result(PATIENCE)
            assert was_lost and fence > held.fence and woken.result(PATIENCE)
        finally:
            nodes.signal("c", signal.SIGCONT)
        assert nodes.is_ready()
        assert held.lost.is_set()
        raises(coterie.LockLost, held.release)


def case_a_lock_a_watch_and_a_worker_through_a_kill(nodes):
    done, begun = [], threading.Event()

    def work():
        for number, task in enumerate(worker):
            with task:
                if number == 0:
                    begun.set()
                    task.stop.wait(PATIENCE)
                if not task.stop.is_set():
                    done.append(task.message)

    def write():
        for n in range(40):
            if n == 20:
                nodes.kill("c")
            steps = coterie.Put(f"kill/{n}/x", ""), coterie.Put(f"kill/{n}/y", "")
            until(lambda: isinstance(
                beside(other.values.transact, *steps, if_revisions={f"kill/{n}/x": 0}).exception(),
                (type(None), coterie.OtherRevision)))
            other.journal("kill").append(str(n))

    with nodes.connect("cb") as cluster, nodes.connect("c") as owner, nodes.connect("a") as other:
        held = owner.lock("killed")
        successor = successor_of(held, other)
        watch = cluster.values.watch("kill/", after="now")
        entries = cluster.journal("kill").follow()
        worker = cluster.queue("kill").work(2)
        working = beside(work)
        other.queue("kill").add_all(map(str, range(6)))
        assert begun.wait(PATIENCE)
        write()

        equal([take(watch).key for _ in range(80)],
              [f"kill/{n}/{part}" for n in range(40) for part in "xy"])
        equal([take(entries).message for _ in range(40)], [str(n) for n in range(40)])
        was_lost, fence = successor.result(PATIENCE)
        assert was_lost and fence > held.fence
        raises(coterie.LockLost, held.release)
        until(lambda: other.queue("kill").info().totals["done"] == 6)
        worker.close()
        working.result(PATIENCE)
        equal(set(done), set("012345"))
        equal((watch.take(0), entries.take(0), cluster.status().node), (None, None, "b"))


def case_a_node_that_stops_says_ending_and_its_waiters_go_elsewhere(nodes):
    with nodes.connect("ba") as cluster:
        if "c" not in nodes.running():
            nodes.launch("c", "3s")
        assert nodes.is_ready()
        with cluster.lock("stopped") as held:
            waiter = beside(cluster.lock, "stopped")
            nodes.signal("b", signal.SIGTERM)
            assert held.ending.wait(PATIENCE) and held.valid_for > 0
        with waiter.result(PATIENCE):
            equal(cluster.lock_info("stopped").holders[0].node, "a")
