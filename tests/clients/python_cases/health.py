"""Readiness and bound functions in the cases that the conformance suite leaves to each language."""

import asyncio
import queue
import subprocess
import sys
import threading

import coterie

from .support import PATIENCE, beside, equal, raises, until

FORKING = """
import os, time, coterie
cluster = coterie.connect(timeout=90, session_ttl=90, application="forking", drain_delay=0)
config = cluster.config("forking", 0)
config.set(1)
parent = cluster.instance.owner_of("key"), config.get(), cluster.instance.ready()
if os.fork() == 0:
    while not cluster.instance.ready():
        time.sleep(0.01)
    print(config.get(), cluster.instance.owner_of("key") is not None)
    print(len(cluster.instances("forking")))
else:
    os.wait()
"""


def case_the_drain_delay_follows_an_operator_and_precedes_an_own_passivation(nodes):
    with nodes.connect(instance="delayed", drain_delay=600) as cluster, nodes.connect() as operator:
        instance, lifecycle, states = cluster.instance, cluster._inner._client.lifecycle, []
        instance.on_state(states.append)
        until(instance.ready)
        operator.admin.passivate_instance("default", "delayed")
        until(lambda: not instance.ready())
        assert instance.accepting_requests() and instance.bound_executor().submit(int).result() == 0
        operator.admin.activate_instance("default", "delayed")
        until(instance.ready)
        equal(states, [])

        passivating = beside(instance.passivate)
        until(lambda: not instance.ready())
        cluster.lock("during the delay").release()
        cluster._thread.run(lambda: lifecycle.close(waits=False))  # This ends the delay.
        passivating.result(PATIENCE)


def case_an_instance_that_starts_passive_never_accepts_requests(nodes):
    with nodes.connect(instance="never") as first:
        first.instance.passivate()
    with nodes.connect(instance="never", drain_delay=600) as cluster:
        instance = cluster.instance
        until(lambda: instance.accepting_requests() or instance.ready() or not instance.active)
        equal((instance.accepting_requests(), instance.ready()), (False, False))
        equal(raises(coterie.Unavailable, instance.bound_executor().submit, int).code, "passive")


def case_readiness_without_a_session_is_false_and_reports_why(nodes):
    errors = queue.Queue()
    with nodes.connect(sessions=False, on_error=errors.put) as cluster:
        equal((cluster.instance.ready(), cluster.instance.accepting_requests()), (False, False))
        assert "requires a session" in str(errors.get(timeout=PATIENCE))


def case_a_bound_executor_fails_waiting_functions_and_never_waits_for_its_caller(nodes):
    started, go = threading.Event(), threading.Event()
    with nodes.connect() as cluster, cluster.instance.bound_executor(1) as executor:
        running = executor.submit(lambda: started.set() or go.wait(PATIENCE))
        waiting, cancelled = executor.submit(int), executor.submit(int)
        assert started.wait(PATIENCE) and cancelled.cancel()
        cluster.instance.on_state(lambda _: go.set())
        cluster.instance.passivate(600)
        equal((running.result(0), waiting.exception(0).code), (True, "passive"))
        cluster.instance.activate()
        executor.submit(cluster.instance.passivate, 600).result(PATIENCE)
        cluster.instance.activate()
        executor.submit(cluster.close).result(PATIENCE)
        raises(coterie.Closed, executor.submit, int)


def case_asyncio_has_readiness_owners_and_bound_functions(nodes):
    async def until_stopped(stop):
        started.set()
        return await stop.wait()

    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE, session_ttl=PATIENCE,
                                       application="asyncio", drain_delay=0) as cluster:
            instance = cluster.instance
            await asyncio.to_thread(until, instance.ready)
            equal(await instance.owner_of(b"key"), instance.name)
            running = asyncio.create_task(instance.run(until_stopped))
            await asyncio.to_thread(started.wait, PATIENCE)
            await instance.passivate(0)
            refusal, = await asyncio.gather(instance.run(until_stopped), return_exceptions=True)
            equal((await running, refusal.code, instance.ready()), (True, "passive", False))

    started = threading.Event()
    asyncio.run(main())


def case_a_forked_child_has_its_own_readiness_owners_and_settings(nodes):
    done = subprocess.run([sys.executable, "-W", "ignore::DeprecationWarning", "-c", FORKING],
                          env=nodes.for_programs("a"), capture_output=True, text=True,
                          timeout=PATIENCE)
    equal((done.stdout, done.stderr), ("1 True\n2\n", ""))
