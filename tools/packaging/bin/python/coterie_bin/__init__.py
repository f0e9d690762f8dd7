"""The coterie program. The coterie client runs its nodes from PROGRAM."""

import os
import signal
import sys

PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bin", "coterie")


def main() -> None:
    """Replaces this process with the CLI."""
    # Python ignores these signals, and the CLI would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
    except OSError as error:
        print(f"coterie: cannot run {PROGRAM}: {error.strerror}", file=sys.stderr)
        sys.exit(126)
