"""Runs a module as on a system that is not Linux: python -m elsewhere PLATFORM MODULE [ARGUMENT...]

The names that Windows lacks disappear before coterie is imported, and starting a program is an error. The standard modules that depend on the
real system are imported first.
"""

import _socket
import asyncio  # noqa: F401
import ctypes  # noqa: F401
import faulthandler
import os
import re
import runpy
import select
import selectors
import signal
import socket
import sys
import sysconfig
import time
import urllib.request  # noqa: F401
import uuid  # noqa: F401

UNIX_ONLY = {
    os: "fork|register_at_fork|get(e?[ug]id|pg.*|sid)|set(sid|pg.*)|killpg|wait(id)?|pread|memfd_create|uname|sched_.*|W[A-Z]+|P_ALL|P_PID",
    signal: "SIG(?!INT$|TERM$|ABRT$|SEGV$|_DFL$|_IGN$).*|pthread_.*|alarm|setitimer",
    socket: "AF_UNIX|MSG_DONTWAIT|MSG_NOSIGNAL|TCP_NOTSENT_LOWAT|send_fds|recv_fds",
    select: "e?poll|POLL.*",
    selectors: "PollSelector|EpollSelector",
    time: "clock_gettime.*|CLOCK_.*",
    faulthandler: "register",
}


def refuse_programs(event, args):
    assert event != "subprocess.Popen", f"a program was started: {args[1]}"


def socket_pair(unix=socket.AF_UNIX):
    return tuple(socket.socket(fileno=end.detach()) for end in _socket.socketpair(unix))


if __name__ == "__main__":
    platform, module = sys.argv[1:3]
    del sys.argv[1:3]
    sysconfig.get_config_vars()  # The standard library finds these by the platform's name.
    socket.socketpair, selectors.DefaultSelector = socket_pair, selectors.SelectSelector
    for owner, pattern in UNIX_ONLY.items():
        for name in filter(re.compile(pattern).fullmatch, dir(owner)):
            delattr(owner, name)
    sys.modules.update(dict.fromkeys(["fcntl", "resource", "pwd", "grp", "termios"]))
    sys.platform = platform
    sys.addaudithook(refuse_programs)
    runpy.run_module(module, run_name="__main__", alter_sys=True)
