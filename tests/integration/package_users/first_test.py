"""A new user's first test: a managed node from the platform wheel, a lock and a queue."""

import unittest

import coterie


class FirstTest(unittest.TestCase):
    def test_lock_and_queue(self) -> None:
        with coterie.start() as cluster:
            with cluster.lock("deploy", wait=120):
                cluster.queue("mail").add("hello")
            with cluster.queue("mail").work() as worker, next(iter(worker)) as task:
                self.assertEqual(task.message, "hello")
