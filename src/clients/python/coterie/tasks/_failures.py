"""Turns the failure notices of a task queue into calls of its tasks' `on_failure` hooks."""

from __future__ import annotations

import contextlib
import logging
from dataclasses import asdict, replace
from typing import Any

from .. import BadArgument, Cluster, Complete, Enqueue, Error, FailureNotice, Limit, NotFound, Task
from .._core.common.native import Latch
from .._workarounds import last_failure
from ._definition import registry
from ._encoding import decode, encode
from ._entries import MAX_MESSAGE, parse_message
from ._execution import (
    MAX_POSTPONEMENT_DELAY, UNKNOWN_TASK, FindHandler, label, log, postponement_delay)
from ._results import FailedTask

CHECK_INTERVAL = 30.0


class FailureHooks:
    """Directs the notices of one queue to the queue `target`, and handles them.

    `using` can put a task into any queue, so a worker with a hook does this for all its queues.
    """

    def __init__(self, client: Cluster, queue: str, find_handler: FindHandler) -> None:
        # An operator's own target is likely to be QUEUE.failures, and has its own consumer.
        self.target = f"{queue}.task-failures"
        self._client = client
        self._name = queue
        self._queue = client.queue(queue)
        self._find_handler = find_handler
        self._problem = ""
        hooked = {one.queue for one in list(registry.values()) if one._on_failure}
        self.are_defined = bool(hooked)
        self._problem_level = logging.ERROR if queue in hooked else logging.WARNING

    def declare(self) -> bool:
        """Requests the notices if a task has a hook, and returns whether they need a consumer.

        They also need one after the last hook was deleted, or else they would fill the target.
        """
        try:
            controls = self._queue.info().controls
        except NotFound:
            controls = None
        current = controls and controls.on_failure
        if not self.are_defined:
            return current == self.target
        if not current:
            self._queue.set_controls(on_failure=self.target)
        self._note("" if not current or current == self.target else
                   f"its failure notices go to the queue {current}; to replace that, run "
                   f"`coterie queue set {self._name} --on-failure {self.target}`")
        return True

    def _note(self, problem: str) -> None:
        earlier, self._problem = self._problem, problem
        if problem and problem != earlier:
            log.log(self._problem_level, "on_failure hooks do not run for queue %s: %s",
                    self._name, problem)
        elif earlier and not problem:
            log.info("on_failure hooks now run for queue %s", self._name)

    def keep_declared(self, stopping: Latch) -> None:
        """Follows the operator's changes until `stopping` is set."""
        while not stopping.wait(CHECK_INTERVAL):
            try:
                self.declare()
            except Error as error:
                if not stopping.is_set:
                    log.warning("cannot check the control on_failure of queue %s: %s",
                                self._name, error)

    def handle(self, delivery: Task) -> None:
        """Enqueues the hook, if there is one, in the transaction that completes the notice."""
        try:
            self._handle(delivery)
        except Limit as error:  # Waiting for room must not use up the notice's attempts.
            log.warning("notice %s:%d is postponed: %s", delivery.queue, delivery.id, error)
            delivery.postpone(postponement_delay(delivery) or MAX_POSTPONEMENT_DELAY, str(error))
        except BadArgument as error:
            _dead_letter(delivery, str(error))

    def _handle(self, delivery: Task) -> None:
        notice = FailureNotice.of(delivery)
        id = f"{notice.queue}:{notice.id}"
        entry = self._client.queue(notice.queue).entry(notice.id)
        if entry is None:
            log.error("task %s has ended with the cause %r, but no on_failure hook can run: its "
                      "entry was removed, or its queue has no result TTL", id, notice.cause)
            return
        try:
            message = parse_message(entry)
        except ValueError as error:
            log.warning("no on_failure hook runs for %s: %s", label(entry), error)
            return
        if "failed_task" in message:  # A failed hook calls no hook, whichever code is deployed.
            return
        if not self._find_handler(entry.type, message):
            reason = f"cannot look up the on_failure hook of {label(entry)}: {UNKNOWN_TASK}"
            if (delay := postponement_delay(delivery)) is None:
                return _dead_letter(delivery, reason)
            log.warning("%s", reason)
            return delivery.postpone(delay, reason)
        if entry.type not in registry or not (hook := registry[entry.type]._on_failure):
            return
        hook._check_name()
        # The hook's worker adds the defaults that cannot be stored unchanged, such as an enum.
        with contextlib.suppress(TypeError, ValueError):
            completed = registry[entry.type]._with_defaults(hook, message)
            if repr(decode(encode(completed).encode())) == repr(completed):
                message = completed
        error_text = last_failure(replace(entry, error=notice.error))[1]
        failure = FailedTask(id, entry.type, notice.cause, notice.attempt, error_text)
        call = hook._entry(_call_of(failure, message))
        committed = self._client.values.transact(
            Enqueue(hook.queue, replace(call, traceparent=call.traceparent or entry.traceparent),
                    skip_if_duplicate=True),
            Complete(delivery))
        log.warning("%s has ended with the cause %r; its on_failure hook is task %s (%s:%d)",
                    label(entry), notice.cause, hook.name, hook.queue, committed.enqueued[0])


def _call_of(failure: FailedTask, message: dict[str, Any]) -> str:
    text = encode({"args": message["args"], "kwargs": message["kwargs"],
                   "failed_task": asdict(failure)})
    if len(text.encode()) > MAX_MESSAGE:
        raise BadArgument(f"cannot enqueue the on_failure hook of task {failure.name} "
                          f"({failure.id}): its arguments and the error exceed 1 MiB")
    return text


def _dead_letter(delivery: Task, reason: str) -> None:
    log.error("notice %s:%d is dead-lettered: %s", delivery.queue, delivery.id, reason)
    delivery.reject(reason)
