"""Atomic replacement of files that other machines may read at the same time. It needs no node."""

from __future__ import annotations

import contextlib
import errno
import hashlib
import os
import secrets
import stat
from pathlib import Path
from typing import Callable

from ._core.common.shapes import as_bytes
from .errors import BadArgument, Error, Indeterminate, Limit, NotFound, Unavailable

_MAGIC = b"coterie2"
_CPP_MAGIC = b"coterie1"
_HEADER_SIZE = 32
_READ_ATTEMPTS = 3  # A network file system can discard a replaced file while it is being read.


def atomic_write(path: str | os.PathLike[str], content: bytes | str) -> None:
    """Replaces the file by writing, syncing and renaming a temporary file in its directory.

    The file gets a 32-byte header with a checksum, so read it with `atomic_read`. It keeps the mode
    of the old file, and a symbolic link is replaced. A crash may leave a `.coterie-*.part` file,
    which is safe to delete. The call has no timeout; with asyncio, use `asyncio.to_thread`.

    Raises NotFound if the directory is missing, Limit if there is no space, and Unavailable for
    other I/O errors; the old file is then unchanged. Raises Indeterminate if the new file is in
    place but may not survive a power loss.
    """
    file, data = Path(path), as_bytes(content)
    part = file.parent / f".coterie-{secrets.token_hex(16)}.part"
    try:
        with open(part, "xb") as stream:
            _copy_permissions(file, part)
            stream.write(_header_of(data))
            stream.write(data)
            stream.flush()
            _sync(stream.fileno())
        os.replace(part, file)
    except BaseException as error:
        with contextlib.suppress(OSError):
            part.unlink()
        if isinstance(error, OSError):
            raise _error_of(f"cannot write {file}", error) from error
        raise
    _sync_directory(file)


def atomic_read(path: str | os.PathLike[str]) -> bytes:
    """Returns the content of a file that `atomic_write` wrote in Python, TypeScript or Java.

    Raises NotFound if the file does not exist, BadArgument if it is damaged or has another format,
    and Unavailable for other I/O errors.
    """
    attempts = 0
    while True:
        try:
            return _read(Path(path))
        except OSError as error:
            attempts += 1
            if error.errno != errno.ESTALE or attempts == _READ_ATTEMPTS:
                raise _error_of(f"cannot read {os.fspath(path)}", error) from error


def _header_of(content: bytes) -> bytes:
    return _MAGIC + len(content).to_bytes(8, "big") + hashlib.sha256(content).digest()[:16]


def _read(file: Path) -> bytes:
    if not stat.S_ISREG(file.stat().st_mode):  # Opening a pipe would wait for its writer.
        raise BadArgument(f"{file} is not a regular file")
    with open(file, "rb") as stream:
        header = stream.read(_HEADER_SIZE)
        if header.startswith(_CPP_MAGIC):
            raise BadArgument(f"{file} was written by the C++ library, whose XXH3 checksum this "
                              "client cannot verify: write the file with a client instead")
        if not header.startswith(_MAGIC):
            raise BadArgument(f"{file} was not written by atomic_write")
        if int.from_bytes(header[8:16], "big") != os.fstat(stream.fileno()).st_size - _HEADER_SIZE:
            raise BadArgument(f"{file} is damaged: its length differs from the length that was "
                              "written")
        content = stream.read()
    if header != _header_of(content):
        raise BadArgument(f"{file} is damaged: its checksum does not match its content")
    return content


def _copy_permissions(old: Path, new: Path) -> None:
    with contextlib.suppress(OSError):
        before = old.stat()
        if stat.S_ISREG(before.st_mode):
            with contextlib.suppress(OSError, AttributeError):  # Windows has no chown.
                os.chown(new, -1, before.st_gid)
            new.chmod(stat.S_IMODE(before.st_mode))


def _sync(descriptor: int) -> None:
    try:
        os.fsync(descriptor)
    except OSError as error:  # Some file systems have nothing to sync.
        if error.errno not in (errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP):
            raise


def _sync_directory(file: Path) -> None:
    try:
        directory = os.open(file.parent, os.O_RDONLY)
    except OSError:  # The directory is not readable, or the system cannot open directories.
        return
    try:
        _sync(directory)
    except OSError as error:
        raise Indeterminate(f"{file} was written, but may be lost in a power failure, because its "
                            f"directory cannot be synced: {error.strerror}") from error
    finally:
        os.close(directory)


def _error_of(action: str, error: OSError) -> Error:
    kind: Callable[[str], Error] = Unavailable
    if error.errno in (errno.ENOENT, errno.ENOTDIR):
        kind = NotFound
    elif error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG):
        kind = Limit
    return kind(f"{action}: {error.strerror}")
