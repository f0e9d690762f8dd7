"""Passes the log records of a pool's children to the worker's handlers.

Only one process may rotate a file, and a handler that a fork inherits may depend on a thread or a
connection of the worker. The child therefore filters and formats each record, with the task's
context at hand, and the worker's copy of the same handler emits it. Loggers see each record once.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
from typing import Any

from .._core.services.failures import message_of, traceback_of
from ._channel import Channel

MAX_TEXT = 1 << 18  # Each attribute of a record is cut to this many characters.

# These write directly to their descriptors, so they work in any process.
_FORK_SAFE = (logging.StreamHandler, logging.FileHandler)


class LogForwarding:
    """The worker's side. A child passes `names` to `forward_logs`."""

    def __init__(self) -> None:
        handlers = _handlers_by_name()
        self.names = list(handlers)
        self._handlers = list(handlers.values())

    def receive_from(self, channel: Channel) -> None:
        """Emits a child's records in the worker until the channel closes."""
        with contextlib.suppress(OSError):
            while True:
                index, text, attributes, exception = channel.receive()
                record = logging.makeLogRecord(attributes)
                if exception:
                    record.exc_info = _exc_info(record.exc_text or "", *exception)
                _emit(self._handlers[index], record, text)


def forward_logs(names: list[str], channel: Channel) -> None:
    """Redirects the handlers that the worker also has. Logging blocks while the channel is full."""
    for name, handler in _handlers_by_name().items():
        if name in names:
            _redirect(handler, names.index(name), channel)


def _handlers_by_name() -> dict[str, logging.Handler]:
    """A handler has the same name in all processes that have configured logging alike."""
    names: dict[logging.Handler, str] = {}
    for name, logger in [("", logging.root), *sorted(logging.root.manager.loggerDict.items())]:
        for position, handler in enumerate(getattr(logger, "handlers", ())):
            if type(handler) not in _FORK_SAFE:
                names.setdefault(handler, f"{name} {position} {type(handler).__qualname__}")
    return {name: handler for handler, name in names.items()}


def _redirect(handler: logging.Handler, index: int, channel: Channel) -> None:
    child, emit_here = os.getpid(), handler.emit

    def emit(record: logging.LogRecord) -> None:
        if os.getpid() != child:  # A task's own fork would garble the channel.
            return emit_here(record)
        try:
            channel.send(index, handler.format(record)[:MAX_TEXT], *_portable(record))
        except Exception:
            handler.handleError(record)

    vars(handler).update(emit=emit, flush=lambda: None, close=lambda: None)


def _portable(record: logging.LogRecord) -> tuple[dict[str, object], tuple[str, ...]]:
    """Returns the record's attributes, and its exception's module, class and message."""
    attributes = {**vars(record), "msg": record.getMessage(), "args": None, "exc_info": None}
    exception: tuple[str, ...] = ()
    if record.exc_info and (error := record.exc_info[1]) is not None:
        attributes["exc_text"] = record.exc_text or traceback_of(error).rstrip()
        exception = type(error).__module__, type(error).__name__, message_of(error)[:MAX_TEXT]
    return {name: _plain(value) for name, value in attributes.items()}, exception


def _plain(value: object) -> object:
    """Returns JSON data, because unpickling the application's objects could fail in the worker."""
    if type(value) is str:
        return value[:MAX_TEXT]
    try:
        text = json.dumps(value, default=str)
    except Exception:
        return object.__repr__(value)
    return json.loads(text) if len(text) <= MAX_TEXT else text[:MAX_TEXT]


def _exc_info(trace: str, module: str, name: str, message: str) -> Any:
    """Returns a stand-in for the exception. Its cause has the text of the original traceback."""
    error = type(name, (Exception,), {"__module__": module})(message)
    error.__cause__ = Exception(f"in a child process:\n{trace}")
    return type(error), error, None


def _emit(handler: logging.Handler, record: logging.LogRecord, text: str) -> None:
    """Emits the record as the child has formatted it. The lock keeps other records out."""
    handler.acquire()
    format_here = handler.format
    try:
        vars(handler)["format"] = lambda one: text if one is record else format_here(one)
        handler.emit(record)
    except Exception:
        logging.Handler.handleError(handler, record)  # An override could raise the error again.
    finally:
        vars(handler)["format"] = format_here
        handler.release()
