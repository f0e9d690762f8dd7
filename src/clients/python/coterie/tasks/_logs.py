"""Passes the log records of a pool's children to the worker's handlers.

A handler that a child inherits may depend on a thread, a connection or a file's rotation, which
only the worker has. The child therefore filters and formats each record, with the task's context
at hand, and the worker's copy of the same handler emits it. Loggers see each record only once.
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
    """Create it before the fork, so that both sides have the same list of handlers."""

    def __init__(self) -> None:
        loggers = [logging.root, *logging.root.manager.loggerDict.values()]
        handlers = (one for logger in loggers for one in getattr(logger, "handlers", ()))
        self._handlers = [one for one in dict.fromkeys(handlers) if type(one) not in _FORK_SAFE]

    def send_to(self, channel: Channel) -> None:
        """Redirects the handlers in a child. Logging blocks while the channel is full."""
        for index, handler in enumerate(self._handlers):
            _redirect(handler, index, channel)

    def receive_from(self, channel: Channel) -> None:
        """Emits a child's records in the worker until the channel closes."""
        with contextlib.suppress(OSError):
            while True:
                index, text, attributes, exception = channel.receive()
                record = logging.makeLogRecord(attributes)
                if exception:
                    record.exc_info = _exc_info(record.exc_text or "", *exception)
                _emit(self._handlers[index], record, text)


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
