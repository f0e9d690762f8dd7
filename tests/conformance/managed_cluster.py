#!/usr/bin/env python3
"""A Python, a Node.js and a Java application form a cluster from their managed nodes, and share a lock and a key.
One of them then restarts while the others are down.

usage: COTERIE=path/to/coterie managed_cluster.py
"""

import contextlib
import fcntl
import functools
import os
import pathlib
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import IO

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from languages import LANGUAGES  # noqa: E402
from nodes import COTERIE, check, eventually, finish, same, workspace  # noqa: E402
from ports import free_ports  # noqa: E402
from remote import CLIENT_TIMERS, Driver, Inbox, environment  # noqa: E402


def is_free(lock: IO[str]) -> bool:
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def share_lock_and_key(top: pathlib.Path, drivers: list[Driver], seeds: list[str]) -> None:
    names = [driver.language for driver in drivers]
    starting = [driver.begin("start", name=name, data=str(top / "data" / name), bind=bind, seeds=seeds, plugin={"search": name}, **CLIENT_TIMERS)
                for driver, name, bind in zip(drivers, names, seeds)]
    clients = [response.take() for response in starting]
    same("each application uses its own node", [client.node() for client in clients], names)
    check("the nodes form one cluster", eventually(lambda: all(sorted(client.members()) == sorted(names) for client in clients)))
    for client, name in zip(clients, names):
        sets = [{"plugins": {"search": one}, "nodes": [one]} for one in sorted(names)]
        check(f"the {name} application sees each plugin set",
              eventually(lambda: sorted(client.plugins()["sets"], key=lambda one: one["nodes"]) == sets))
        same("and knows its own", client.plugins()["plugins"], {"search": name})

    hold = clients[0].lock(name="turn")
    for turn, (client, successor) in enumerate(zip(clients, clients[1:] + clients[:1])):
        waiting = successor.begin("lock", name="turn")
        check(f"another application waits while {names[turn]} holds the lock",
              eventually(lambda: clients[0].waiters(name="turn") == 1) and waiting.empty())
        client.put(key="writer", value=names[turn], guard=hold)
        hold.release()
        hold = waiting.take()
        same(f"it then gets the lock, and reads what {names[turn]} has written", successor.get(key="writer"), names[turn])
    hold.release()


def exit_all(top: pathlib.Path, drivers: list[Driver]) -> None:
    for driver in drivers:
        same(f"the {driver.language} application exits without closing its client", driver.exit(), 0)
    await_nodes(top, drivers)


def await_nodes(top: pathlib.Path, drivers: list[Driver]) -> None:
    for name in [driver.language for driver in drivers]:
        with open(top / "data" / name / "run/node.lock") as lock:
            check(f"the node {name} has stopped", eventually(functools.partial(is_free, lock)))


def start_alone(top: pathlib.Path, drivers: list[Driver], seeds: list[str]) -> None:
    """Restarts the first application without the others, and then those."""
    def start(number: int) -> Inbox:
        name = drivers[number].language
        return drivers[number].begin("start", name=name, data=str(top / "data" / name), bind=seeds[number], seeds=seeds, start_offline=True, **CLIENT_TIMERS)

    client = start(0).take()
    local_job, runner = client.schedule_local(name="sweep", every=1), client.runner(name="digest")
    client.work(name="mail", concurrency=1)
    client.cache(name="pages", max_entries=10)
    same("an application without a quorum defers its job", client.schedule(name="digest", runner="digest", cron="* * * * * ?"), False)
    same("it runs its local job and accepts requests, but is not ready",
         [local_job.take(), client.accepting_requests(), client.ready()], ["sweep", True, False])
    for starting in [start(1), start(2)]:
        starting.take()
    run = runner.take()
    same("its job runs when the quorum returns", run.job, "digest")
    check("and it becomes ready", eventually(client.ready))


def main() -> None:
    with workspace() as name, contextlib.ExitStack() as cleanup:
        top = pathlib.Path(name).resolve()
        with ThreadPoolExecutor() as pool:
            commands = list(pool.map(lambda language: LANGUAGES[language](top / language), LANGUAGES))
        variables = environment(COTERIE_BIN=os.path.abspath(COTERIE), XDG_STATE_HOME=name, XDG_RUNTIME_DIR=name)
        log = top / "applications.log"
        drivers = [Driver(language, command, log, variables) for language, command in zip(LANGUAGES, commands)]
        for driver in drivers:
            cleanup.callback(driver.kill)
        seeds = [f"127.0.0.1:{port}" for port in free_ports(len(drivers))]
        share_lock_and_key(top, drivers, seeds)
        exit_all(top, drivers)
        drivers = [Driver(*driver.arguments) for driver in drivers]
        cleanup.callback(await_nodes, top, drivers)
        for driver in drivers:
            cleanup.callback(driver.kill)
        start_alone(top, drivers, seeds)
    finish()


if __name__ == "__main__":
    main()
