"""Finds the internal errors that nodes have logged. A test that plants one puts the word "planted" into its exception's text."""

import os
import pathlib
import re

_reported: set[str] = set()


def new_internal_errors(folder: str | os.PathLike[str]) -> list[str]:
    """Returns the unplanted internal errors in the logs below `folder`, except those that an earlier call has returned."""
    found = set()
    for directory, _, names in os.walk(folder):
        for log in (pathlib.Path(directory, name) for name in names if name.endswith(".log")):
            if log.stem.isdecimal() or not os.path.isfile(log):  # RocksDB's files have numbers as names.
                continue
            try:
                errors = re.findall(rb"internal error(?: in|:) .*", log.read_bytes())
            except (FileNotFoundError, PermissionError):  # A running node may rotate its log, or belong to another user.
                continue
            found |= {f"{log}: {error.decode(errors='replace')}" for error in errors if b"planted" not in error}
    found -= _reported
    _reported.update(found)
    return sorted(found)
