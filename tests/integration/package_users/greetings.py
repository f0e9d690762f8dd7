"""Uses the installed Python package: its fixture, a task, and the coterie-worker command."""

import subprocess

from coterie.tasks import task
from coterie.testing import LocalCluster


@task
def lower(text):
    return text.lower()


def main():
    with LocalCluster() as local, local.as_default(), subprocess.Popen(["coterie-worker", "greetings"], env=local.env) as worker:
        try:
            print(lower.enqueue("HELLO").get(120))
        finally:
            worker.terminate()
