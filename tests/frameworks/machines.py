"""Debian machines that boot a real systemd in namespaces, on a network of their own. It needs root.

A machine has only the capabilities that a service manager needs for files, users and signals. It therefore cannot mount, create
devices, load modules, configure a network or set the clock. Its /sys and the kernel's part of its /proc are read-only, and it sees
only its own control groups. All mounts, links and processes belong to namespaces that end with the test.
"""

import contextlib
import os
import pathlib
import platform
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from nodes import eventually, workspace

TIMEOUT = 360
SUBNET = "10.0.0."
CAPABILITIES = ("chown", "dac_override", "fowner", "fsetid", "kill", "setgid", "setuid", "setpcap")
CONFINED = ["setpriv", "--bounding-set=-all," + ",".join("+" + name for name in CAPABILITIES), "--inh-caps=-all", "env", "-i"]

# The arguments are the root directory, the host name and the command of process 1.
BOOT = """
cd "$1"
hostname "$2"
shift 2
mount -t proc proc proc
for entry in proc/[a-z]*; do [ -L "$entry" ] || mount --bind -o ro "$entry" "$entry"; done
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for directory in dev run; do mount -t tmpfs -o mode=755 tmpfs $directory; done
for directory in dev/shm run/lock; do mkdir $directory && mount -t tmpfs tmpfs $directory; done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
for device in null:3 zero:5 full:7 random:8 urandom:9; do mknod -m 666 "dev/${device%:*}" c 1 "${device#*:}"; done
pivot_root . mnt
umount --lazy /mnt
exec "$@" </dev/null >/dev/null 2>&1
"""


class Failure(Exception):
    """The remaining steps cannot run."""


def call(*words: object, text: str = "", timeout: float = TIMEOUT) -> str:
    """Returns the command's output, or raises Failure."""
    done = subprocess.run(list(map(str, words)), input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=timeout)
    if done.returncode != 0:
        raise Failure(f"`{str(words[-1]).strip()}` exited with {done.returncode}: {done.stdout[-2000:]}")
    return done.stdout


def own_control_group() -> pathlib.Path | None:
    mount = re.search(r"^\S+ (\S+) cgroup2 rw", pathlib.Path("/proc/mounts").read_text(), re.M)
    group = re.search(r"^0::/(.*)", pathlib.Path("/proc/self/cgroup").read_text(), re.M)
    return pathlib.Path(mount[1], group[1]) if mount and group else None


def missing() -> str | None:
    """Returns the reason why machines cannot boot here."""
    if os.geteuid() != 0 or platform.freedesktop_os_release()["ID"] != "debian":
        return "it needs root on Debian"
    if absent := [tool for tool in ("debootstrap", "ip", "nsenter", "unshare") if not shutil.which(tool)]:
        return f"it needs {', '.join(absent)}"
    if subprocess.run(["unshare", "--mount", "--net", "--pid", "--cgroup", "--fork", "true"]).returncode != 0 or not own_control_group():
        return "it needs namespaces and a writable cgroup2 file system"
    return None


def bootstrap(image: pathlib.Path, packages: list[str]) -> None:
    """Installs this machine's release of Debian from its mirror."""
    mirror = re.findall(r"^Debian (\S+)$", call("apt-get", "indextargets", "--format", "$(LABEL) $(REPO_URI)"), re.M)[:1]
    call("unshare", "--mount", "--pid", "--fork", "--kill-child", "debootstrap", "--variant=minbase",
         "--include=" + ",".join(["systemd", "systemd-sysv", "dbus", "sudo", *packages]),
         platform.freedesktop_os_release()["VERSION_CODENAME"], image, *mirror, timeout=1800)


def wait_until_empty(group: pathlib.Path) -> None:
    eventually((group / "cgroup.events").read_text, lambda events: "populated 0" in events)


@contextlib.contextmanager
def control_group() -> Iterator[pathlib.Path]:
    group = pathlib.Path(tempfile.mkdtemp(prefix="coterie-machines-", dir=own_control_group()))
    try:
        yield group
    finally:
        wait_until_empty(group)
        for directory, _, _ in os.walk(group, topdown=False):
            os.rmdir(directory)


def isolate(packages: list[str]) -> "Rack":
    """Runs this script again in namespaces of its own, where the call returns. Here, it cleans up and exits with the same status.

    The variable DEBIAN_ROOT may name the result of an earlier debootstrap, which is not modified.
    """
    if places := os.environ.get("COTERIE_MACHINES"):
        return Rack(*map(pathlib.Path, places.split(":")))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with workspace("coterie-machines-") as folder, control_group() as group:
        image = pathlib.Path(os.environ.get("DEBIAN_ROOT") or f"{folder}/image").resolve()
        if not image.exists():
            bootstrap(image, packages)
        unshare = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        done = subprocess.run([*unshare, sys.executable, *sys.argv], env={**os.environ, "COTERIE_MACHINES": f"{folder}:{image}:{group}"})
    sys.exit(done.returncode)


class Rack:
    """The bridge between the machines, on which the test has an address too."""

    def __init__(self, folder: pathlib.Path, image: pathlib.Path, group: pathlib.Path) -> None:
        assert os.getpid() == 1, "only isolate() may create a rack"
        self.folder, self.image, self.group = folder, image, group
        call("mount", "-t", "tmpfs", "tmpfs", "/run")
        call("ip", "-batch", "-", text=f"link set lo up\nlink add rack up type bridge\naddress add {SUBNET}100/24 dev rack\n")


class Machine:
    """It is off at first. The test reaches its disk at `root`, and runs commands as a user who has sudo."""

    def __init__(self, rack: Rack, name: str, number: int) -> None:
        self.name, self.address, self.group = name, f"{SUBNET}{number}", rack.group / name
        self.root, changes, work = (rack.folder / name / part for part in ("root", "changes", "work"))
        self.process: subprocess.Popen[bytes] | None = None
        self.init = 0
        for directory in (self.root, changes, work, self.group):
            directory.mkdir(parents=True)
        call("mount", "-t", "overlay", "-o", f"lowerdir={rack.image},upperdir={changes},workdir={work}", "overlay", self.root)
        call("ip", "netns", "add", name)
        call("ip", "link", "add", name, "master", "rack", "type", "veth", "peer", "name", "eth0", "netns", name)
        call("ip", "-n", name, "-batch", "-", text=f"link set lo up\nlink set eth0 up\naddress add {self.address}/24 dev eth0\n")
        for path, text in {"/etc/hostname": name, "/etc/hosts": f"127.0.0.1 localhost {name}", "/etc/resolv.conf": "",
                           "/etc/machine-id": f"{number:032x}", "/etc/sudoers.d/admin": "admin ALL=(ALL) NOPASSWD: ALL"}.items():
            self.write(path, text + "\n")
        call("chroot", self.root, "useradd", "--create-home", "--key", "HOME_MODE=0700", "admin")

    def path(self, path: str) -> pathlib.Path:
        return self.root / path.lstrip("/")

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        file = self.path(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)  # An absolute link would lead out of the machine.
        file.write_text(text)
        file.chmod(mode)

    def boot(self) -> None:
        call("ip", "link", "set", self.name, "up")
        self.process = subprocess.Popen(
            ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.group, "nsenter", f"--net=/run/netns/{self.name}",
             "unshare", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child",
             "sh", "-ec", BOOT, "boot", self.root, self.name, *CONFINED, "container=other", "/lib/systemd/systemd"])
        eventually(self.has_systemd)
        if self.process.poll() is not None:
            raise Failure(f"{self.name} does not boot")
        self.run("sudo systemctl is-system-running --wait || true")

    def has_systemd(self) -> bool:
        """Also returns true if the boot has failed."""
        assert self.process
        with contextlib.suppress(OSError, ValueError):
            self.init = int(pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())
            root = pathlib.Path(f"/proc/{self.init}/root")
            if (root / "run/systemd/private").exists() and pathlib.Path(f"/proc/{self.init}/comm").read_text() == "systemd\n":
                return True
        return self.process.poll() is not None

    def power_off(self, gracefully: bool) -> None:
        assert self.process
        if gracefully:
            os.kill(self.init, signal.SIGRTMIN + 4)  # This is the same as `systemctl poweroff`.
        else:
            call("ip", "link", "set", self.name, "down")
            self.process.kill()
        self.process.wait(TIMEOUT)
        wait_until_empty(self.group)
        self.process = None
        call("ip", "link", "set", self.name, "down")

    def run(self, script: str) -> str:
        """Returns the output. Raises Failure unless every line of the script succeeds."""
        lines = re.split(r"(?<!&&)(?<!\\)\n", script.strip())
        checked = "".join(f"{{ {line}\n}} || exit\n" for line in lines)
        user = ["PATH=/usr/local/bin:/usr/bin:/bin", "setpriv", "--reuid=admin", "--regid=admin", "--init-groups", "env", "--chdir=/home/admin"]
        try:
            return call("nsenter", "--target", self.init, "--all", *CONFINED, *user, "sh", "-c", checked)
        except Failure as failure:
            raise Failure(f"on {self.name}, {failure}") from None
