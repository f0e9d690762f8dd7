"""The images of a node and of the example worker, built by Buildah, and their containers.

No registry is asked: the Debian that the Dockerfile begins with is made of this machine's own packages.
"""

import contextlib
import json
import os
import pathlib
import shlex
import signal
import subprocess

from installed import clean_root, debian_packages, must
from nodes import eventually

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "tools/packaging"


class image:
    def __init__(self, folder, packages):
        """Prepares a base image with these Debian packages, in the directory self.base."""
        folder.mkdir()
        self.folder = folder
        must("mount", "-t", "tmpfs", "-o", "mode=755", "none", folder)  # overlays work on it, whatever the machine's own disk is
        self.base = pathlib.Path(self.buildah("mount", self.buildah("from", "--name=base", "scratch")))
        clean_root(self.base, packages)

    def build(self, *arguments):
        self.buildah("commit", "--quiet", "--rm", "base", "localhost/debian")
        self.buildah("build", "--isolation=chroot", "--pull-never", "--build-arg=BASE=localhost/debian", "--tag=built", *arguments)
        self.config = json.loads(self.buildah("inspect", "--type=image", "built"))["OCIv1"]["config"]
        self.root = pathlib.Path(self.buildah("mount", self.buildah("from", "--pull-never", "built")))
        return self

    def buildah(self, *words):
        done = subprocess.run(["buildah", "--root", self.folder / "storage", "--runroot", self.folder / "run", "--storage-driver=overlay", *words],
                              capture_output=True, text=True, timeout=600, env={**os.environ, "TMPDIR": str(self.folder)}, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"buildah {words[0]}: {done.stdout[-1000:]} {done.stderr[-1000:]}")
        return done.stdout.strip()


def node_image(folder):
    packages, needs = debian_packages(folder.with_name("packages"))
    made = image(folder, ["apt", *needs])
    # As in Debian's own image: no manuals, but the licences.
    for package in must("dpkg-query", "--root", made.base, "-W", "-f", "${Package} ").split():
        licence = made.base / "usr/share/doc" / package / "copyright"
        licence.parent.mkdir(parents=True, exist_ok=True)
        own = pathlib.Path("/") / licence.relative_to(made.base)
        licence.write_bytes(own.read_bytes() if own.exists() else b"")
    return made.build("--file", PACKAGING / "Dockerfile", packages[0].parent)


def worker_image(folder):
    made = image(folder, ["python3-pip"])
    # As in the official Python image, pip may install outside a virtual environment.
    for marker in made.base.glob("usr/lib/python3*/EXTERNALLY-MANAGED"):
        marker.unlink()
    must(PACKAGING.parent / "package", "--only", "python", folder / "packages")
    return made.build(f"--build-context=packages={folder / 'packages'}", PACKAGING / "worker")


class container:
    """Process 1 of its own namespaces, in a read-only root, without capabilities, and without a way to gain any.

    It needs no control groups, unlike crun and runc. It has no limit of memory, and no filter of system calls.
    """

    def __init__(self, of, folder, log, hostname, mounts, args=None, env=(), user=None, groups=(), network=None):
        """mounts: where in the container -> (what, "ro" or "rw"). network: the file of a namespace; else it has loopback alone."""
        self.root, self.pid_file = folder / "root", folder / "pid"
        self.root.mkdir(parents=True)
        self.enter = ["env", "-i", *of.config["Env"], *env, "setpriv", "--no-new-privs", "--bounding-set=-all,+sys_chroot,+setuid,+setgid",
                      "chroot", f"--userspec={user or of.config['User']}", f"--groups={','.join(map(str, groups))}", str(self.root)]
        (folder / "shm").mkdir()
        (folder / "shm").chmod(0o1777)
        mounts = {"/dev/shm": (folder / "shm", "rw"), "/dev/null": ("/dev/null", "rw"), "/dev/urandom": ("/dev/urandom", "rw"), **mounts}
        (of.root / "proc").mkdir(exist_ok=True)
        steps = [["hostname", hostname], ["ip", "link", "set", "lo", "up"], ["mount", "--bind", "-o", "ro", of.root, self.root],
                 ["mount", "-t", "proc", "proc", self.root / "proc"]]
        for at, (what, how) in mounts.items():
            point = of.root / at[1:]
            (point if os.path.isdir(what) else point.parent).mkdir(parents=True, exist_ok=True)
            point.touch()
            steps.append(["mount", "--bind", "-o", how, what, self.root / at[1:]])
        script = "".join(shlex.join(map(str, step)) + "\n" for step in steps) + 'read pid rest </proc/self/stat; echo $pid >"$0"; exec "$@"'
        net = ["nsenter", f"--net={network}"] if network else ["unshare", "--net"]
        with open(log, "ab") as out:
            self.process = subprocess.Popen([*net, "unshare", "--pid", "--mount", "--uts", "--ipc", "--fork", "sh", "-ec", script, self.pid_file,
                                             *self.enter, *of.config["Entrypoint"], *(args or of.config.get("Cmd", []))],
                                            stdin=subprocess.DEVNULL, stdout=out, stderr=out)

    def pid(self):
        eventually(lambda: self.process.poll() is not None or (self.pid_file.exists() and self.pid_file.read_text()))
        return int(self.pid_file.read_text())

    def run(self, *words):
        """As `docker exec`: exit status, output, errors."""
        done = subprocess.run(["nsenter", f"--target={self.pid()}", "--pid", "--mount", "--uts", "--ipc", "--net", *self.enter, *words],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=180, check=False)
        return done.returncode, done.stdout, done.stderr

    def stop(self, seconds=None, by=signal.SIGTERM):
        """Its exit status. After so long it is killed."""
        if self.process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid(), by)
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            return self.kill()

    def kill(self):
        return self.stop(by=signal.SIGKILL)
