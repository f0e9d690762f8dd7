"""An example worker for the queue shop.mail. The client reads COTERIE_API, COTERIE_CA and COTERIE_TOKEN."""

import signal
import sys

import coterie

# Process 1 of a container ignores SIGTERM unless it has a handler.
signal.signal(signal.SIGTERM, lambda *_: sys.exit())

with coterie.connect() as cluster, cluster.queue("shop.mail").work() as worker:
    # From now on, finish the current entry before exiting.
    signal.signal(signal.SIGTERM, lambda *_: worker.finish())
    for task in worker:
        with task:
            print(f"sent {task.type} to {task.message}", flush=True)
