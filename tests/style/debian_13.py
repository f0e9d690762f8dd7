#!/usr/bin/env python3
"""The sources compile on Debian 13, with its compiler and its libraries: what uses a library is looked at, and not built.

Its packages come from the archive that this machine's apt uses, into FOLDER, and change nothing of the machine. They are
kept there for the next time.

usage: debian_13.py REPOSITORY FOLDER
"""

import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

RELEASE = "trixie"
RENAMED = {"libboost1.81-dev": "libboost-dev"}
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"
# Layers with libraries of their own, and the command. The others use the standard library and fmt, or no more than these.
LOOKED_AT = re.compile(r"(^|/)(libcoterie_(wire|store|secure|net|http|gateway)\.a\.p|coterie\.p)/")
# The compiler's package depends on these, which only sanitizers and profilers use.
NOT_UNPACKED = re.compile(r"lib((a|hwa|l|t|ub)san|gprofng)\d+_")


def skip(why):
    print(why)
    sys.exit(77)


def run(*words, seconds=300, **more):
    """Exit status and output."""
    try:
        done = subprocess.run([str(w) for w in words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds,
                              stdin=subprocess.DEVNULL, check=False, **more)
    except subprocess.TimeoutExpired:
        return 124, f"it took more than {seconds} s"
    return done.returncode, done.stdout


def last_line(text):
    return (text.strip().splitlines() or [""])[-1]


def get_packages(folder, names):
    """The files of these packages and of all that they need."""
    lists = run("apt-get", "indextargets", "--format", "$(ORIGIN) $(RELEASE) $(REPO_URI)")[1].splitlines()
    archive = next((line.split()[2] for line in lists if re.match(r"Debian [a-z]+ ", line)), None)
    if archive is None:
        skip("apt knows no archive of Debian: apt-get update")
    for needed in ("lists/partial", "cache/archives/partial"):
        (folder / needed).mkdir(parents=True, exist_ok=True)
    (folder / "sources").write_text(f"deb [signed-by={KEYS}] {archive} {RELEASE} main\n")
    (folder / "status").touch()
    apt = ["apt-get", "-q", "-y", f"-oDir::Etc::sourcelist={folder}/sources", "-oDir::Etc::sourceparts=/dev/null",
           f"-oDir::State::lists={folder}/lists", f"-oDir::State::status={folder}/status", f"-oDir::Cache={folder}/cache",
           "-oAcquire::Languages=none", "-oAcquire::Retries=2", "-oAPT::Sandbox::User=root",
           # Images for containers compress the lists and keep no index of them, so that each order would parse them again.
           "-oAcquire::GzipIndexes=false", "-oDir::Cache::pkgcache=pkgcache.bin"]
    for order in (["update", "--error-on=any"], ["install", "--no-install-recommends", "--download-only", *names], ["autoclean"]):
        status, out = run(*apt, *order)
        if status != 0:
            skip(f"the packages of Debian 13 can't be had: {last_line(out)}")
    return sorted(p for p in (folder / "cache/archives").glob("*.deb") if not NOT_UNPACKED.match(p.name))


def unpack(packages, root):
    """A root to change into; the one of last time when it is of the same packages."""
    stamp, names = root / "packages", "\n".join(p.name for p in packages)
    if stamp.exists() and stamp.read_text() == names:
        return
    shutil.rmtree(root, ignore_errors=True)
    for name in ("bin", "sbin", "lib", "lib64"):
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for name in ("dev", "proc", "source", "build"):
        (root / name).mkdir()
    for package in packages:
        status, out = run("bash", "-c", 'dpkg-deb --fsys-tarfile "$0" | tar -x -C "$1" --keep-directory-symlink "${@:2}"', package, root,
                          *(f"--exclude=./usr/share/{name}" for name in ("doc", "info", "locale", "man")))
        if status != 0:
            skip(f"{package.name} can't be unpacked: {last_line(out)}")
    stamp.write_text(names)


def main(repository, folder):
    if os.geteuid() != 0 or not shutil.which("apt-get") or run("unshare", "--mount", "true")[0] != 0:
        skip("it needs Debian, root and namespaces")
    lists = re.findall(r"^(?:command|build)_packages=\((.*?)\)", (repository / "tools/lib.sh").read_text(), re.M | re.S)
    wanted = [name for some in lists for name in some.split() if not name.startswith('"')]
    root = folder / "root"
    unpack(get_packages(folder, [*(RENAMED.get(p, p) for p in wanted), "dash", "coreutils"]), root)

    def inside(*words):
        enter = ('mount --bind "$1" "$0/source" && mount --rbind /dev "$0/dev" && mount --rbind /proc "$0/proc" && '
                 'exec env -i PATH=/usr/sbin:/usr/bin HOME=/ LC_ALL=C.UTF-8 chroot "$0" "${@:2}"')
        return run("unshare", "--mount", "bash", "-c", enter, root, repository, *words)

    shutil.rmtree(root / "build", ignore_errors=True)
    failures = []
    status, out = inside("meson", "setup", "/build", "/source", "--wrap-mode=nodownload", "-Dmerged=true", "-Dtests=disabled")
    if status == 0:
        made = [t.split(":")[0] for t in inside("ninja", "-C", "/build", "-t", "targets", "all")[1].splitlines() if ".capnp.h:" in t]
        status, out = inside("ninja", "-C", "/build", *made)
    if status != 0:
        print(f"failed configuring: {last_line(out)}\n0 passed, 1 failed")
        return 1

    def look(entry):
        words = shlex.split(entry["command"])
        words = [*words[:words.index("-MD")], "-fdiagnostics-color=never", "-fsyntax-only", entry["file"]]
        return entry["output"], *inside("sh", "-c", 'cd /build && exec "$@"', "sh", *words)
    commands = [c for c in json.loads((root / "build/compile_commands.json").read_text()) if LOOKED_AT.search(c["output"])]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for name, status, out in pool.map(look, commands):
            if status != 0:
                failures.append((name, next((line for line in out.splitlines() if "error:" in line), last_line(out))))
    for name, why in failures:
        print(f"failed {name}: {why}")
    print(f"{len(commands) - len(failures)} passed, {len(failures)} failed")
    return 1 if failures or not commands else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve()))
