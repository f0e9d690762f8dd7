#!/usr/bin/env python3
"""Real programs run under coterie, mostly from an interactive Bash, and meet signals, job control, a lost lock and SIGKILL.

No process of a command may run in the next holder's turn, daemons must survive, and the terminal must keep working.

usage: COTERIE=path/to/coterie commands.py [--timing] [PATTERN]
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from signal import SIGALRM, SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGSTOP, SIGTERM

from command_cell import SUBCOMMANDS, Cell, read_proc, state_in
from nodes import LONG_TIMERS, TIMING, check, cluster, eventually, finish, never, skip, workspace

CTRL_C, CTRL_Z, LOCK_LOST, SHORT_TTL = "\x03", "\x1a", 101, 3
# Root without this capability cannot signal the processes of other users.
WITHOUT_KILL = "setpriv --bounding-set -kill"


def normal_exit(c):
    c.let_finish()
    c.expect_status(7)


def own_exit(c):
    c.expect_status(0)


def sighup(c):
    os.kill(c.holder(), SIGHUP)


def sigint(c):
    os.kill(c.holder(), SIGINT)
    c.expect_status(128 + SIGINT)


def sigterm(c):
    if c.process:
        os.kill(c.holder(), SIGTERM)
    else:
        c.cluster.must("a", "job", "cancel", c.name)
    c.expect_no_survivor()
    if "nobody" not in c.line:  # su has its own deadline.
        assert set(c.lines("trace")) == {"dismissed" if "supervisord" in c.line else "cleaned"}, c.lines("trace")


def sigterm_for_all(c):
    """pkill and systemd also signal the keeper, which must not count as a second signal."""
    os.kill(c.ancestor("coterie-keeper"), SIGTERM)
    sigterm(c)


def sigterm_with_spawned_keeper(c):
    keeper = c.ancestor("coterie-keeper")
    eventually(lambda: read_proc(keeper, "cmdline"), lambda line: line.startswith("coterie-keeper"))
    sigterm(c)


def signal_for_parent(c):
    c.expect_status(128 + SIGTERM)


def reload(c):
    sighup(c)
    if "supervisord" in c.line:
        eventually(lambda: len(c.lines("workers")) == 2)
        assert c.lines("trace") == ["dismissed"], "the signal bypassed the supervisor"
    else:
        c.expect_trace("reloaded")
    os.kill(c.holder(), SIGTERM)


def hangup(c):
    c.hang_up()


def ignored_hangup(c):
    sighup(c)
    c.hang_up()
    never(lambda: not c.states() or c.lines("trace"), 1)
    c.let_finish()
    c.expect_trace("finished")


def await_polls(c):
    """Waits until the keeper has seen the session of su or sudo."""
    keeper = c.ancestor("coterie-keeper")

    def sleeps():
        return int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", read_proc(keeper, "status"))[1])
    eventually(sleeps, (sleeps() + 4).__le__)


def timeout_expires(c):
    await_polls(c)
    os.kill(c.ancestor("timeout"), SIGALRM)
    c.expect_status(124)


def ctrl_c(c):
    if "nobody" in c.line:
        await_polls(c)
    c.press(CTRL_C)
    eventually(c.status)
    assert "next" not in c.lines("trace"), "the script's next step ran"


def suspend(c):
    c.press(CTRL_Z)
    c.expect_screen("Stopped")
    eventually(c.status)


def ctrl_z_fg(c, seconds=0):
    suspend(c)
    if "timeout" not in c.line:  # Its group is not suspended without coterie either.
        c.expect_workers("T")
    never(lambda: c.states() != "T", seconds)
    c.enter("fg")
    normal_exit(c)


def ctrl_z_beyond_lease(c):
    ctrl_z_fg(c, SHORT_TTL + 0.5)


def ctrl_z_frozen_node(c):
    suspend(c)
    c.cluster.signal("a", SIGSTOP)
    try:
        eventually(lambda: not c.states(), within=SHORT_TTL + 0.5)
    finally:
        c.cluster.signal("a", SIGCONT)
    c.enter("fg")
    c.expect_status(LOCK_LOST)


def ctrl_z_bg(c):
    suspend(c)
    c.enter("bg")
    eventually(c.status)
    c.expect_workers("S")
    c.let_finish()
    c.expect_trace("finished")
    c.expect_no_survivor()
    assert os.tcgetpgrp(c.terminal) == c.process.pid, "the shell lost its terminal"


def ctrl_z_lost_lock(c):
    suspend(c)
    c.break_lock()
    c.expect_workers("")


def ctrl_z_without_shell(c):
    c.press(CTRL_Z)
    c.expect_screen("^Z")
    normal_exit(c)


def suspend_next_holder(c, command):
    eventually(c.status)
    c.enter(f"./locked {command}")
    eventually(lambda: c.lock()["waiters"] == 1)
    suspend(c)
    c.let_finish()
    eventually(lambda: c.lock()["waiters"] == 0)


def ctrl_z_while_waiting(c):
    suspend_next_holder(c, "sh -c 'echo second >>trace'")
    never(lambda: "second" in c.lines("trace"), 0.5)
    c.enter("fg")
    c.expect_trace("second")


def sigterm_for_suspended_waiter(c):
    suspend_next_holder(c, "./missing")
    os.kill(c.holder(), SIGTERM)
    c.enter("fg")
    c.expect_status(128 + SIGTERM)


def sigstop_lost_lock(c):
    os.killpg(os.getpgid(c.holder()), SIGSTOP)
    os.kill(c.ancestor("coterie-keeper"), SIGSTOP)
    c.break_lock()
    c.expect_workers("")


def lost_lock(c):
    c.break_lock()
    c.expect_status(LOCK_LOST)


def kill_9(c, victim=None):
    os.kill(victim or c.holder(), SIGKILL)
    c.expect_workers("")
    c.break_lock()  # This fails unless the lock is still held, as a lock delay requires.


def kill_9_group(c):
    kill_9(c, -os.getpgid(c.holder()))


def kill_9_lease(c):
    kill_9(c, c.ancestor("coterie-lease"))


def kill_9_keeper(c):
    os.kill(c.ancestor("coterie-keeper"), SIGKILL)
    first = c.lines("workers")[0]
    eventually(lambda: read_proc(first, "cmdline") == "")
    if c.place in SUBCOMMANDS:  # They would start the command again.
        c.close()
    else:
        c.expect_status(128 + SIGKILL)


def kill_9_keeper_keeps_lock(c):
    kill_9_keeper(c)
    c.break_lock()


def sigterm_keeps_lock(c):
    os.kill(c.holder(), SIGTERM)
    never(c.status, 1)
    c.let_finish()
    c.expect_status(128 + SIGTERM)


def lost_lock_without_waiting(c):
    lost_lock(c)
    assert c.states(), "the worker could be signalled"
    c.let_finish()
    c.expect_workers("")


def answer(c):
    c.expect_screen("Password:")
    c.press("secret\n")
    c.expect_trace("secret")
    c.expect_status(0)


def ctrl_c_at_prompt(c):
    c.expect_screen("Password:")
    ctrl_c(c)


def fg_and_answer(c):
    eventually(c.status)
    c.enter("fg")
    eventually(lambda: os.tcgetpgrp(c.terminal) != c.process.pid)
    answer(c)


def ctrl_z_at_prompt(c):
    c.expect_screen("Password:")
    suspend(c)
    fg_and_answer(c)


def page(c):
    c.expect_screen("row10")
    for row in ("row40", "row60"):
        c.press(" ")
        c.expect_screen(row)
    c.let_finish()
    c.press("q")
    c.expect_status(0)


WRAPPED = "sh -c 'timeout 900 sh work; exit $?'"
PAGED = "./locked sh -c 'seq -f row%g 200; sh work'"
ENDINGS = [normal_exit, sigterm, lost_lock, kill_9, kill_9_group]
JOB_CONTROL = [sighup, ctrl_z_fg, ctrl_z_bg, ctrl_z_lost_lock]
# su blocks the signals of job control, and Ctrl-C never reaches a wrapped `timeout`, even without coterie.
PROGRAMS = {
    "plain": ("sh work", [*ENDINGS, *JOB_CONTROL, ctrl_c, hangup, sigstop_lost_lock, kill_9_lease, kill_9_keeper, sigterm_for_all]),
    "wrapper": ("sh -c 'sh work; exit $?'", [*ENDINGS, *JOB_CONTROL, ctrl_c, kill_9_keeper]),
    "timeout": ("timeout 900 sh work", [*ENDINGS, *JOB_CONTROL, ctrl_c]),
    "wrapped timeout": (WRAPPED, [kill_9_keeper]),
    "env -i": (f"env -i {WRAPPED}", [*ENDINGS, *JOB_CONTROL]),
    "su -c": ("su nobody -s /bin/sh -c 'sh work | cat; exit 7'", [*ENDINGS, ctrl_c]),
    "sudo": ("sudo -u nobody sh -c 'sh work | cat; exit 7'", [*ENDINGS, sighup, ctrl_c]),
    "supervisord": ("supervisord -c supervisord.conf", [reload, sigterm, ctrl_z_lost_lock, kill_9_group, kill_9_keeper]),
    "wrapped supervisord": ("sh -c 'supervisord -c supervisord.conf; exit $?'", [sigterm]),
    "daemon": ("sh -c 'setsid sh daemon & sh work; exit $?'", [*ENDINGS, ctrl_c, kill_9_keeper]),
    "nested": (f"./inner {WRAPPED}", [*ENDINGS, *JOB_CONTROL, kill_9_keeper]),
    "leftover": ("sh -c 'timeout 900 sleep 900 & echo $! >>workers; sh work'", [normal_exit]),
    "leftover below a daemon": ("sh -c '(sleep 900 & echo $! >>workers; exec setsid sh daemon) & sh work'", [normal_exit]),
    "daemon left by su": ("su nobody -s /bin/sh -c 'sh daemon & sh work'", [normal_exit]),
    "daemon under su &": ("sh -c 'su nobody -s /bin/sh -c \"sh daemon\" & sh work'", [normal_exit]),
    "prompt": ("sh ask", [answer, ctrl_z_at_prompt]),
    "prompt < file": ("sh ask </dev/null", [answer, ctrl_c_at_prompt, ctrl_z_at_prompt]),
    "nested prompt < file": ("./inner sh ask </dev/null", [answer]),
    "prompt | cat": ("timeout 900 sh ask | cat", [answer]),
    "prompt &": ("sh ask &", [fg_and_answer]),
    "second holder": ("sh work </dev/null &", [ctrl_z_while_waiting, sigterm_for_suspended_waiter]),
    "kill -$$": ("bash -c 'trap \"exit 7\" TERM; sh work; kill -- -$$'", [normal_exit]),
}
# Each row has a title, a command line, a place and events.
MATRIX = [
    *[(name, f"./locked {command}", "shell", events) for name, (command, events) in PROGRAMS.items()],
    *[(name, f"./locked {PROGRAMS[name][0]}", "no terminal", [sigterm, kill_9_group]) for name in ("env -i", "su -c", "sudo")],
    *[(name, f"./locked {PROGRAMS[name][0]}", place, [sigterm]) for name in ("env -i", "su -c", "daemon") for place in SUBCOMMANDS],
    *[("nohup", "nohup ./locked sh work", place, [ignored_hangup]) for place in ("shell", "queue work", "journal process")],
    *[("kill $PPID", "./locked sh -c 'kill $PPID; exec sleep 900'", place, [signal_for_parent]) for place in ("no terminal", "lead")],
    ("nohup", "nohup ./locked env --default-signal=HUP sh work reloads &", "shell", [reload]),
    ("supervisord", f"./locked {PROGRAMS['supervisord'][0]}", "lead", [reload, kill_9]),
    ("wrapped timeout", f"./locked {WRAPPED}", "job", [kill_9_keeper, sigterm_with_spawned_keeper]),
    ("wrapped timeout", f"./locked {WRAPPED}", "queue work", [sigterm_for_all]),
    ("plain", "./locked sh work", "no terminal", [sigint]),
    ("su -c under timeout", f"./locked timeout 900 {PROGRAMS['su -c'][0]}", "no terminal", [timeout_expires]),
    ("lock delay", "env OPTIONS=--delay=30s ./locked sh work", "no terminal", [kill_9_keeper_keeps_lock]),
    ("ignored SIGCHLD", "env --ignore-signal=CHLD bash ./locked sh work", "no terminal", [normal_exit]),
    ("plain", "./locked sh work", "bare terminal", [ctrl_c, ctrl_z_without_shell, hangup]),
    ("no children files", "unshare -m ./locked sh -c 'mount --bind /dev/null /proc/$PPID/task/$PPID/children && env -i timeout 900 sh work; exit $?'",
     "no terminal", ENDINGS),
    ("another user", f"{WITHOUT_KILL} ./locked sh -c 'setpriv --reuid nobody sh work; exit $?'", "no terminal",
     [sigterm_keeps_lock, lost_lock_without_waiting]),
    ("pager", f"{PAGED} | less", "shell", [page]),
    ("pager in a script < file", f'bash -c "{PAGED} </dev/null | less"', "shell", [page]),
    ("script", "bash -c './locked sh work; echo next >>trace; exit 7'", "shell", [normal_exit, ctrl_c, ctrl_z_fg, kill_9_group]),
    ("script < file", "bash -c './locked sh work </dev/null; echo next >>trace; exit 7'", "shell", [ctrl_c, ctrl_z_fg, ctrl_z_lost_lock]),
    ("nested script", "bash -c './locked ./inner sh work; echo next >>trace'", "shell", [ctrl_c]),
    ("script that asks afterwards", "bash -c './locked true; ./locked ./missing; sh ask; exit'", "shell", [answer]),
    ("kill 0", "bash -c './locked sh -c \"sh work; kill 0\"; exit 7'", "shell", [normal_exit]),
]
TIMING_MATRIX = [
    ("daemon as the last step", "for i in 1 2 3; do ./locked sh -c 'setsid sleep 900 & echo $! >>daemons'; done", "shell", [own_exit]),
    ("plain", "./locked sh work", "shell", [ctrl_z_beyond_lease]),
    ("env -i", f"./locked env -i {WRAPPED}", "shell", [ctrl_z_frozen_node]),
]


def obstacle(line):
    if missing := [program for program in ("sudo", "supervisord", "less") if program in line and not shutil.which(program)]:
        return f"{missing[0]} is not installed"
    if "nobody" in line and os.geteuid() != 0:
        return "it needs root"
    if "unshare" in line and subprocess.run(["unshare", "-m", "sh", "-c", "mount --bind /dev/null /proc/$$/task/$$/children"]).returncode != 0:
        return "it needs to mount a file in /proc"


def trial(c, event):
    """Returns what went wrong, or None."""
    try:
        c.start()
        if "sh work" in c.line or "supervisord" in c.line:
            c.expect_workers("S" * (1 + c.line.count(">>workers")))
        if "timeout 900 sh work" in c.line:
            # Until `timeout` has returned from fork(), a signal makes it exit without waiting for its child.
            eventually(lambda: state_in(read_proc(c.ancestor("timeout"), "stat")), "S".__eq__)
        if "sh daemon" in c.line:
            eventually(lambda: c.lines("daemons"))
        event(c)
        c.expect_no_survivor()
        assert len(c.states("daemons")) == len(c.lines("daemons")), "a daemon was killed"
    except Exception:
        return f"{c.name}: {traceback.format_exc()} The screen shows {c.screen()[-400:]!r}"
    finally:
        c.close()


os.umask(0o022)
with workspace() as folder:
    os.chmod(folder, 0o711)
    config = pathlib.Path(folder, "node.toml").resolve()
    config.write_text(f'[runner.cell]\ncommand = ["sh", "-c", "cd {folder}/$COTERIE_JOB && exec ./line"]\ngrace = "10m"\n')
    nodes = cluster(config.parent, "a", config, timers={**LONG_TIMERS, "session-ttl": f"{SHORT_TTL if TIMING else 120}s"})
    try:
        nodes.start("a", "--bootstrap", "single", "--gate-delay", "0s")
        nodes.all_ready("a")
        cells = {}  # All scripts are written before the first fork, or executing one could fail with ETXTBSY.
        for program, line, place, events in TIMING_MATRIX if TIMING else MATRIX:
            if why := obstacle(line):
                skip(f"{program} ({place})", why)
                continue
            for event in events:
                title = f"{program} ({place}) / {event.__name__}"
                if all(re.search(pattern, title) for pattern in sys.argv[1:] if pattern != "--timing"):
                    cells[title] = (Cell(nodes, f"cell{len(cells)}", line, place), event)
        with ThreadPoolExecutor(1 if TIMING else 4) as pool:
            for title, problem in zip(cells, pool.map(lambda cell: trial(*cell), cells.values())):
                check(title, problem is None, problem)
    finally:
        nodes.end()
finish()
