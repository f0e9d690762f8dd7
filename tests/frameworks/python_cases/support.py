"""Helpers that the cases share."""

from coterie.tasks import cluster, running_task

PATIENCE = 90  # Only a failing case waits this long.


def time_out():
    """Makes the calling task time out, which must be the only one that runs in its queue.

    A timeout counts from the delivery, so a short one that is set in advance can pass before the task starts.
    """
    delivery = running_task().delivery
    queue = cluster().queue(delivery.queue)
    queue.set_controls(handler_timeout=0.001)
    assert delivery.stop.wait(PATIENCE)
    queue.set_controls(handler_timeout=0)


def read_until(process, text):
    """Reads the output of a process, and returns the first line that contains `text`."""
    seen = []
    for line in process.stdout:
        if text in line:
            return line
        seen.append(line)
    raise AssertionError(f"the process ended without printing {text!r}:\n{''.join(seen)}")
