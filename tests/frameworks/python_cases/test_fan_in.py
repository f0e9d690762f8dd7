"""Runs docs/examples/python_fan_in.py with real workers."""

import contextlib
import hashlib
import os
import pathlib
import signal
import subprocess

import pytest

from coterie import EntryFilter
from support import PATIENCE, read_until
from waiting import eventually


def reader_of(pipe: pathlib.Path, ancestor: int) -> int:
    """Returns the process below `ancestor` that has opened the pipe, or 0."""
    with contextlib.suppress(OSError):
        if any(os.readlink(link) == str(pipe) for link in pathlib.Path(f"/proc/{ancestor}/fd").iterdir()):
            return ancestor
        children = [int(pid) for path in pathlib.Path(f"/proc/{ancestor}/task").glob("*/children") for pid in path.read_text().split()]
        return max((reader_of(pipe, child) for child in children), default=0)
    return 0


def read_report(worker: subprocess.Popen, count: int) -> list[str]:
    assert read_until(worker, "report of") == f"report of {count} files:\n"
    return [read_until(worker, ".txt: ").rpartition(".txt: ")[2].strip() for _ in range(count)]


@pytest.mark.coterie(timeout=PATIENCE)
def test_each_child_is_counted_once_and_a_killed_child_ends_the_batch(coterie_client, python, tmp_path):
    def is_idle() -> bool:
        return not any(info.length or info.active > (info.name == "checksums") for info in (notices.info(), queue.info()))

    def counters() -> list[str]:
        return [value.text for value in coterie_client.values.items("checksums/") if value.key.endswith("/pending")]

    queue, notices = coterie_client.queue("checksums"), coterie_client.queue("checksums.task-failures")
    missing, killed, *files = (tmp_path / f"{number}.txt" for number in range(22))
    os.mkfifo(killed)
    for file in files:
        file.write_text(file.name)
    notices.set_controls(result_ttl=3600)
    # The longer timeout keeps the child that reads the pipe alive on a slow machine.
    worker = python("-c", f"""if True:
        import python_fan_in, coterie.tasks._command as command
        python_fan_in.checksum._entry_options["handler_timeout"] = {4 * PATIENCE}
        command.main()""", "python_fan_in", "--pool=processes", "--log-level=error")
    assert python("python_fan_in.py", missing, killed, *files).wait(PATIENCE) == 0

    def repeat_the_failure() -> None:
        notice = eventually(lambda: next(notices.entries(EntryFilter(states="completed")), None))
        assert notices.wait(notices.add(notice.message, type=notice.type), PATIENCE).state == "completed"
        assert queue.retry_all()

    with open(killed, "w"):
        eventually(lambda: counters() == ["1"])
        missing.write_text("late")
        repeat_the_failure()
        eventually(is_idle)
        assert counters() == ["1"]
        os.kill(eventually(lambda: reader_of(killed, worker.pid)), signal.SIGKILL)
        outcomes = read_report(worker, 22)
    assert outcomes == ["no checksum (failed)"] * 2 + [hashlib.sha256(file.name.encode()).hexdigest() for file in files]

    killed.unlink()
    killed.write_text("late")
    repeat_the_failure()
    eventually(lambda: is_idle() and not queue.info().active)
    assert not list(coterie_client.values.items("checksums/")) and len(list(queue.entries(EntryFilter(type="python_fan_in.report")))) == 1

    assert python("-c", "import python_fan_in; python_fan_in.start([])").wait(PATIENCE) == 0
    assert counters() == [] and read_report(worker, 0) == []


@pytest.mark.long
@pytest.mark.coterie(timeout=PATIENCE)
def test_a_child_that_times_out_ends_the_batch(coterie_client, python, tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe.txt")
    worker = python("-m", "coterie.tasks", "python_fan_in", "--pool=processes", "--log-level=error")
    python("python_fan_in.py", pipe)
    assert read_report(worker, 1) == ["no checksum (timed_out)"]
