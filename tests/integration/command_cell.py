"""One trial of commands.py: a directory with small programs, a pseudo-terminal, and what a user does and sees there."""

import contextlib
import os
import pathlib
import select
import shlex
import signal
import subprocess

from nodes import eventually

SCRIPTS = {
    "work": """trap 'trap "" TERM; sleep 0.2; echo cleaned >>trace; exit 0' TERM
               trap 'echo dismissed >>trace; exit 0' USR1
               [ "$1" = reloads ] && trap 'echo reloaded >>trace' HUP
               exec <>gate
               echo $$ >>workers
               until read line; do :; done
               echo finished >>trace; exit 7""",
    "daemon": "echo $$ >>daemons; exec sleep 900 </dev/null >/dev/null 2>&1",
    "ask": "exec </dev/tty; stty -echo; printf Password: >/dev/tty; read word; stty echo; echo $word >>trace",
    "survey": "for pid in $(cat workers); do cat /proc/$pid/stat; done 2>/dev/null; true",
    "supervisord.conf": "[supervisord]\nnodaemon=true\n[program:work]\ncommand=sh work\nstopsignal=USR1\nstopwaitsecs=900\nstartsecs=0\n"
                        "autorestart=false\nstdout_logfile=NONE\nstderr_logfile=NONE",
}
SUBCOMMANDS = ["lead", "queue work", "journal process", "job"]


def read_proc(pid, file):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return pathlib.Path(f"/proc/{pid}/{file}").read_text()
    return ""


def state_in(stat):
    """Returns the letter that ps shows, or "" if the process has ended."""
    return stat.rpartition(") ")[2][:1].strip("ZX")


class Cell:
    """Runs `line`, in which ./locked is coterie. `place` is "shell", "bare terminal" (as with ssh -t), "no terminal" or a subcommand."""

    def __init__(self, cluster, name, line, place):
        self.cluster, self.name, self.line, self.place, self.home = cluster, name, line, place, cluster.folder / name
        self.terminal, self.process, self.shown, self.prompts = None, None, "", 0
        self.home.mkdir()
        os.mkfifo(self.home / "gate")
        subcommand = place if place in SUBCOMMANDS else "lock exec"
        drain = " --drain-timeout 0s" if place in ("queue work", "journal process") else ""
        holder = "" if place == "job" else f'{shlex.join(cluster.command("a"))} {subcommand} {name}{drain} $OPTIONS --'
        launchers = {"locked": f'echo $$ >holder; exec {holder} "$@"', "line": f"exec {line}",
                     "inner": f'exec {shlex.join(cluster.command("a", "lock", "exec", name + ".inner", "--"))} "$@"'}
        for file, text in {**SCRIPTS, **launchers}.items():
            (self.home / file).write_text(f"#!/bin/sh\n{text}\n")
            (self.home / file).chmod(0o755)
        for file in ("trace", "workers", "daemons", "prompts", "gate"):
            (self.home / file).touch()
            (self.home / file).chmod(0o666)

    def start(self):
        if self.place == "job":
            self.cluster.must("a", "job", "add", self.name, "--every", "365d", "--runner", "cell")
            return self.cluster.must("a", "job", "run", self.name)
        if add := {"queue work": ["queue", "add"], "journal process": ["journal", "append"]}.get(self.place):
            self.cluster.must("a", *add, self.name, "type", "message")
        self.terminal, other_end = os.openpty()
        has_terminal = self.place in ("shell", "bare terminal")
        variables = ["TERM=vt100", "LESS=", "PS1=$ ", "PROMPT_COMMAND=echo $? >>prompts", "HISTFILE=", f"HOME={self.home}", "LC_ALL=C"]
        command = ["bash", "--norc", "-i"] if self.place == "shell" else ["./line"]
        self.process = subprocess.Popen(["env", "--default-signal", *variables, "setsid", *["--ctty"] * has_terminal, *command], cwd=self.home,
                                        stdin=other_end if has_terminal else subprocess.DEVNULL, stdout=other_end, stderr=other_end)
        os.close(other_end)
        if self.place == "shell":
            eventually(self.status)
            self.enter(self.line)

    def close(self):
        """Kills the processes that work in this cell's directory."""
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/cwd") == str(self.home):
                    os.kill(int(pid), signal.SIGKILL)
        self.hang_up()

    def press(self, keys):
        os.write(self.terminal, keys.encode())

    def enter(self, line):
        self.prompts = len(self.lines("prompts"))
        self.press(line + "\n")

    def hang_up(self):
        if self.terminal is not None:
            os.close(self.terminal)
        self.terminal = None

    def let_finish(self):
        with open(os.open(self.home / "gate", os.O_RDWR), "w") as gate:
            gate.write("\n")

    def lock(self):
        return self.cluster.json("a", "lock", "show", self.name)

    def break_lock(self):
        self.cluster.must("a", "lock", "break", self.name, self.lock()["holders"][0]["fence"])

    def lines(self, file):
        return (self.home / file).read_text().splitlines()

    def holder(self):
        return int(self.lines("holder")[0])

    def ancestor(self, name):
        """Returns the worker's outermost ancestor with this name. It waits, because a keeper's name changes while it starts."""
        def search():
            pid, found = int(self.lines("workers")[0]), None
            while pid != os.getpid():
                found = pid if read_proc(pid, "comm") == name + "\n" else found
                pid = int(read_proc(pid, "stat").rpartition(") ")[2].split()[1])
            return found
        return eventually(search)

    def states(self, file="workers"):
        self.screen()  # A full terminal would block the programs.
        return "".join(state_in(read_proc(pid, "stat")) for pid in self.lines(file))

    def screen(self):
        with contextlib.suppress(OSError):
            if self.terminal is not None and select.select([self.terminal], [], [], 0)[0]:
                self.shown += os.read(self.terminal, 65536).decode(errors="replace")
        return self.shown

    def status(self):
        """Returns a list with the exit status of the last line, which is empty while that line runs."""
        self.screen()
        if self.place == "shell":
            return [int(status) for status in self.lines("prompts")[self.prompts:][:1]]
        return [] if self.process.poll() is None else [self.process.returncode]

    def expect_status(self, wanted):
        assert (status := eventually(self.status)) == [wanted], f"the exit status is {status}, not {wanted}"

    def expect_screen(self, text):
        eventually(self.screen, lambda shown: text in shown)

    def expect_trace(self, word):
        eventually(lambda: self.lines("trace"), lambda trace: word in trace)

    def expect_workers(self, states):
        eventually(self.states, states.__eq__)

    def expect_no_survivor(self):
        if self.place in SUBCOMMANDS:
            return self.expect_workers("")
        seen = self.cluster.must("a", "lock", "exec", self.name, "--", "env", "-C", str(self.home), "sh", "survey")
        assert not any(map(state_in, seen.splitlines())), f"a process survives into the next holder's turn: {seen}"
