#!/usr/bin/env python3
"""Follows a tutorial or the README as a reader would, and compares the output with the page.

usage: COTERIE=build/tools/coterie/coterie [LIBCOTERIE=build/src/libcoterie.so] run_page.py PAGE

- The `sh` blocks run in one Bash session, with free ports in place of the page's, and must succeed.
- A `text` block is the whole standard output of the block before it. `...` matches any text within a line.
- In a row of `coterie members`, the id, the port, the leader's identity and the measurements may differ from the page.
- A block that is introduced by "as `NAME`:" is saved under that name.
- A block that starts with `tools/up` builds nothing, because the programs are built already. Without `--once`, it starts the
  demo, which runs until the page says "Stop the demo".
- Each command of a `console` block is repeated until it prints the page's words, apart from the leader's name. If its
  comment ends with "after COMMAND", that command runs first.
"""

import contextlib
import dataclasses
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/integration"))
from nodes import COTERIE, check, finish, workspace  # noqa: E402
from ports import free_ports  # noqa: E402

PORT = re.compile(r"(?<=127\.0\.0\.1:)[1-9]\d+")
BLOCK = re.compile(r"(?:\bas\s`(?P<file>[\w.]+)`:\n\n)?^```(?P<language>\w+)\n(?P<body>.*?)^```|Stop the demo", re.M | re.S)
MEMBER = re.compile(r"^(\w+) \w+…\w+ [\d.:]+ (alive) (?:leader|voter) (?:-|\d+) (?:-|[\d.]+ ms) [\d.]+ \w+(?: \d+ s)? ", re.M)
PROMPT = re.compile(r"^\$ (?P<command>[^#\n]*)(?:#.*\bafter (?P<before>.*))?\n(?P<output>(?:(?!\$ ).*\n)*)", re.M)
START_DEMO = """build/tools/coterie/coterie dev >../demo.log 2>&1 & demo=$!
until grep -qs ' formed: ' ../demo.log; do kill -0 $demo || { cat ../demo.log; exit 1; }; sleep 0.2; done
"""
STOP_DEMO = "kill $demo && wait $demo\n"
TIMEOUT = 300


@dataclasses.dataclass
class Step:
    line: int
    commands: str
    expected: str | None = None


def with_free_ports(text: str) -> str:
    used = set(PORT.findall(text))
    ports = dict(zip(used, free_ports(len(used))))
    return PORT.sub(lambda found: str(ports[found[0]]), text)


def console_steps(line: int, body: str) -> list[Step]:
    """Compares words, because a terminal wraps lines."""
    words = r"sed -E 's/^(Leader: +)\w+$/\1/' | tr -s ' \n' ' '"
    return [Step(line + 1 + body.count("\n", 0, prompt.start()), f"""{prompt["before"] or ""}
expected=$(printf %s {shlex.quote(prompt["output"])} | {words})
until shown=$({prompt["command"]} | {words}); [ "$shown" = "$expected" ]; do echo "$shown"; sleep 0.5; done
""") for prompt in PROMPT.finditer(body)]


def steps_of(text: str) -> list[Step]:
    steps = []
    for block in BLOCK.finditer(text):
        if not block["language"]:
            steps.append(Step(text.count("\n", 0, block.start()) + 1, STOP_DEMO))
            continue
        line, body = text.count("\n", 0, block.start("body")), block["body"]
        if block["file"]:
            steps.append(Step(line, f"printf %s {shlex.quote(body)} >{block['file']}\n"))
        elif block["language"] == "sh" and not body.startswith("tools/up"):
            steps.append(Step(line, body))
        elif block["language"] == "sh" and "--once" not in body:
            steps.append(Step(line, START_DEMO))
        elif block["language"] == "console":
            steps += console_steps(line, body)
        elif block["language"] == "text":
            steps[-1].expected = body
    return steps


def matches(expected: str, output: str) -> bool:
    """Ignores the width of table columns."""
    expected, output = ("\n".join(" ".join(line.split()) for line in text.splitlines()) for text in (expected, output))
    if MEMBER.search(expected):
        expected, output = (MEMBER.sub(r"\1 \2 ", text) for text in (expected, output))
    return re.fullmatch(".*".join(map(re.escape, expected.split("..."))), output) is not None


def built_clone(folder: pathlib.Path) -> pathlib.Path:
    """Creates a directory that looks like the repository after a build."""
    links = {"include": ROOT / "include", "src": ROOT / "src", "build/tools/coterie/coterie": pathlib.Path(COTERIE),
             "build/src": pathlib.Path(os.environ.get("LIBCOTERIE", ROOT / "build/src/libcoterie.so")).parent}
    for name, target in links.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).symlink_to(target.resolve())
    return folder


def run(steps: list[Step], folder: pathlib.Path) -> None:
    """Writes each step's output to LINE.out and LINE.err, and creates LINE.done if the step succeeds."""
    script = ""
    for step in steps:
        result = shlex.quote(str(folder / str(step.line)))
        script += f"{{\n{step.commands}}} >{result}.out 2>{result}.err\n: >{result}.done\n"
    environment = {name: value for name, value in os.environ.items() if not name.startswith("COTERIE_")}
    environment |= {"TMPDIR": str(folder), "XDG_STATE_HOME": str(folder / "state"), "PYTHONDONTWRITEBYTECODE": "1"}
    with subprocess.Popen(["bash", "-ec", script], cwd=built_clone(folder / "clone"), env=environment, stdin=subprocess.DEVNULL,
                          start_new_session=True) as shell:
        try:
            shell.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            check("the commands finish", False, f"they were still running after {TIMEOUT} s")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)


def report(page: str, steps: list[Step], folder: pathlib.Path) -> None:
    check(f"{page} shows expected output", any(step.expected for step in steps))
    for step in steps:
        output, errors = (path.read_text() if path.exists() else "" for path in (folder / f"{step.line}.{kind}" for kind in ("out", "err")))
        if not check(f"{page}:{step.line} succeeds", (folder / f"{step.line}.done").exists(), output + errors):
            return
        if step.expected is not None:
            check(f"{page}:{step.line} prints the expected output", matches(step.expected, output), f"{output!r} instead of {step.expected!r}")


def main(page: pathlib.Path) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # Unwinds, so that the shell's process group is stopped too.
    steps = steps_of(with_free_ports(page.read_text(encoding="utf-8")))
    with workspace("coterie-docs-") as name:
        os.environ["XDG_RUNTIME_DIR"] = name  # The CLI must not discover the other nodes of this machine.
        run(steps, pathlib.Path(name))
        report(page.name, steps, pathlib.Path(name))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]))
    finish()
